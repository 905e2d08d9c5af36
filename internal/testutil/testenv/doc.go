// Package testenv has what tests and benchmarks need from the machine they run on: the level of the
// run, free ports, built programs, processes that end with the tests, and a way to print a measured
// figure beside its target.
//
// There are three levels. The default exercises every feature. CELLSERVER_ALL=1 adds the slow tests,
// the other cases of a table and more seeds. CELLSERVER_HEAVY=1 runs everything at full size.
//
// Tests must pass however busy the machine is, so targets for time and RSS belong in benchmarks.
package testenv
