package limitertest

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/respclient"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/limiter"
)

// TestConnectionsCloseUnderLoad has the server close the library's connection again and again. The
// process must survive, and the server must decide calls again after each close.
func TestConnectionsCloseUnderLoad(t *testing.T) {
	running, address, err := listen(t.TempDir(), "")
	if err != nil {
		t.Fatal(err)
	}
	go running.Serve()
	defer running.Shutdown(context.Background())
	l, err := limiter.New(limiter.Config{URL: "redis://" + address, Timeout: timeout, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()

	// With long keys a batch takes several writes, so that a close can come between them.
	limit := limiter.Limit{Name: "api", Key: strings.Repeat("k", 200), Count: 1e9, Burst: 1e9, Period: time.Hour}
	var decided atomic.Int64
	var callers sync.WaitGroup
	defer callers.Wait()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	for range 1000 {
		callers.Go(func() {
			for ctx.Err() == nil {
				if l.Allow(ctx, limit).Err == nil {
					decided.Add(1)
				} else {
					time.Sleep(10 * time.Millisecond) // a failure is instant, and would starve the reconnection
				}
			}
		})
	}

	admin, err := respclient.Dial(ctx, address)
	if err != nil {
		t.Fatal(err)
	}
	defer admin.Close()
	for closes := range testenv.Size(10, 1000) {
		before := decided.Load()
		for deadline := time.Now().Add(timeout); decided.Load() < before+1000; time.Sleep(time.Millisecond) {
			if time.Now().After(deadline) {
				t.Fatalf("the server decides no calls after %d closes", closes)
			}
		}
		if reply, err := admin.Do("CLIENT", "KILL", "TYPE", "normal"); err != nil || reply.Err() != nil {
			t.Fatalf("CLIENT KILL: %v, %v", reply, err)
		}
	}
}
