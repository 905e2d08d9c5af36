// Package help explains the commands of cellserver.
//
// The text of --help, the completion scripts, the man page and the manual's reference page all come
// from one [Table].
package help
