//go:build !linux

package vfs

import "os"

func quickStatus(*os.File) (size int64, named, ok bool) { return 0, false, false }
