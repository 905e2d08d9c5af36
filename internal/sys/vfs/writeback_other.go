//go:build !linux

package vfs

import "os"

// writeback is left to the system.
type writeback struct{}

func (*writeback) moveTo(int64) {}

func (*writeback) wrote(*os.File, int) {}
