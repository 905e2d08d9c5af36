// Package tidy holds the rules of this repository that a machine can check, and its test enforces them.
//
// A rule that is only written down erodes one exception at a time. Here every rule is a function over the tree of files. Check
// runs them all; it reads the tree, and needs no network, no Go command and no build. The rules:
//
//	layout     a package imports only from rows below its own, and every package has a row (house.go)
//	purity     rows 0 to 2, but netio, take time and chance as arguments; the state machines have no goroutines, locks or I/O
//	output     only commands print, and they end with an error, not with a panic
//	package    every package explains itself, at one place
//	exported   an exported name is documented by a comment that begins with it
//	comments   no marks of unfinished work, no code that is commented out
//	compat     each claim of compat_test/CLAIMS.md has an ID of its own and names a test or benchmark that exists
//	links      a relative link in a Markdown file leads to a file, and to the heading that it names
//	files      files are text and small
//
// An exception is an entry in house.go, with its reason. An exception that is no longer needed is itself a finding.
//
// A rule may overlook what a reader would find (it does not see types), but everything it reports should
// be worth a change. So there is no way to silence a line.
package tidy
