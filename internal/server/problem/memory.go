package problem

import (
	"fmt"
	"strings"

	"github.com/cellserver/cellserver/internal/policy/describe"
)

// Memory says how full a server is, and of what.
type Memory struct {
	UsedBytes, MaxBytes int64 // as maxmemory counts them; a MaxBytes of 0 is no limit
	IsFull              bool  // new keys are refused now

	KeptBytes, KeptCapBytes int64 // of the keys that are never evicted; a cap of 0 is none
	LargestKept             Share

	EvictedBudgets, EvictedTickets      int64 // among the evicted keys
	LastEvictedBudget, LastEvictedOther Share
}

// A Share is the part of some memory that a limit or a kind of key has.
type Share struct {
	Name    string
	Percent int // 0: not known
}

// FullPage is the manual's page for all problems of a server that is full, or nearly so.
const FullPage = "docs/operate/memory.md#when-the-server-is-full"

// keptWarning is the part of their cap from which the keys that are never evicted are a problem. The alerts have it too.
const keptWarning = 0.8

// IsNearKeptCap reports whether the keys that are never evicted are near their cap, or beyond it. A cap of 0 is none.
func IsNearKeptCap(keptBytes, capBytes int64) bool {
	return capBytes > 0 && float64(keptBytes) > keptWarning*float64(capBytes)
}

// DescribeLargestKept returns a space and a sentence on what takes most of that memory, or "" without a name.
func DescribeLargestKept(name string, percent int64) string {
	if name == "" {
		return ""
	}
	return fmt.Sprintf(" The largest part, about %d%%, is %s.", percent, name)
}

// IsNearlyFull reports whether the server is near its maxmemory, or beyond it.
func (m Memory) IsNearlyFull() bool { return isNearlyFull(m.UsedBytes, m.MaxBytes) }

func (f *Facts) checkMemory() *Problem {
	m := &f.Memory
	p := &Problem{Kind: "memory", Remedy: "Give it more memory, and raise maxmemory if you have set it.", Page: FullPage}
	// The counter matters too, since a server whose keys expire has room for moments.
	refusesNewKeys := m.IsFull || f.Now.OOMCalls > f.Before.OOMCalls
	largest := DescribeLargestKept(m.LargestKept.Name, int64(m.LargestKept.Percent))
	switch size := describe.Size; {
	case refusesNewKeys && m.KeptCapBytes > 0:
		p.Kind, p.Text = "memory_full", fmt.Sprintf("is full, and refuses new keys of over an hour: %s got OOM since its start. "+
			"Keys that it never evicts take %s of at most %s.%s", describe.Plural(f.Now.OOMCalls, "call"), size(m.KeptBytes), size(m.KeptCapBytes), largest)
	case refusesNewKeys:
		p.Kind, p.Text = "memory_full", "has reached its maxmemory of "+size(m.MaxBytes)+" and cannot evict enough, so calls get OOM."
	case IsNearKeptCap(m.KeptBytes, m.KeptCapBytes):
		p.Text = fmt.Sprintf("is nearly full: keys that it never evicts take %s, and from %s it refuses new ones.%s", size(m.KeptBytes), size(m.KeptCapBytes), largest)
	case m.KeptCapBytes > 0: // the rest is short keys, which make room for each other
		return nil
	case f.Now.EvictedKeys > f.Before.EvictedKeys, m.IsNearlyFull() && f.Now.EvictedKeys > 0:
		p.Kind, p.Text = "eviction", fmt.Sprintf("has reached its maxmemory of %s and evicted %s, so callers can get more than their limit.",
			size(m.MaxBytes), m.DescribeEvicted(f.Now.EvictedKeys))
	case m.IsNearlyFull():
		p.Text = fmt.Sprintf("uses %s of its maxmemory of %s.", size(m.UsedBytes), size(m.MaxBytes))
	default:
		return nil
	}
	return p
}

// DescribeEvicted takes the number of all evicted keys, and says what they were.
func (m Memory) DescribeEvicted(keys int64) string {
	var parts []string
	add := func(count int64, what string, last Share) {
		if last.Name != "" {
			what += ", lately " + last.Name
		}
		if last.Percent > 0 {
			what += fmt.Sprintf(", with %d%% of the evictable memory", last.Percent)
		}
		if count > 0 {
			parts = append(parts, describe.Number(count)+" "+what)
		}
	}
	add(m.EvictedBudgets, "with a ban or a budget", m.LastEvictedBudget)
	if m.LastEvictedOther.Name != "" {
		add(keys-m.EvictedBudgets-m.EvictedTickets, "short-lived", m.LastEvictedOther)
	}
	add(m.EvictedTickets, "with a ticket", Share{})
	if len(parts) == 0 {
		return describe.Plural(keys, "key")
	}
	return describe.Plural(keys, "key") + " (" + strings.Join(parts, "; ") + ")"
}

// IsOutOfMemory reports whether an error reply, given without its '-', refuses a call for lack of room. Some such replies have
// another code first, but nothing is wrong with their calls either.
func IsOutOfMemory[Text string | []byte](reply Text) bool {
	for _, prefix := range [...]string{"OOM ", "ERR OOM ", "EXECABORT Transaction discarded because of: OOM "} {
		if len(reply) >= len(prefix) && string(reply[:len(prefix)]) == prefix {
			return true
		}
	}
	return false
}
