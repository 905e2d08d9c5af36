// Package textfile deals with what editors do to configuration and ACL files: byte order marks,
// line ends, UTF-16, typographic quotes, and characters that cannot be seen.
//
// Text is a sequence of bytes, as it is for Redis: only UTF-16 is converted, so a password means
// the same in any encoding that extends ASCII.
package textfile
