package cluster

import (
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/slot"
)

// TestJudge asks every node about commands on slots in every state, in the order of Redis's getNodeByQuery. Slot 10 is on its way from a
// to b, and slot 16383 has no owner.
func TestJudge(t *testing.T) {
	topology := apply(t, threeMasters(t), Change{Action: DelSlots, By: idC, Slots: []Range{{16383, 16383}}},
		Change{Action: Migrate, By: idA, Node: idB, Slots: []Range{{10, 10}}})
	lax, strict := Rules{Endpoint: ByIP}, Rules{Endpoint: ByIP, NeedsAllSlots: true}
	reads := Rules{Endpoint: ByIP, NeedsAllSlots: true, ReadsWhenDown: true}
	const toA, toB = "MOVED 9 127.0.0.1:7000", "MOVED 6000 127.0.0.1:7001"
	for _, row := range []struct {
		self    string
		rules   Rules
		request Request
		want    Verdict
	}{
		{idA, lax, Request{Slot: 9, Writes: true}, Verdict{}},
		{idA, lax, Request{Slot: 6000}, Verdict{Refusal: toB}},
		{idA, lax, Request{Slot: 6000, Asking: true}, Verdict{Refusal: toB}},
		{idA, lax, Request{Slot: 9, Crosses: true}, Verdict{Refusal: ErrCrossSlot}},
		{idA, lax, Request{Slot: 16383, Crosses: true}, Verdict{Refusal: ErrUnserved}},
		{idA, strict, Request{Slot: 9, Crosses: true}, Verdict{Refusal: ErrCrossSlot}},
		{idA, strict, Request{Slot: 9}, Verdict{Refusal: ErrDown}},
		{idA, reads, Request{Slot: 9}, Verdict{}},
		{idA, reads, Request{Slot: 9, Writes: true}, Verdict{Refusal: ErrDownReadOnly}},
		{idA, lax, Request{Slot: 10, Writes: true}, Verdict{Looks: true}},
		{idB, lax, Request{Slot: 10, Writes: true}, Verdict{Refusal: "MOVED 10 127.0.0.1:7000"}},
		{idB, lax, Request{Slot: 10, Writes: true, Asking: true}, Verdict{Looks: true}},
		{idD, lax, Request{Slot: 9}, Verdict{Refusal: toA}},
		{idD, lax, Request{Slot: 9, ReadOnly: true}, Verdict{}},
		{idD, lax, Request{Slot: 9, ReadOnly: true, Writes: true}, Verdict{Refusal: toA}},
		{idD, lax, Request{Slot: 6000, ReadOnly: true}, Verdict{Refusal: toB}},
		{"forgotten", lax, Request{Slot: 9}, Verdict{Refusal: ErrDown}},
	} {
		view := NewView(topology, row.self, row.rules)
		if got := view.Judge(&row.request); got != row.want {
			t.Errorf("%.1s, %+v: %+v, want %+v", row.self, row.request, got, row.want)
		}
	}
	lost := NewView(topology, idA, lax).WithoutLease()
	for request, want := range map[Request]string{{Slot: 9}: ErrDown, {Slot: 10, Writes: true}: ErrDown, {Slot: 6000}: toB, {Slot: 6000, Asking: true}: ErrDown} {
		if got := lost.Judge(&request); got.Refusal != want || got.Looks {
			t.Errorf("a node that must not decide: %+v: %+v", request, got)
		}
	}
	// A master that has just handed over is a replica without a lease.
	for _, request := range []Request{{Slot: 9, ReadOnly: true}, {Slot: 9, ReadOnly: true, Writes: true}, {Slot: 9, Asking: true}} {
		if got := NewView(topology, idD, lax).WithoutLease().Judge(&request); got.Refusal != toA {
			t.Errorf("a replica without a lease: %+v: %+v", request, got)
		}
	}
	if got := lost.Judge(&Request{Slot: 6000, ReadOnly: true}); got.Refusal != toB {
		t.Errorf("a master without a lease, on another's slot after READONLY: %+v", got)
	}
	if got := NewView(topology, idD, Rules{ReadsWhenDown: true}).WithoutLease().Judge(&Request{Slot: 9, ReadOnly: true}); got != (Verdict{}) {
		t.Errorf("a replica that may read without a lease: %+v", got)
	}
}

