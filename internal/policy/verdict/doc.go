// Package verdict says whether the next call of a caller or on a key passes, and why not.
//
// cellserver usage and the console both show its sentences, so they cannot disagree. It judges the replies
// of CL.USAGE and CL.INSPECT and the ranking of refusals, and sends no command itself.
package verdict
