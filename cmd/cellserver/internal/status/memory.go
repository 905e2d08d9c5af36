package status

import (
	"fmt"
	"strings"

	"github.com/cellserver/cellserver/internal/policy/describe"
	shared "github.com/cellserver/cellserver/internal/server/problem"
)

// This file says how full a node is, and of what.

func checkMemory(n *node) *problem {
	p := &problem{Kind: "memory", Remedy: "Give it more memory, and raise maxmemory if you have set it.", Page: shared.FullPage}
	kept, keptCap := n.info.Int("kept_memory"), n.info.Int("kept_memory_cap")
	largest := shared.DescribeLargestKept(n.info["kept_largest"], n.info.Int("kept_largest_perc"))
	most := describe.Size(n.info.Int("maxmemory"))
	switch {
	case n.refusesNewKeys() && keptCap > 0:
		p.Kind, p.Text = "memory_full", fmt.Sprintf("is full, and refuses new keys of over an hour: %s got OOM since its start. "+
			"Keys that it never evicts take %s of at most %s.%s", describe.Plural(n.info.Int("oom_calls"), "call"), describe.Size(kept), describe.Size(keptCap), largest)
	case n.refusesNewKeys():
		p.Kind, p.Text = "memory_full", "has reached its maxmemory of "+most+" and cannot evict enough, so calls get OOM."
	case shared.IsNearKeptCap(kept, keptCap):
		p.Text = fmt.Sprintf("is nearly full: keys that it never evicts take %s, and from %s it refuses new ones.%s", describe.Size(kept), describe.Size(keptCap), largest)
	case keptCap > 0: // the rest is short keys, which make room for each other
		return nil
	case n.growth("evicted_keys") > 0, n.isNearMaxMemory() && n.info.Int("evicted_keys") > 0:
		p.Kind, p.Text = "eviction", fmt.Sprintf("has reached its maxmemory of %s and evicted %s, so callers can get more than their limit.", most, evicted(n))
	case n.isNearMaxMemory():
		p.Text = fmt.Sprintf("uses %s of its maxmemory of %s.", describe.Size(n.info.Int("used_memory")), most)
	default:
		return nil
	}
	return p
}

// refusesNewKeys also goes by the counter, since a server whose keys expire has room for moments.
func (n *node) refusesNewKeys() bool {
	return n.info["refuses_new_keys"] == "1" || n.growth("oom_calls") > 0
}

func (n *node) isNearMaxMemory() bool {
	most := n.info.Int("maxmemory")
	return most > 0 && float64(n.info.Int("used_memory")) > shared.NearlyFull*float64(most)
}

// evictionNote returns the note on evictions that are no problem, or "".
func evictionNote(n *node) string {
	switch p := checkMemory(n); {
	case n.info.Int("evicted_keys") == 0, p != nil && p.Kind == "eviction":
		return ""
	case n.isNearMaxMemory():
		return "has reached its maxmemory, and has evicted " + evicted(n) + " since its start."
	}
	return "has room now, but has evicted " + evicted(n) + " since its start."
}

func evicted(n *node) string {
	keys, budgets := n.info.Int("evicted_keys"), n.info.Int("evicted_budgets")
	var parts []string
	add := func(count int64, what, lastField string) {
		if last := n.info[lastField]; last != "" {
			what += ", lately " + last
		}
		if percent := n.info.Int(lastField + "_perc"); percent > 0 {
			what += fmt.Sprintf(", with %d%% of the evictable memory", percent)
		}
		if count > 0 {
			parts = append(parts, describe.Number(count)+" "+what)
		}
	}
	add(budgets, "with a ban or a budget", "last_evicted_budget")
	if n.info["last_evicted_other"] != "" {
		add(keys-budgets-n.info.Int("evicted_tickets"), "short-lived", "last_evicted_other")
	}
	add(n.info.Int("evicted_tickets"), "with a ticket", "")
	if len(parts) == 0 {
		return describe.Plural(keys, "key")
	}
	return describe.Plural(keys, "key") + " (" + strings.Join(parts, "; ") + ")"
}
