//go:build linux

package faulttest

import (
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/realredis"
	"github.com/cellserver/cellserver/internal/testenv"
)

const (
	repository = "../.."
	release    = "09dd83c" // the oldest release from which a cluster upgrades
)

var buildDir string

func TestMain(m *testing.M) {
	testenv.SetParallel(6)
	var err error
	if buildDir, err = os.MkdirTemp("", "faulttest"); err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(buildDir)
	m.Run()
}

func runIn(dir, program string, args ...string) error {
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%v: %w\n%s", cmd, err, out)
	}
	return nil
}

func build(source, name string, flags ...string) (string, error) {
	path := filepath.Join(buildDir, name)
	args := append([]string{"build", "-buildvcs=false", "-o", path}, flags...)
	return path, runIn(source, "go", append(args, "./cmd/cellserver")...)
}

var buildCurrent = sync.OnceValues(func() (string, error) { return build(repository, "current") })

// currentBinary returns the server under test.
func currentBinary(t *testing.T) string {
	if path := os.Getenv("CELLSERVER_FAULT_BINARY"); path != "" {
		return path
	}
	path, err := buildCurrent()
	must(t, err)
	return path
}

// releaseBinary builds the release from the repository's history.
func releaseBinary(t *testing.T) string {
	source := t.TempDir()
	archive := filepath.Join(source, "release.tar")
	if err := runIn(repository, "git", "archive", "-o", archive, release); err != nil {
		realredis.Missing(t, "this test needs git and a clone with its history: ", err)
	}
	must(t, runIn(source, realredis.Tool(t, "tar"), "-xf", archive))
	path, err := build(source, release, "-trimpath") // so that the next run finds it cached
	must(t, err)
	return path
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
