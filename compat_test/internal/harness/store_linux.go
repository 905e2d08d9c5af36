package harness

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// Suspend returns when the process has stopped, which is some time after the signal was sent.
func (n *StoreNode) Suspend(t testing.TB) {
	t.Helper()
	if err := n.Command.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	WaitFor(t, "all threads have stopped", func() bool {
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", n.Command.Process.Pid))
		for _, path := range threads {
			if stat, _ := os.ReadFile(path); !strings.Contains(string(stat), ") T ") {
				return false
			}
		}
		return len(threads) > 0
	})
}

// Resume continues a server after Suspend.
func (n *StoreNode) Resume(t testing.TB) {
	t.Helper()
	if err := n.Command.Process.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
}
