//go:build unix

package watch

import (
	"context"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/rules"
)

// A harness runs a Watcher in fake time. The test acts halfway between polls.
type harness struct {
	t       *testing.T
	force   chan os.Signal
	applied chan string
}

func run(t *testing.T, w *Watcher) *harness {
	h := &harness{t, make(chan os.Signal), make(chan string, 100)}
	ctx, cancel := context.WithCancel(context.Background())
	t.Cleanup(cancel)
	go w.Run(ctx, h.force, func(files []*rules.File, err error, _ bool) { h.applied <- describe(files, err) })
	time.Sleep(pollInterval / 2)
	return h
}

// after lets polls pass, and checks how what was applied meanwhile begins.
func (h *harness) after(polls int, want ...string) {
	h.t.Helper()
	time.Sleep(time.Duration(polls) * pollInterval)
	synctest.Wait()
	var got []string
	for len(h.applied) > 0 {
		got = append(got, <-h.applied)
	}
	if !slices.EqualFunc(got, want, func(got, want string) bool {
		return got == want || strings.Contains(want, ";") && strings.HasPrefix(got, want)
	}) {
		h.t.Errorf("applied %q, want %q", got, want)
	}
}

func watching(t *testing.T, path string) *Watcher {
	t.Helper()
	w := New([]string{path}, true)
	_, err := w.Read()
	must(t, err)
	return w
}

func TestRunAppliesEachChangeOnce(t *testing.T) {
	t.Chdir(t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		write(t, "d/a", fileFor("a"))
		w := watching(t, "d")
		write(t, "d/a", fileFor("before-run"))
		h := run(t, w)
		h.after(10, "before-run")

		write(t, "d/.a.swp", "nonsense")
		h.after(10)
		write(t, "d/sub/b", fileFor("b"))
		h.after(10, "before-run b")
		write(t, "d/a", "nonsense: 1")
		h.after(10, "0 files; d/a:1: ")
		must(t, os.Remove("d/a"))
		h.after(10, "b")
		must(t, os.Rename("d", "away"))
		h.after(10, "0 files; d: no such file")
		must(t, os.Rename("away", "d"))
		h.after(10, "b")

		write(t, "new", fileFor("c"))
		must(t, os.Rename("new", "d/sub/b"))
		h.after(10, "c")
		must(t, os.WriteFile("d/sub/b", []byte(fileFor("d")), 0))
		h.after(10, "d")
	})
}

func TestRunWaitsForWriters(t *testing.T) {
	t.Chdir(t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		write(t, "f", fileFor("old"))
		h := run(t, watching(t, "f"))
		text := fileFor("new")
		for _, n := range []int{0, 9, 12, len(text)} {
			write(t, "f", text[:n])
			h.after(quietPolls)
		}
		h.after(1, "new")
	})
}

func TestRunNoticesSwappedLinks(t *testing.T) {
	for path, swapped := range map[string]string{"v/current": "v/current", "v/current/f": "v/current", "v": "v/..data"} {
		t.Chdir(t.TempDir())
		synctest.Test(t, func(t *testing.T) {
			write(t, "v/..1/f", fileFor("a"))
			write(t, "v/..2/f", fileFor("b"))
			link(t, swapped, "..1")
			h := run(t, watching(t, path))
			h.after(10)
			link(t, swapped, "..2")
			h.after(10, "b")
		})
	}
}

func TestForce(t *testing.T) {
	t.Chdir(t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		write(t, "f", fileFor("a"))
		h := run(t, watching(t, "f"))
		for _, domain := range []string{"b", "b", "longer"} {
			write(t, "f", fileFor(domain))
			h.force <- syscall.SIGHUP
			h.after(0, domain)
			h.after(10)
		}
	})
}

func TestRunRetriesAFileThatDidNotOpen(t *testing.T) {
	t.Chdir(t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		write(t, "f", fileFor("a"))
		w := New([]string{"f"}, true)
		present := w.scan()
		must(t, os.Rename("f", "away")) // unlike a mode, this stops root too
		r, _ := w.read(present)
		if _, err := w.remember(r); err == nil {
			t.Fatal("the file was read")
		}
		must(t, os.Rename("away", "f"))
		run(t, w).after(10, "a")
	})
}
