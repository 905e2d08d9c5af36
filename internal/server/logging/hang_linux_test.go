package logging

import (
	"bufio"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/cellserver/cellserver/internal/config"
)

// Opening a FIFO that nobody reads hangs, as opening a file on a frozen disk does.
func TestFileThatHangsHoldsUpNobody(t *testing.T) {
	c := config.Default()
	c.LogFile = filepath.Join(t.TempDir(), "log")
	log, err := New(&c)
	if err != nil || os.Remove(c.LogFile) != nil || syscall.Mkfifo(c.LogFile, 0o600) != nil {
		t.Fatal("no FIFO: ", err)
	}
	log.Warning("first")
	log.Warning("second")
	fifo, err := os.OpenFile(c.LogFile, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer fifo.Close()
	lines := bufio.NewScanner(fifo)
	for _, want := range []string{"first", "second"} {
		if !lines.Scan() || !strings.HasSuffix(lines.Text(), want) {
			t.Errorf("got %q, want %s", lines.Text(), want)
		}
	}
}