// TestHandedOver: a node sends clients of a slot that it has just given away by ASK, which the new owner accepts whether it knows the new map
// or not; after a second by MOVED.
func TestHandedOver(t *testing.T) {
	moving := apply(t, threeMasters(t), Change{Action: Migrate, By: idA, Node: idB, Slots: []Range{{10, 10}}})
	given := apply(t, moving, moved(10, idA, idB)...)
	view, r := NewView(moving, idA, Rules{}), Request{Slot: 10, Writes: true}
	view.Succeed(nil, 0)
	for _, step := range []struct {
		now  time.Duration
		want string
		due  bool
	}{{0, "ASK", true}, {askingLasts / 2, "ASK", false}, {askingLasts, "MOVED", false}} {
		next := NewView(given, idA, Rules{})
		due := next.Succeed(view, step.now) > 0
		if got := next.Judge(&r).Refusal; got != step.want+" 10 127.0.0.1:7001" || due != step.due {
			t.Errorf("after %v: %q, another view is due: %t", step.now, got, due)
		}
		view = next
	}
	for _, known := range []*Topology{moving, given} {
		if got := NewView(known, idB, Rules{}).Judge(&Request{Slot: 10, Writes: true, Asking: true}); got.Refusal != "" {
			t.Errorf("the new owner refuses: %s", got.Refusal)
		}
	}
}

// TestLeaves: keys leave either end of a move, the owner only once it is told to send them, and no other node. Its replica only copies it.
func TestLeaves(t *testing.T) {
	slots := []Range{{10, 10}}
	importing := apply(t, threeMasters(t), Change{Action: Import, By: idB, Node: idA, Slots: slots})
	migrating := apply(t, importing, Change{Action: Migrate, By: idA, Node: idB, Slots: slots})
	for _, row := range []struct {
		topology *Topology
		want     string
	}{{importing, "<b>"}, {migrating, "<a><b>"}} {
		got := ""
		for _, id := range []string{idA, idB, idC, idD, "x"} {
			if _, leaves := NewView(row.topology, id, Rules{}).Leaves(10); leaves {
				got += short(id)
			}
		}
		if got != row.want {
			t.Errorf("keys leave %s, want %s", got, row.want)
		}
	}
}

// TestMissing: in an open slot it depends on the keys that are there who decides.
func TestMissing(t *testing.T) {
	topology := apply(t, threeMasters(t), Change{Action: Migrate, By: idA, Node: idB, Slots: []Range{{10, 10}}})
	for _, row := range []struct {
		self          string
		missing, keys int
		want          string
	}{
		{idA, 0, 1, ""}, {idA, 1, 1, "ASK 10 127.0.0.1:7001"}, {idA, 1, 2, ErrTryAgain}, {idA, 2, 2, "ASK 10 127.0.0.1:7001"},
		{idB, 0, 2, ""}, {idB, 1, 1, ""}, {idB, 1, 2, ErrTryAgain}, {idB, 2, 2, ErrTryAgain},
	} {
		view := NewView(topology, row.self, Rules{})
		if got := view.Missing(&Request{Slot: 10}, row.missing, row.keys); got != row.want {
			t.Errorf("%.1s lacks %d of %d keys: %q, want %q", row.self, row.missing, row.keys, got, row.want)
		}
	}
}

// TestServedNeedsNoQuestion: a slot is served exactly if every call on it would be carried out without a look at its keys.
func TestServedNeedsNoQuestion(t *testing.T) {
	topology := apply(t, threeMasters(t), Change{Action: Migrate, By: idA, Node: idB, Slots: []Range{{10, 10}}},
		Change{Action: Import, By: idA, Node: idB, Slots: []Range{{6000, 6000}}})
	for _, hasLease := range []bool{true, false} {
		for _, self := range []string{idA, idB, idD, "forgotten"} {
			view := NewView(topology, self, Rules{NeedsAllSlots: true})
			if !hasLease {
				view = view.WithoutLease()
			}
			for i := range slot.Count {
				has := view.Served().Has(i)
				if want := view.Judge(&Request{Slot: i, Writes: true}) == (Verdict{}); has != want && i != 6000 {
					t.Fatalf("%.1s, slot %d: served %t", self, i, has)
				}
			}
		}
	}
}

// TestEndpoints: clients are told of nodes as the configuration says, and of ports that they can use.
func TestEndpoints(t *testing.T) {
	b := nodeOf(idB)
	b.Hostname, b.TLSPort = "b.example", 7101
	topology := apply(t, threeMasters(t), Change{Action: Address, Joins: &b})
	for _, row := range []struct {
		endpoint string
		slot     int
		tls      bool
		want     string
	}{
		{ByIP, 6000, false, "MOVED 6000 127.0.0.1:7001"}, {ByIP, 6000, true, "MOVED 6000 127.0.0.1:7101"},
		{ByHostname, 6000, false, "MOVED 6000 b.example:7001"}, {ByHostname, 11000, false, "MOVED 11000 ?:7002"},
		{Unknown, 6000, false, "MOVED 6000 :7001"},
	} {
		view := NewView(topology, idA, Rules{Endpoint: row.endpoint})
		if got := view.Judge(&Request{Slot: row.slot, TLS: row.tls}).Refusal; got != row.want {
			t.Errorf("%s: %q, want %q", row.endpoint, got, row.want)
		}
	}
}
