//go:build unix

package logging

import (
	"os"
	"syscall"
	"testing"

	"github.com/cellserver/cellserver/internal/config"
)

// The log names callers, so other users may not read it. The umask is the process's, so this test is not parallel.
func TestModeOfNewLog(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0))
	c := config.Default()
	c.Dir, c.LogFile = t.TempDir(), "cell.log"
	log, err := New(&c)
	if err != nil {
		t.Fatal(err)
	}
	path := c.Path(c.LogFile)
	for _, when := range []string{"at the start", "after a rotation"} {
		log.Notice("a line")
		log.Finish()
		info, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		if got := info.Mode().Perm(); got != 0o640 {
			t.Errorf("%s, the log has mode %o, want 640", when, got)
		}
		if err := os.Rename(path, path+".1"); err != nil {
			t.Fatal(err)
		}
	}
}
