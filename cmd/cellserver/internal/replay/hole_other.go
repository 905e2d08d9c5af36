//go:build !linux && !darwin

package replay

import "os"

// skipHole does nothing, so a hole is read as zero bytes.
func skipHole(*os.File) {}
