// Package undecided tracks what the store leaves to the failure modes although its masters work: the
// policies that it rejects, and single calls that time out.
//
// No circuit breaker reports either, so this package tells its owner when each begins and ends.
package undecided
