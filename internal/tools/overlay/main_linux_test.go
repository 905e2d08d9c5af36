package main

import (
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

func TestProgramSeesTheMachine(t *testing.T) {
	checkout := t.TempDir()
	err := os.CopyFS(checkout, fstest.MapFS{
		"go.mod":       {Data: []byte("module example.com/m\ngo 1.26\n")},
		"a_linux.go":   {Data: []byte(`package main; const file = "a_linux"`)},
		"a_windows.go": {Data: []byte(`package main; const file = "a_windows"`)},
		"a_other.go":   {Data: []byte("//go:build !linux && !windows\n\n" + `package main; const file = "a_other"`)},
		"main.go": {Data: []byte(`package main; import ("os"; "runtime")
			func main() { _, err := os.Stat("/proc/self"); println(file, runtime.GOOS, runtime.NumCPU(), err == nil) }`)},
	})
	if err != nil {
		t.Fatal(err)
	}
	for m, want := range map[machine]string{
		{"linux", 7}:   "a_linux linux 7 true\n",
		{"darwin", 8}:  "a_other darwin 8 false\n",
		{"windows", 1}: "a_linux windows 1 false\n",
	} {
		folder := t.TempDir()
		if err := writeOverlay(m, checkout, folder); err != nil {
			t.Fatal(err)
		}
		run := testenv.Command("go", "run", "-overlay", filepath.Join(folder, "overlay.json"), ".")
		run.Dir = checkout
		if got, err := run.CombinedOutput(); err != nil || string(got) != want {
			t.Errorf("%v: got %q (%v), want %q", m, got, err, want)
		}
	}
}
