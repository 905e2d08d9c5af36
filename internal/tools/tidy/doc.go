// Package tidy holds the rules of this repository that a machine can check, and its test enforces them.
//
// A rule that is only written down erodes one exception at a time. Here every rule is a function over the tree of files. Check
// runs them all; it reads the tree, and needs no network, no Go command and no build. Four rules are about the design, and
// house.go names their packages:
//
//	purity     the pure packages have no goroutines, locks or I/O
//	clock      those and the other low packages take the time and their randomness as arguments
//	linking    the library and cellgate do not link the server
//	support    the product imports no test support
//
// The others keep the tree readable:
//
//	output     only commands print, and they end with an error, not with a panic
//	package    every package explains itself, at one place
//	exported   an exported name is documented by a comment that begins with it
//	comments   no marks of unfinished work, no code that is commented out
//	compat     each claim of compat_test/CLAIMS.md has an ID of its own and names a test or benchmark that exists
//	links      a link in a Markdown file, or a page in a message, leads to a file, and to the heading that it names
//	files      files are text and small
//
// A large or binary file needs an entry in house.go, with its reason. An entry that is no longer needed is itself a finding.
//
// A rule may overlook what a reader would find (it does not see types), but everything it reports should
// be worth a change. So there is no way to silence a line.
package tidy
