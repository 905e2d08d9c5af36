package upgrade

import (
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestFilesAfterKill opens, without any setting, what a server without any setting has left at kill -9.
func TestFilesAfterKill(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"killed", "killed-after-restart"} {
		eachRelease(t, name, func(t *testing.T, release string) {
			dir, want := fixture(t, release, name)
			t.Run("open and append", func(t *testing.T) {
				c := start(t, dir, testenv.FreePort(t))
				compare(t, c.databases(), want)
				c.do("CL.THROTTLE", "after the upgrade", "0", "1", "86400")
				want = c.databases()
			})
			compare(t, start(t, dir, testenv.FreePort(t)).databases(), want)
			if hasUnloadedSnapshot(dir) {
				t.Errorf("the snapshot of %s was taken for newer data", name)
			}
		})
	}
}
