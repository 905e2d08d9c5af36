// Package accesslog turns logs into one sequence of calls in the order of time.
//
// A format splits a line into named fields, a source picks the caller, the time and the cost from them,
// and Log.Read merges the sources. Each line that is no header and not empty either becomes a call or is
// counted with its reason. Memory grows with the callers and the files, but not with the lines.
//
// The window for sorting is a number of calls rather than a time. That bounds its memory, lets a small
// export have any order, and keeps one stamp from the future from making all later lines late.
package accesslog
