// Package textfile turns a file's bytes into text, and deals with what editors do to that text: line
// ends, typographic quotes, and characters that cannot be seen.
//
// Text is a sequence of bytes, as it is for Redis. Only a file that begins with the byte order mark of
// UTF-16 is converted, so a password means the same in any encoding that extends ASCII. No encoding is
// guessed. A parser that cannot read a line names the likely cause with [Invisible] and [StrayByte].
package textfile
