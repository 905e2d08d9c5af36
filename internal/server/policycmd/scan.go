package policycmd

import (
	"bytes"
	"math/bits"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/policy/policykey"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
	"github.com/cellserver/cellserver/internal/rule/notation"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/resp"
)

const (
	errScanSyntax = argv.ReplyError("ERR syntax error, want CL.SCAN cursor " +
		"[PLAN name | BLOCKED | BANNED | EXEMPT | OVERRIDDEN | USED percent] [COUNT n]")
	errScanCount   = argv.ReplyError("ERR COUNT must be an integer above 0")
	errScanPercent = argv.ReplyError("ERR USED takes a whole percentage, such as 80")

	// One call looks at about so many keys. Most keys are no match, so the default is above SCAN's.
	defaultScanCount = 1000
	maxScanCount     = 10_000
	// From this COUNT on, a step takes a whole segment of the table. That has about so many keys, and takes
	// less time than a part of it, whose keys must be sorted.
	wholeSegmentCount = 1000
	// maxDistinct is the length up to which a reply repeats no identity, as a person would expect. To
	// remember more would make a long scan keep the garbage collector busy.
	maxDistinct = 16
)

// A Scan is a call of CL.SCAN. A filter goes by one key of an identity, so the table's guarantees for a
// scan of keys hold for identities too.
type Scan struct {
	service *Service
	file    *loaded
	db      int
	list    func(id []byte)

	count, looked int // keys

	// At most one of these is set.
	wants   func(a *limitstate.Assignment) bool // of those in force
	exempt  bool
	banned  bool
	percent int64 // -1: not USED

	listed map[string]bool // the prefixes of the first identities
	behind []lag           // that the step has met
}

// A lag is a counter of another rule than the one that its limit has now.
type lag struct {
	prefix []byte
	policy *policy.Policy
	name   string
}

// NewScan reads the words after the cursor. list is called for each identity that the Scan finds.
func (s *Service) NewScan(db int, words [][]byte, list func(id []byte)) (*Scan, error) {
	scan := &Scan{service: s, file: s.current.Load(), db: db, list: list, count: defaultScanCount, percent: -1, listed: map[string]bool{}}
	for hasFilter := false; len(words) > 0; {
		used := 2
		if argv.Is(words[0], "COUNT") && len(words) > 1 {
			n, isInteger := resp.ParseRedisInt(words[1])
			if scan.count = int(min(n, maxScanCount)); !isInteger || n < 1 {
				return nil, errScanCount
			}
		} else if hasFilter {
			return nil, errScanSyntax
		} else {
			var err error
			if used, err = scan.setFilter(words); err != nil {
				return nil, err
			}
			hasFilter = true
		}
		words = words[used:]
	}
	return scan, nil
}

// setFilter reads the filter with which words begin, and returns how many it has. It takes a plan that
// the file lacks, so that those who still have it can be found.
func (scan *Scan) setFilter(words [][]byte) (used int, err error) {
	switch word := words[0]; {
	case argv.Is(word, "BLOCKED"):
		scan.wants = func(a *limitstate.Assignment) bool { return string(a.Subject) == policy.BlockSubject }
	case argv.Is(word, "EXEMPT"):
		scan.exempt = true
	case argv.Is(word, "OVERRIDDEN"):
		scan.wants = func(a *limitstate.Assignment) bool {
			_, _, limit := policy.Describe(a.Subject)
			return limit != nil
		}
	case argv.Is(word, "BANNED"):
		scan.banned = true
	case argv.Is(word, "PLAN") && len(words) > 1:
		plan := notation.Lower(string(words[1]))
		scan.wants = func(a *limitstate.Assignment) bool {
			return string(a.Subject) == policy.PlanSubject && string(a.Value) == plan
		}
		return 2, nil
	case argv.Is(word, "USED") && len(words) > 1:
		var isInteger bool
		if scan.percent, isInteger = resp.ParseRedisInt(words[1]); !isInteger || scan.percent < 0 {
			return 0, errScanPercent
		}
		return 2, nil
	default:
		return 0, errScanSyntax
	}
	return 1, nil
}

// IsDone reports whether the Scan has looked at as many keys as it was to.
func (scan *Scan) IsDone() bool { return scan.looked >= scan.count }

