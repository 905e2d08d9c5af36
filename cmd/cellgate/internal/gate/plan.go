package gate

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/rules"
	"github.com/cellserver/cellserver/internal/rule/caller"
	"github.com/cellserver/cellserver/limiter"
)

// A Request is the descriptors of one call.
type Request struct {
	Domain      string
	Descriptors []Descriptor
	Hits        uint32 // of each descriptor without its own; 0 means 1

	// Deadline is when the proxy stops waiting for the answer, or zero if it does not.
	Deadline time.Time
}

// HTTPProxyTimeout stands in for the deadline that HTTP does not carry. The shipped configurations have it.
const HTTPProxyTimeout = 100 * time.Millisecond

// A Descriptor is a list of entries that may meet a rule.
type Descriptor struct {
	Entries  []rules.Entry  // as they are sent, so they may hold credentials: show those of its Status
	Origins  []rules.Origin // nil unless a check section has made the entries
	Override *Override

	// If OwnHits is set, Hits replaces those of the request. 0 then only looks at the limit.
	OwnHits  bool
	Hits     uint64
	Negative bool // the hits are given back
	Known    Known
}

// LacksHeader reports whether the client's address stands in for a header in one of the entries.
func (d *Descriptor) LacksHeader() bool { return slices.Contains(d.Origins, rules.Missing) }

// Known says when a descriptor's own hits are known, and so whether they may overdraw a limit.
type Known uint8

// The values of Known.
const (
	ByRule     Known = iota // the rule's Overdraw says
	Beforehand              // they are charged only if they fit
	Afterwards              // they are charged in any case
)

// An Override is a limit that replaces those of the descriptor's rule: Count in Multiplier times Unit.
type Override struct {
	Count      uint32
	Unit       string
	Multiplier uint32 // 0 means 1
}

// Errors for requests that are too large.
var (
	ErrDescriptors = fmt.Errorf("a request can have only %d descriptors", rules.MaxDescriptors)
	ErrEntries     = fmt.Errorf("a descriptor can have only %d entries", rules.MaxEntries)
)

// maxHits is more than any limit holds, and small enough for the sum of all descriptors' hits.
const maxHits = 1 << 52

// A Status is what applies to one descriptor and, after Decide, what came of it.
type Status struct {
	// Rule is the one that the descriptor has met, if any. With an Override, only its failure mode
	// and Overdraw apply.
	Rule *rules.Rule

	// Entries are the descriptor's, as they may be stored and shown.
	Entries []rules.Entry

	// Uses has each limit that applies. It is empty if no rule does, or if that is one of these:
	Uses                []Use
	Unlimited, Replaced bool

	Call *PolicyCall // if the rule names a policy, and applies

	Shadow, Quota bool
	Charge        Charge
}

// A Charge is how a descriptor's hits reach its limits.
type Charge uint8

// The kinds of Charge.
const (
	Take   Charge = iota // only if they fit
	Debit                // even if they overdraw the limit
	Credit               // they are given back
)

// A Use is one limit of one descriptor.
type Use struct {
	Limit *rules.Limit
	Key   string
	Hits  int64

	// Source says what decided. The fields below are zero unless it is Counted.
	Source     limiter.Source
	Over       bool
	Blocked    bool  // a policy blocks or bans the caller; then Limit has only a Name, and Over is set
	Room       int64 // tokens that there were for this use, after earlier ones on the same key
	Remaining  int64
	RetryAfter time.Duration // 0 if it is not over, or can never pass
	ResetAfter time.Duration
}

// Options are the settings that bear on how each request is counted.
type Options struct {
	KeyPrefix string
	Shadow    bool // no request is refused
	Quota     bool // every rule is in quota mode
}

// Plan returns the status of each descriptor before anything is counted.
func Plan(set *rules.Set, options Options, req *Request) ([]Status, error) {
	switch {
	case req.Domain == "":
		return nil, errors.New("the request has no domain")
	case len(req.Descriptors) == 0:
		return nil, errors.New("the request has no descriptors")
	case len(req.Descriptors) > rules.MaxDescriptors:
		return nil, ErrDescriptors
	}
	statuses, domain := make([]Status, len(req.Descriptors)), set.Domain(req.Domain)
	var replaced []string
	for i := range req.Descriptors {
		d := &req.Descriptors[i]
		if len(d.Entries) > rules.MaxEntries {
			return nil, ErrEntries
		}
		if domain != nil {
			statuses[i].Rule = domain.Match(d.Entries)
		}
		if rule := statuses[i].Rule; rule != nil && d.Override == nil {
			replaced = append(replaced, rule.Replaces...)
		}
	}

	uses := make([]Use, 0, len(statuses))
	for i := range statuses {
		s, d := &statuses[i], &req.Descriptors[i]
		s.Entries, s.Quota = set.Stored(req.Domain, d.Entries, d.Origins, s.Rule), options.Quota
		var limits []rules.Limit
		rule := s.Rule
		switch {
		case domain != nil && d.Override != nil:
			override, err := overrideOf(set, req.Domain, d, rule)
			if err != nil {
				return nil, err
			}
			limits, rule = []rules.Limit{override}, nil
		case rule == nil:
		case rule.Unlimited:
			s.Unlimited, s.Quota = true, false
		case slices.Contains(replaced, rule.Name):
			s.Replaced = true
		case rule.Named != nil:
			s.Call, s.Quota = new(PolicyCall), false
			s.Call.ID, s.Call.Policy = rule.Call(d.Entries, s.Entries, d.Origins)
			if options.Shadow {
				s.Call.ID = caller.ShadowPrefix + s.Call.ID
			}
		default:
			limits, s.Shadow, s.Quota = rule.Limits, rule.Shadow, options.Quota || rule.Quota
		}

		hits := int64(max(req.Hits, 1))
		if d.OwnHits {
			hits = int64(min(d.Hits, maxHits))
		}
		switch {
		case hits > 0 && d.Negative:
			s.Charge = Credit
		case hits > 0 && d.Known == Afterwards:
			s.Charge = Debit
		case hits > 0 && d.Known == ByRule && d.OwnHits && (s.Rule == nil || s.Rule.Overdraw):
			s.Charge = Debit
		}
		for j := range limits {
			var buffer [256]byte
			key := append(buffer[:0], options.KeyPrefix...)
			if options.Shadow || s.Shadow {
				key = append(key, caller.ShadowPrefix...)
			}
			key = rules.AppendKey(key, req.Domain, s.Entries, rule, &limits[j])
			uses = append(uses, Use{Limit: &limits[j], Key: string(key), Hits: hits})
		}
		if s.Call != nil {
			s.Call.Hits = hits
		} else {
			s.Uses = uses[len(uses)-len(limits):]
		}
	}
	return statuses, nil
}

func overrideOf(set *rules.Set, domain string, d *Descriptor, rule *rules.Rule) (rules.Limit, error) {
	keys := make([]string, len(d.Entries))
	for i, e := range d.Entries {
		keys[i] = e.Key
	}
	lim, err := set.Override(strings.Join(keys, "."), int64(d.Override.Count), d.Override.Unit, d.Override.Multiplier)
	if err != nil {
		return lim, err
	}
	if rule != nil && rule.Named != nil {
		_, policy := rule.Call(d.Entries, d.Entries, d.Origins)
		lim.Name, lim.OnFailure = policy.Name, policy.OnFailure
	} else if rule != nil && !rule.Unlimited {
		lim.Name, lim.OnFailure = rule.Limits[0].Name, rule.Limits[0].OnFailure
	} else if lim.Name == "" {
		lim.Name = domain
	}
	return lim, nil
}
