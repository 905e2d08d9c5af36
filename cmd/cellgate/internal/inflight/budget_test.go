package inflight

import (
	"context"
	"errors"
	"math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

const mebibyte = 1 << 20

var testLimits = Limits{ConnectionBytes: 4 * httpConnBytes, SmallBytes: mebibyte, LargeBytes: 4 * mebibyte}

// An owner stands for a connection or request.
type owner struct {
	Claim
	closed atomic.Bool
}

func (o *owner) Close() error {
	o.closed.Store(true)
	return nil
}

func (b *Budget) begin(p *pool, bytes int) *owner {
	o := new(owner)
	b.open(&o.Claim, p, o, bytes)
	return o
}

// ask begins a request that needs so many bytes. The channel has its result unless it waits.
func (b *Budget) ask(ctx context.Context, bytes int) (*owner, chan error) {
	o, result := b.begin(&b.requests, callBytes), make(chan error, 1)
	go func() { result <- o.Need(ctx, bytes) }()
	synctest.Wait()
	return o, result
}

func granted(result chan error) bool { return len(result) == 1 && <-result == nil }

func TestSilentConnectionMakesRoom(t *testing.T) {
	b := New(testLimits)
	busy, silent := b.begin(&b.connections, httpConnBytes), b.begin(&b.connections, httpConnBytes)
	for i := range 20 {
		busy.touch()
		if b.begin(&b.connections, httpConnBytes).closed.Load() || busy.closed.Load() || silent.closed.Load() != (i >= 2) {
			t.Fatalf("connection %d closes the wrong one", i)
		}
	}
	if connections, requests := b.Tick(); connections != 18 || requests != 0 {
		t.Errorf("%d connections and %d requests were ended", connections, requests)
	}
}

func TestServedConnectionsOutliveAFlood(t *testing.T) {
	b := New(testLimits)
	var served []*owner
	for range 4 {
		served = append(served, b.begin(&b.connections, httpConnBytes))
		served[len(served)-1].served.Store(true)
	}
	for range 100 {
		b.begin(&b.connections, httpConnBytes)
	}
	for i, o := range served {
		if o.closed.Load() != (i < 2) {
			t.Errorf("connection %d: want the two oldest closed, and no others", i)
		}
	}
}

func TestSmallRequestsNeverWait(t *testing.T) {
	for name, c := range map[string]struct {
		bytes, small int
		pinned       bool
	}{
		"stalled small ones": {0, Copies * 64 << 10, false},
		"stalled large ones": {3 * mebibyte, Copies * 64 << 10, false},
		"slow ones":          {smallBytes - callBytes, tinyBytes - callBytes, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := New(testLimits)
				for i := range 200 {
					if other, result := b.ask(t.Context(), c.bytes); c.pinned && granted(result) {
						other.Pin()
					}
					small, result := b.ask(t.Context(), c.small)
					if !granted(result) || !small.Pin() {
						t.Fatalf("a small request is not served after %d others", i)
					}
					if b.requests.used > testLimits.SmallBytes || b.largeUsed > testLimits.LargeBytes {
						t.Fatalf("%d and %d bytes are in use", b.requests.used, b.largeUsed)
					}
					small.release()
				}
			})
		})
	}
}

func TestLargeRequestsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := New(testLimits)
		working, fits := b.ask(t.Context(), testLimits.LargeBytes)
		stalled, exceeds := b.ask(t.Context(), 100*mebibyte)
		if !granted(fits) || !granted(exceeds) || !working.Pin() {
			t.Fatal("the first two wait")
		}
		for range 2 * stallTicks {
			b.Tick() // nobody waits, so a request may take its time
		}
		impatient, giveUp := context.WithCancel(t.Context())
		_, gaveUp := b.ask(impatient, mebibyte)
		_, third := b.ask(t.Context(), mebibyte)
		_, fourth := b.ask(t.Context(), mebibyte)
		giveUp()
		if err := <-gaveUp; !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
		for range stallTicks + 1 {
			if len(third) > 0 || stalled.closed.Load() {
				t.Fatal("the stalled request is ended too early")
			}
			b.Tick()
			synctest.Wait()
		}
		if !stalled.closed.Load() || stalled.Pin() || working.closed.Load() || !granted(third) || len(fourth) > 0 {
			t.Fatal("the third request does not take the place of the stalled one")
		}
		working.release()
		if err := <-fourth; err != nil {
			t.Error(err)
		}
	})
}

func TestBacklogWaitsForWorkers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := New(testLimits)
		var last *owner
		for range b.busyRequests() {
			b.awaitWorkers()
			last = b.begin(&b.requests, callBytes)
			last.Pin()
		}
		var reading sync.WaitGroup
		var read atomic.Bool
		reading.Go(func() {
			b.awaitWorkers()
			read.Store(true)
		})
		if synctest.Wait(); read.Load() {
			t.Error("more is read")
		}
		last.release()
		reading.Wait()
	})
}

func TestPeerThatDoesNotReadIsClosed(t *testing.T) {
	b := New(testLimits)
	reads, doesNot := b.begin(&b.connections, 1), b.begin(&b.connections, 1)
	doesNot.writing.Store(1)
	for i := range unreadTicks + 1 {
		reads.writing.Store(1)
		if b.Tick(); reads.closed.Load() || doesNot.closed.Load() != (i == unreadTicks) {
			t.Fatalf("tick %d closes the wrong connection", i)
		}
	}
}

// Requests that grow in steps all finish, although together they need far more than there is.
func TestGrowingRequestsDoNotDeadlock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := New(testLimits)
		var all sync.WaitGroup
		for seed := range uint64(50) {
			all.Go(func() {
				random := rand.New(rand.NewPCG(seed, 0))
				for range 20 {
					o := b.begin(&b.requests, callBytes)
					for need := 0; need < 8*mebibyte && o.Need(t.Context(), need) == nil; {
						need += random.IntN(mebibyte)
					}
					o.Pin()
					o.release()
				}
			})
		}
		all.Wait()
		if b.requests.used != 0 || b.pinnedBytes != 0 || b.largeUsed != 0 || b.exempt != nil || len(b.waiting)+len(b.requests.claims) > 0 {
			t.Errorf("not all is given back: %+v", b)
		}
	})
}

func TestRequestIsSparedWhileItWaitsToBePinned(t *testing.T) {
	b := New(testLimits)
	complete, stalled := b.begin(&b.requests, mebibyte/2), b.begin(&b.requests, mebibyte/2)
	pinned := make(chan bool)
	b.mu.Lock()
	go func() { pinned <- complete.Pin() }()
	for !complete.arrived.Load() {
		runtime.Gosched()
	}
	b.resizeAndUnlock(&stalled.Claim, mebibyte/2+1)
	if !<-pinned || !stalled.closed.Load() {
		t.Error("the complete request was ended in place of the stalled one")
	}
}