// Step looks at up to about a thousand keys of a shard, which the caller holds, and returns the cursor
// within the shard to go on with. 0 begins and ends it.
func (scan *Scan) Step(shard int, cursor uint64) (next uint64) {
	e, w := scan.service.shards.At(shard).Engine(), &scan.service.workers[shard]
	count := scan.count - scan.looked
	if scan.count >= wholeSegmentCount {
		count = 0
	}
	scan.looked++ // so that a scan of dead keys ends too
	if !scan.banned && scan.percent < 0 {
		return e.ScanStrings(scan.db, cursor, count, func(key []byte, v engine.Value) {
			if scan.looked++; len(key) > 0 && len(policykey.Prefix(key)) == len(key) && scan.hasAssignment(e, w, v.Bytes) {
				scan.found(key)
			}
		})
	}
	visit := func(key []byte, tatNanos int64) {
		scan.looked++
		switch prefix := policykey.Prefix(key); {
		case prefix == nil:
		case scan.banned && scan.isBan(key[len(prefix):]), !scan.banned && scan.isUsed(e, w, prefix, key[len(prefix):], tatNanos):
			scan.found(prefix)
		}
	}
	if count == 0 {
		next = e.ScanSegment(scan.db, cursor, visit)
	} else {
		next = e.Scan(scan.db, cursor, count, visit)
	}
	for _, l := range scan.behind { // visit must not write
		if scan.isUsedAfterMove(e, w, l) {
			scan.found(l.prefix)
		}
	}
	scan.behind = scan.behind[:0]
	return next
}

// hasAssignment reports whether stored assignments have one that the Scan wants.
func (scan *Scan) hasAssignment(e *engine.Engine, w *worker, stored []byte) bool {
	as, _ := w.decode(stored, e) // a foreign value has none
	if scan.exempt {
		return isExempt(as)
	}
	for i := range as {
		if scan.wants == nil && !policy.IsNote(as[i]) || scan.wants != nil && !as.IsCovered(i) && scan.wants(&as[i]) {
			return true
		}
	}
	return false
}

// isBan reports whether a key is a ban that the file still enforces.
func (scan *Scan) isBan(suffix []byte) bool {
	name, _, shape, ok := policykey.Split(suffix)
	if !ok || shape != nil {
		return false
	}
	p := scan.file.Policy(name)
	return p != nil && p.BanSuffix == string(suffix)
}

// isUsed reports whether a key is the counter of a fixed window whose limit has reached the percentage. It notes one
// whose usage may have yet to move.
func (scan *Scan) isUsed(e *engine.Engine, w *worker, prefix, suffix []byte, tatNanos int64) bool {
	policyName, name, shape, ok := policykey.Split(suffix)
	if !ok || !policy.IsWindowShape(shape) {
		return false
	}
	p, key := scan.file.Policy(policyName), scan.service.shards.Key(scan.db, prefix)
	as, err := w.decode(e.PeekString(&key), e)
	if p == nil || err != nil || isExempt(as) {
		return false
	}
	l := w.resolver.Reachable(scan.file.Set, p, name, as, e.Now())
	if l == nil || l.Rule.Unlimited || !l.Rule.Window || l.Rule.Kind != gcra.Fixed {
		return false
	}
	if l.KeySuffix != string(suffix) {
		scan.behind = append(scan.behind, lag{bytes.Clone(prefix), p, l.Name})
		return false
	}
	standing, err := l.Arguments.Standing(tatNanos, e.Now())
	return err == nil && reaches(standing, scan.percent)
}

// isUsedAfterMove reports whether a limit will reach the percentage through the usage that moves at the caller's next call.
func (scan *Scan) isUsedAfterMove(e *engine.Engine, w *worker, lag lag) (isUsed bool) {
	prefix := scan.service.shards.Key(scan.db, lag.prefix)
	as, _ := readAssignments(e, &prefix) // isUsed has found them sound
	m := scan.service.newMover(w, scan.file, &prefix, nil, as)
	limit := func() *policy.Limit { return w.resolver.Reachable(m.Set, lag.policy, []byte(lag.name), m.as, m.Now) }
	key := scan.service.counterKey(&prefix, limit().KeySuffix)
	hasReached := func() bool {
		standing, _, err := e.Standing(&key, &limit().Arguments)
		return err == nil && reaches(standing, scan.percent)
	}
	if hasReached() {
		return false // its own counter lists it
	}
	e.Treat(engine.Supposed, func() {
		if m.applyEnds(); !e.Live(key) || m.as.IsParked(limit().KeySuffix) {
			m.move(&change{policy: lag.policy, to: limit(), terms: as, key: key, at: m.Now})
		}
		m.as = m.Follow(m.as, lag.policy)
		isUsed = hasReached()
	})
	return isUsed
}

// reaches reports whether used > 0 and used·100 >= limit·percent. Either product can need more than 64 bits.
func reaches(s gcra.Standing, percent int64) bool {
	usedHi, usedLo := bits.Mul64(uint64(usedOf(s)), 100)
	hi, lo := bits.Mul64(uint64(s.Limit), uint64(percent))
	return usedOf(s) > 0 && (usedHi > hi || usedHi == hi && usedLo >= lo)
}

// found lists an identity. One that is stored as a hash is listed as the prefix of its keys, so that a
// list is never short without a sign.
func (scan *Scan) found(prefix []byte) {
	id, ok := policy.IdentityOf(prefix)
	if !ok {
		id = prefix
	}
	if !ok && prefix[len(prefix)-1] != ')' || scan.listed[string(prefix)] {
		return
	}
	if len(scan.listed) < maxDistinct {
		scan.listed[string(prefix)] = true
	}
	scan.list(id)
}
