package persistence

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/internal/sys/vfs"
	"github.com/cellserver/cellserver/internal/sys/vfs/vfstest"
)

// turnOffAndOn does what CONFIG SET appendonly no and yes do.
func (s *shop) turnOffAndOn() {
	must(s.t, s.log.Close())
	s.follow(OpenLog(s.place, Settings{Policy: Always}, nil, s.now))
}

func (s *shop) beginRewrite() *Rewrite {
	rewrite, err := s.log.Rewrite(RDBHeader{ClockNanos: s.now})
	must(s.t, err)
	return rewrite
}

func (s *shop) expectNoTemporaryFile() {
	s.t.Helper()
	names, err := s.place.FS.List(s.place.folder())
	must(s.t, err)
	if slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, vfs.TempPrefix) }) {
		s.t.Errorf("a temporary file is left: %q", names)
	}
}

// A rewrite that outlives its log leaves the next log's files alone, whenever it goes on.
func TestRewriteOutlivesItsLog(t *testing.T) {
	entries := bytes.Repeat(AppendEntry(nil, []byte("stale"), later, eviction.Unknown), writerBytes)
	for name, goOn := range map[string]func(*Rewrite) error{
		"writes":   func(r *Rewrite) error { return r.Write(0, entries) },
		"finishes": func(r *Rewrite) error { return r.Finish(nil) },
		"aborts":   func(r *Rewrite) error { r.Abort(ErrClosed); return ErrClosed },
	} {
		for _, which := range []string{"the first rewrite", "a later rewrite"} {
			for at := range 4 {
				t.Run(fmt.Sprint(which, " ", name, " before step ", at), func(t *testing.T) {
					s := openShop(t, onDisk(vfstest.NewDisk(1)), Settings{Policy: Always})
					s.set(0, "before", later)
					must(t, s.pass())
					if which == "the first rewrite" {
						s.turnOffAndOn()
					}
					old := s.beginRewrite()
					s.turnOffAndOn()
					s.expectNoTemporaryFile()

					var next *Rewrite
					for i, step := range []func() error{
						func() error { next = s.beginRewrite(); return nil },
						func() error { return next.Write(0, AppendEntry(nil, []byte("before"), later, eviction.Unknown)) },
						func() error { return next.Finish(nil) },
						func() error { s.set(0, "after", later); return s.pass() },
					} {
						if i == at {
							if err := goOn(old); err != ErrClosed {
								t.Errorf("the old rewrite gets %v", err)
							}
						}
						must(t, step())
					}
					s.survivesKill(0)
				})
			}
		}
	}
}

func TestOutdatedRewriteFreesItsSpace(t *testing.T) {
	s := openShop(t, onDisk(vfstest.NewDisk(1)), Settings{Policy: Always})
	rewrite := s.beginRewrite()
	s.log.StartOver()
	if rewrite.Finish(nil) == nil {
		t.Error("a base of the replaced keys is listed")
	}
	s.expectNoTemporaryFile()
}
