package server

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/sys/vfs"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// slowRewrites is what the rewriteDisks of a cluster share.
type slowRewrites struct {
	room      atomic.Int64 // 0: unknown
	roomAsked atomic.Int64 // how often
}

// A rewriteDisk that reports room lets rewrites take their slow pace. It also delays each write to a new
// base, so that a rewrite of a few keys lasts long enough for calls and faults to meet it.
type rewriteDisk struct {
	vfs.FS
	*slowRewrites
}

func (d rewriteDisk) Room(string) int64 {
	d.roomAsked.Add(1)
	return d.room.Load()
}

func (d rewriteDisk) Create(name string) (vfs.File, error) {
	file, err := d.FS.Create(name)
	if err == nil && d.room.Load() > 0 && strings.HasSuffix(name, ".base.rdb") {
		file = slowFile{file}
	}
	return file, err
}

type slowFile struct{ vfs.File }

func (f slowFile) Write(data []byte) (int, error) {
	time.Sleep(250 * time.Millisecond)
	return f.File.Write(data)
}

// TestFaultsDuringRewrites is TestOverlappingFaults with nodes that rewrite their AOFs most of the time.
func TestFaultsDuringRewrites(t *testing.T) {
	testenv.SkipUnlessAll(t)
	parallel(t)
	for seed := range uint64(testenv.Size(1, 100)) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			inFakeTime(t, func(t *testing.T) { runFaults(t, seed, keepRewriting) })
		})
	}
}

func keepRewriting(ctx context.Context, r *faultRun) {
	master := r.nodes[0].dial()
	for i := range 200 { // more than the buffer of a base holds
		master.expect(fmt.Sprintf("SET %d %01000d", i, i), "OK")
	}
	r.slowRewrites.room.Store(1 << 40)
	for _, n := range r.nodes {
		go func() {
			for ; ctx.Err() == nil; time.Sleep(700 * time.Millisecond) {
				r.askAt(n.ip+":6379", "BGREWRITEAOF")
			}
		}()
	}
	cleanUp(r.t, func() {
		if r.slowRewrites.roomAsked.Load() == 0 {
			r.t.Error("no rewrite took the slow pace")
		}
	})
}
