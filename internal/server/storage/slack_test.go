package storage

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/sys/vfs/vfstest"
)

// takeFromAll takes tokens from each of 1,000 windows of 10,000, and returns what the last has left. No
// record reaches the AOF yet.
func (f *fixture) takeFromAll(tokens int64) int64 {
	var d gcra.Decision
	for i := range 1000 {
		key := f.Shards.Key(0, fmt.Append(nil, "key:", i))
		f.must(f.Shards.EngineOf(key).Throttle(&key, &gcra.Limit{Window: true, Count: 10_000, Period: 86400}, tokens, &d))
	}
	return d.Remaining
}

func TestShutdownWritesTheSlack(t *testing.T) {
	for name, hinder := range map[string]func(f *fixture){
		"by a rewrite": func(*fixture) {},
		"after a full disk": func(f *fixture) {
			f.disk.SetCapacity(0)
			if f.CompleteLog() == nil {
				f.t.Error("the AOF counts as complete")
			}
			f.disk.SetCapacity(-1)
		},
		"after a failed rewrite, which leaves the AOF working": func(f *fixture) {
			f.disk.FailWith(func(op vfstest.Operation) error {
				if strings.Contains(fmt.Sprint(op), "temp-") {
					return errDisk
				}
				return nil
			})
			if err := f.CompleteLog(); !errors.Is(err, errDisk) || f.AOF().Trouble() != nil || !f.Shards.HasSlack() {
				f.t.Errorf("CompleteLog: %v; the AOF: %v", err, f.AOF().Trouble())
			}
			f.disk.FailWith(nil)
		},
		"during another rewrite": func(f *fixture) {
			_, err := f.AOF().Rewrite(f.logHeader())
			f.must(err)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := start(t, vfstest.NewDisk(1), "appendonly yes", "appendfsync always") // so that the crash below loses only what was skipped
				f.Shards.SetSlack(0.1)
				f.takeFromAll(10)
				want := f.takeFromAll(3)
				hinder(f)
				f.must(f.CompleteLog())
				f.disk.Crash()
				if got := start(t, f.disk, "appendonly yes").takeFromAll(0); got != want {
					t.Errorf("%d tokens are left, want %d", got, want)
				}
			})
		})
	}
}
