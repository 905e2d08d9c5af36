// Package gatetest makes a Gate for the tests of the packages that stand on it.
//
// The Gate counts in process, or has a store that is down, and is closed with the test.
package gatetest
