// Package preflight finds what would stop a start, without opening a port or writing a file. It is
// for `cellserver check --config`, which may run beside the server or on another machine.
//
// Files go through the same loaders as at a start.
package preflight
