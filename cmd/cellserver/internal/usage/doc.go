// Package usage is cellserver usage.
//
// A name may be a caller of policies, a key, or both, so the command looks for both at the name's master.
// The verdict on a caller has the words of the console's verdict.js. TestTerminalAgreesWithConsole, in
// package consoletest, compares the two.
package usage
