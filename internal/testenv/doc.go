// Package testenv has what tests and benchmarks need from the machine they run on: the level of the
// run, free ports, built programs, processes that end with the tests, and a way to print a measured
// figure beside its target.
//
// There are three levels. The default exercises every feature. CELLSERVER_ALL=1 adds the tests and
// subtests that call SkipUnlessAll, and changes nothing about the others, so CI runs only what the
// default has skipped. CELLSERVER_HEAVY=1 runs everything at full size.
//
// Tests must pass however busy the machine is, so targets for time and RSS belong in benchmarks.
package testenv
