//go:build !unix

package testenv

// LinkArguments returns the arguments with which the go command writes a program to a path. Main is a
// package or files, after any build flags.
func LinkArguments(path string, main ...string) []string {
	return append([]string{"build", "-o", path}, main...)
}

// lockFolder does nothing, since each package links for itself here.
func lockFolder(string) (unlock func()) { return func() {} }
