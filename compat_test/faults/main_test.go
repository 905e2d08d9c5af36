//go:build linux

package faulttest

import (
	"os"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

func TestMain(m *testing.M) {
	testenv.SetParallel(4)
	testenv.Main(m)
}

// currentBinary returns the server under test.
func currentBinary(t *testing.T) string {
	if path := os.Getenv("CELLSERVER_FAULT_BINARY"); path != "" {
		return path
	}
	return testenv.Program(t, "cellserver")
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// timeout ends the wait for something that takes a few seconds at most on an idle machine.
const timeout = 45 * time.Second

// eventually repeats try until it succeeds.
func eventually(t *testing.T, what string, try func() error) {
	t.Helper()
	start := time.Now()
	for err := try(); err != nil; err = try() {
		if time.Since(start) > timeout {
			t.Fatalf("timed out waiting for %s: %v", what, err)
		}
		time.Sleep(min(5*time.Millisecond+time.Since(start)/4, 100*time.Millisecond))
	}
}
