//go:build linux

package faulttest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// A process is one run of a node.
type process struct {
	node  string
	start int32
}

// An admission is a call that a node allowed.
type admission struct {
	by             process
	ordinal        int
	sent, answered time.Time
	confirmed      time.Time // zero: never
}

func (a admission) String() string {
	return fmt.Sprintf("#%d by %s in its run %d (%s to %s)",
		a.ordinal, a.by.node, a.by.start, clock(a.sent), clock(a.answered))
}

// A history is what clients were told about one key.
type history struct {
	admissions []admission
	unanswered int
	refusedAt  int // the highest count at which a call was refused
}

// check returns the first violation of the rules in the package's documentation.
func (h *history) check() error {
	all := h.admissions
	if calls := len(all) + h.unanswered; h.refusedAt > calls {
		return fmt.Errorf("overcharged: refused at a count of %d, after %d calls", h.refusedAt, calls)
	}
	slices.SortFunc(all, func(a, b admission) int { return a.sent.Compare(b.sent) })
	previous := map[process]int{}
	for i, a := range all {
		for _, earlier := range all[:i] {
			switch {
			case earlier.ordinal < a.ordinal || earlier.confirmed.IsZero():
			case earlier.confirmed.Before(a.sent):
				return fmt.Errorf("forgotten: %v was confirmed before %v", earlier, a)
			case earlier.ordinal == a.ordinal && !a.confirmed.IsZero():
				return fmt.Errorf("confirmed twice: %v and %v", earlier, a)
			}
		}
		if p, ok := previous[a.by]; ok && all[p].ordinal+1 == a.ordinal {
			for _, other := range all[p+1 : i] {
				if all[p].answered.Before(other.sent) && other.answered.Before(a.sent) {
					return fmt.Errorf("two deciders: %v came between %v and %v", other, all[p], a)
				}
			}
		}
		previous[a.by] = i
		if calls := len(all) + h.unanswered; a.ordinal > calls {
			return fmt.Errorf("overcharged: %v, of %d calls", a, calls)
		}
	}
	return nil
}

func TestHistoryCheck(t *testing.T) {
	answered := func(node string, ordinal int, at int64) admission {
		return admission{by: process{node, 1}, ordinal: ordinal, sent: time.Unix(at, 0), answered: time.Unix(at, 1)}
	}
	confirmed := func(node string, ordinal int, at int64) admission {
		a := answered(node, ordinal, at)
		a.confirmed = a.answered
		return a
	}
	for _, test := range []struct {
		want       string
		admissions []admission
	}{
		{"<nil>", []admission{confirmed("a", 1, 1), answered("a", 2, 2), confirmed("b", 2, 3)}},
		{"<nil>", []admission{answered("a", 1, 1), answered("b", 2, 2), answered("a", 3, 3)}},
		{"<nil>", []admission{confirmed("a", 2, 1), confirmed("a", 1, 1)}},
		{"confirmed twice", []admission{confirmed("a", 1, 1), confirmed("b", 1, 1)}},
		{"forgotten", []admission{confirmed("a", 1, 1), answered("b", 1, 2)}},
		{"two deciders", []admission{answered("a", 1, 1), answered("b", 2, 2), answered("a", 2, 3)}},
		{"overcharged", []admission{answered("a", 1, 1), answered("a", 3, 2)}},
	} {
		h := history{admissions: test.admissions}
		if got := fmt.Sprint(h.check()); !strings.HasPrefix(got, test.want) {
			t.Errorf("%v: got %s, want %s", test.admissions, got, test.want)
		}
	}
}
