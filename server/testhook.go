package server

import (
	"time"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/server/internal/testhook"
)

// The tests of other packages cannot see a _test.go file of this one, so the hooks are set here.
func init() {
	testhook.Of = func(server any) testhook.Hooks {
		s := server.(*Server)
		return testhook.Hooks{
			Clock: &s.clock,
			SetTime: func(at time.Time) {
				s.shards.ExclusivelyAll(waitForShard, func() { s.shards.Advance(at.UnixNano()) })
			},
			View:           s.view.Load,
			ChangeMap:      func(c *cluster.Change) error { return s.member.Change(c) },
			CompareDigests: s.compareDigests,
			Accept:         s.acceptInProcess,
		}
	}
}
