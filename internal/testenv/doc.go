// Package testenv has what tests and benchmarks need from the machine they run on: free ports,
// the switch between short and long runs, and a way to print a measured figure beside its target.
//
// Tests must pass however busy the machine is, so targets for time and RSS belong in benchmarks.
package testenv
