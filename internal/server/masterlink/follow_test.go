package masterlink

import (
	"context"
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/consensus"
	"github.com/cellserver/cellserver/internal/replication"
	"github.com/cellserver/cellserver/internal/server/serverid"
	"github.com/cellserver/cellserver/persistence"
)

func TestBackoff(t *testing.T) {
	var b backoff
	for _, seconds := range []time.Duration{1, 2, 4, 8, 16, 32, 60, 60} {
		if got := b.after(fmt.Errorf("%w: %w", errResyncFailed, persistence.ErrDamage)); got != seconds*time.Second {
			t.Errorf("waits %v after a damaged full resync, want %d s", got, seconds)
		}
		if got := b.after(io.EOF); got > reconnectEvery {
			t.Errorf("waits %v for an unreachable master", got)
		}
	}
}

// TestCatchUp: a replica has not caught up with its master by having more of another history, nor while its keys are not of one moment.
func TestCatchUp(t *testing.T) {
	t.Parallel()
	f := New(Options{Stream: replication.NewStream(replication.History{ID: serverid.NewID()}, 1<<20)})
	end := consensus.Ending{History: f.Stream.History().ID, Offset: f.Stream.Offset()}
	another := consensus.Ending{History: "another", Offset: end.Offset}
	for _, row := range []struct {
		end        consensus.Ending
		completeAt int64
		caughtUp   bool
	}{{end, end.Offset, true}, {another, end.Offset, false}, {end, end.Offset + 1, false}} {
		f.completeAt.Store(row.completeAt)
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
		if err := f.CatchUp(ctx, row.end); (err == nil) != row.caughtUp {
			t.Errorf("%+v: %v", row, err)
		}
		cancel()
	}
}
