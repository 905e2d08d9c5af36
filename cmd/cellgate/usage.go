package main

import (
	"fmt"
	"io"
	"time"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/gate"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/usage"
)

// A usageReader adds what the store knows to an explanation.
type usageReader struct {
	store *usage.Store
	hits  map[string]int64 // of the request so far, by key: descriptors may share a counter
}

// limit describes the usage of a limit, and notes in u whether it would refuse.
func (r *usageReader) limit(u *gate.Use, charge gate.Charge) (string, error) {
	if charge != gate.Credit {
		r.hits[u.Key] += u.Hits
	}
	l, err := r.store.Limit(u.Key, u.Limit, r.hits[u.Key])
	u.Over, u.RetryAfter = l.Over, l.RetryAfter
	return usageText(l), err
}

func usageText(l usage.LimitState) string {
	text := fmt.Sprintf("%d of %d used, %d remaining", l.Used, l.Size, l.Remaining)
	if l.ResetAfter > 0 {
		text += ", reset in " + waitText(l.ResetAfter)
	}
	if l.Over {
		text += "; the request does not fit"
	}
	return text
}

// conclude says whether the request would pass, once all its limits are read.
func conclude(out io.Writer, statuses []gate.Status, shadow bool) {
	result := gate.Result{Statuses: statuses}
	i, u := result.Refusal()
	if u == nil {
		fmt.Fprintln(out, "The next such request passes.")
		return
	}
	by := u.Limit.Name
	if statuses[i].Call == nil { // a policy's names are plain
		by = quoted(by)
	}
	switch {
	case shadow:
		fmt.Fprintf(out, "The next such request passes only because of SHADOW_MODE: %s would refuse it.\n", by)
	case u.RetryAfter > 0:
		fmt.Fprintf(out, "The next such request is refused by %s, for another %s.\n", by, waitText(u.RetryAfter))
	default:
		fmt.Fprintf(out, "The next such request is refused by %s, and waiting does not help.\n", by)
	}
}

// waitText rounds a time up to seconds, and writes it as in 4d12h0m3s.
func waitText(wait time.Duration) string {
	const day = 24 * time.Hour
	if wait = (wait + time.Second - 1).Truncate(time.Second); wait < day {
		return wait.String()
	}
	return fmt.Sprintf("%dd%v", wait/day, wait%day)
}
