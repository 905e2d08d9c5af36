//go:build !linux

package vfs

// InMemory reports false: this system does not tell whether a folder's files are in memory.
func InMemory(string) (usedBytes int64, ok bool) { return 0, false }
