// Package quoted writes a word in quotes as Redis does, for MONITOR and the image's redis-cli.
//
// The result is one line of printable ASCII, whatever bytes the word has.
package quoted
