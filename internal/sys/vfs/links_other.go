//go:build !unix

package vfs

import "io/fs"

// hasName returns true: on this system an open file keeps its name.
func hasName(fs.FileInfo) bool { return true }
