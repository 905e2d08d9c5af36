//go:build !linux

package container

import "errors"

// The image is for Linux only.

func readAccess(string) error { return errors.ErrUnsupported }

func owner(string) (uid, gid int, found bool) { return 0, 0, false }
