// Package meter measures what INFO reports over time: recent rates, and how long a condition has
// held. Times are nanoseconds on any clock that does not go back, and not negative. All methods are
// safe for concurrent use, and zero values are ready.
package meter
