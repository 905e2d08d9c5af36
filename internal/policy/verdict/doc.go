// Package verdict says whether a caller's next call through a policy passes, and why not.
//
// cellserver usage and the console both show its sentences, so they cannot disagree. It judges a reply of
// CL.USAGE and the ranking of refusals, and sends no command itself.
package verdict
