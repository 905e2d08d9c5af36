package shard

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

type receiver struct {
	inbox Inbox[*receiver]
	got   []string
}

func (r *receiver) send(text string, onShard bool) {
	r.inbox.Push(&Envelope[*receiver]{OnShard: onShard, Deliver: func(to *receiver) { to.got = append(to.got, text) }})
}

// TestInboxKeepsOrder: the oldest message comes first, and those on the shard wait until it may be used.
func TestInboxKeepsOrder(t *testing.T) {
	var r receiver
	drain := func(mayUseShard bool, want string) {
		t.Helper()
		r.got = nil
		r.inbox.Drain(&r, mayUseShard)
		if got := fmt.Sprint(r.got); got != want {
			t.Errorf("%s are delivered, not %s", got, want)
		}
	}
	drain(true, "[]")
	r.send("a", true)
	r.send("b", false)
	r.send("c", true)
	drain(false, "[b]")
	if r.inbox.IsEmpty() {
		t.Error("messages that wait are forgotten")
	}
	r.send("d", false)
	r.send("e", true)
	drain(true, "[a c d e]")
	if !r.inbox.IsEmpty() {
		t.Error("something is left")
	}
}

// A message that waits for shards drains the inbox meanwhile. Later messages must not overtake earlier ones then.
func TestInboxKeepsOrderWithinDelivery(t *testing.T) {
	var r receiver
	r.inbox.Push(&Envelope[*receiver]{OnShard: true, Deliver: func(*receiver) {
		r.send("d", false)
		r.send("e", true)
		r.inbox.Drain(&r, false)
		r.inbox.Drain(&r, false)
		r.got = append(r.got, "a")
	}})
	r.send("b", false)
	r.send("c", true)
	r.inbox.Drain(&r, true)
	if got, want := fmt.Sprint(r.got), "[b d a c e]"; got != want || !r.inbox.IsEmpty() {
		t.Errorf("%s are delivered, not %s", got, want)
	}
}

// TestInboxLosesNothing has several senders, each of which sends one envelope again as soon as it is delivered.
func TestInboxLosesNothing(t *testing.T) {
	const senders = 4
	messages := testenv.Size[int64](2_000, 10_000)
	var r receiver
	var pushed [senders]atomic.Int64
	var delivered [senders]int64
	for i := range senders {
		arrived := make(chan struct{}, 1)
		e := &Envelope[*receiver]{Deliver: func(*receiver) { delivered[i]++; arrived <- struct{}{} }}
		go func() {
			for range messages {
				r.inbox.Push(e)
				pushed[i].Add(1)
				<-arrived
			}
		}()
	}
	for i := 0; slices.Min(delivered[:]) < messages; i = (i + 1) % senders {
		due := pushed[i].Load()
		r.inbox.Drain(&r, true)
		if delivered[i] < due || delivered[i] > pushed[i].Load()+1 {
			t.Fatalf("sender %d had pushed %d messages before Drain, and %d are delivered", i, due, delivered[i])
		}
		yield(0)
	}
	if !r.inbox.IsEmpty() {
		t.Error("more messages are there than were pushed")
	}
}

func TestSendingAllocatesNothing(t *testing.T) {
	var r receiver
	e := &Envelope[*receiver]{Deliver: func(*receiver) {}}
	if allocated := testing.AllocsPerRun(100, func() { r.inbox.Push(e); r.inbox.Drain(&r, true) }); allocated != 0 {
		t.Errorf("%v allocations", allocated)
	}
}
