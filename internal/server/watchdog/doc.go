// Package watchdog finds out whether a server has stalled: some work that calls depend on has begun,
// and has made no progress for too long. Work that is merely slow or plentiful is no stall.
//
// Time is counted in the watchdog's own checks, and not by a clock. So a pause of the whole process,
// as on an overloaded machine, counts as one check however long it is.
package watchdog
