// Package calendar reads the names of calendar periods, such as MONTH, MONTH:15 and DAY@Europe/Berlin.
// A caller's billing day can add a time, as in MONTH:15T18:30, which no rule can.
//
// It links the time zone database into the program, so every zone is known on a machine without
// one. The machine's own database comes first, because it can be updated without a release.
package calendar
