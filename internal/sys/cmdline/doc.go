// Package cmdline hides the secrets in a process's own command line, which ps shows to every user of the
// machine.
//
// The system shows the memory in which the process received its arguments, so the secrets are overwritten
// there. Their length stays visible, and so do the secrets themselves until the program's first statement.
// Windows keeps a copy of its own, which it shows only to the same user and to administrators.
package cmdline
