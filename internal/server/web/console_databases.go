package web

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/policy/describe"
)

// This file lets the console look into every database that is in use, since whoever looks for a key
// seldom knows which one the application selects.

// usedDatabases remembers the databases that have had keys. One that is empty now can still have
// recent refusals.
type usedDatabases [engine.Databases]atomic.Bool

func (u *usedDatabases) note(keys [engine.Databases]int) {
	for db, n := range keys {
		if n > 0 {
			u[db].Store(true)
		}
	}
}

// inEachDatabase calls visit in the session's database, and then in each other one that is in use.
// It returns those that the user may not select, and leaves the session in any of the others.
func (p *Port) inEachDatabase(s *consoleSession, selected int, visit func(db int) error) (skipped []int, err error) {
	if err := visit(selected); err != nil {
		return nil, err
	}
	p.databases.note(p.Stats.Collect().Keys)
	for db := range p.databases {
		if db == selected || !p.databases[db].Load() {
			continue
		}
		words := []string{"SELECT", strconv.Itoa(db)}
		if p.denial(s, words) != nil {
			skipped = append(skipped, db)
			continue
		}
		err := s.selectDB(db)
		if refusal, _ := errors.AsType[errorReply](err); strings.HasPrefix(string(refusal), "ERR ") && p.View() != nil {
			continue // no client of this cluster can use the database any more
		}
		if err != nil {
			return nil, err
		}
		if err := visit(db); err != nil {
			return nil, err
		}
	}
	return skipped, nil
}

// maxRankedKeys is how many keys the page's ranking has for its filter.
const maxRankedKeys = 100

type rankingRequest struct {
	sessionOptions
	By string // DENIED, ALLOWED or COST
}

type rankingAnswer struct {
	Keys    []describe.RankedKey `json:"keys,omitempty"`    // the highest score first
	Skipped []int                `json:"skipped,omitempty"` // databases that the user may not select
}

// rankAll merges the rankings of all databases.
func (p *Port) rankAll(s *consoleSession, r rankingRequest) (answer rankingAnswer, err error) {
	answer.Skipped, err = p.inEachDatabase(s, r.DB, func(db int) error {
		ranked, err := p.rank(s, []string{"CL.TOP", strconv.Itoa(maxRankedKeys), r.By, "WITHSCORES"})
		for _, key := range ranked.Keys {
			key.DB = db
			answer.Keys = append(answer.Keys, key)
		}
		return err
	})
	answer.Keys = highest(answer.Keys, maxRankedKeys)
	return answer, err
}

// highest sorts keys, which must have scores, and returns at most n.
func highest(keys []describe.RankedKey, n int) []describe.RankedKey {
	slices.SortStableFunc(keys, func(a, b describe.RankedKey) int { return cmp.Compare(*b.Score, *a.Score) })
	return keys[:min(n, len(keys))]
}
