package textfile

import "os"

// Unchanged reports whether two results of os.Stat show the same file with the same size, mode and
// modification time. It misses only a file that was overwritten in place and has kept all of those.
func Unchanged(a, b os.FileInfo) bool {
	return os.SameFile(a, b) && a.Size() == b.Size() && a.Mode() == b.Mode() && a.ModTime().Equal(b.ModTime())
}
