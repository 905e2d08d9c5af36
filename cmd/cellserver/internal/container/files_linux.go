package container

import "golang.org/x/sys/unix"

// readAccess does not open the file, which may be a pipe.
func readAccess(path string) error { return unix.Access(path, unix.R_OK) }

func owner(path string) (uid, gid int, found bool) {
	var status unix.Stat_t
	err := unix.Stat(path, &status)
	return int(status.Uid), int(status.Gid), err == nil
}
