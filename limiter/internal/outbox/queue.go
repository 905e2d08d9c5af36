package outbox

import (
	"errors"
	"slices"
	"time"
)

// maxRepeatable is how many settlements and releases may wait in a queue. An outage adds only those of
// the requests that were in flight when it began, and charges with an ID.
const maxRepeatable = 10_000

var (
	errFull    = errors.New("too many keys have charges that wait for the store")
	errTooMany = errors.New("too many settlements wait for the store")
)

// A queue holds debts in bounded memory, and in no order. The Outbox's lock guards it.
type queue struct {
	debts      map[id]debt
	byKey      map[string][]debt // the same debts, and those that were taken and are not on their way yet
	bytes      int               // of the sums in debts
	repeatable int               // the number of the others
}

// add returns an error if there is no room for d. The sums may take maxBytes.
func (q *queue) add(d debt, maxBytes int, now time.Duration) error {
	added, isSum := d.(*sum)
	switch earlier := q.debts[d.id()]; {
	case earlier != nil && isSum:
		total, parts := earlier.(*sum), maxParts
		if q.bytes+partBytes*len(added.parts) > maxBytes {
			parts = len(total.parts)
		}
		q.count(total, -1)
		total.add(added, parts, now)
		q.count(total, 1)
	case earlier != nil: // the store would take only the first
	case isSum && q.bytes+added.bytes() > maxBytes:
		return errFull
	case !isSum && q.repeatable == maxRepeatable:
		return errTooMany
	default:
		if q.debts == nil {
			q.debts = map[id]debt{}
		}
		q.debts[d.id()] = d
		q.count(d, 1)
		q.index(d)
	}
	return nil
}

func (q *queue) index(d debt) {
	if q.byKey == nil {
		q.byKey = map[string][]debt{}
	}
	for _, key := range d.keys() {
		q.byKey[key] = append(q.byKey[key], d)
	}
}

// unindex undoes one call of index, at which the debt had these keys.
func (q *queue) unindex(d debt, keys []string) {
	for _, key := range keys {
		debts := q.byKey[key]
		if at := slices.Index(debts, d); at >= 0 && len(debts) > 1 {
			q.byKey[key] = slices.Delete(debts, at, at+1)
		} else if at >= 0 {
			delete(q.byKey, key)
		}
	}
	if len(q.byKey) == 0 {
		q.byKey = nil // a map keeps its size
	}
}

func (q *queue) count(d debt, sign int) {
	if s, isSum := d.(*sum); isSum {
		q.bytes += sign * s.bytes()
	} else {
		q.repeatable += sign
	}
}

func (q *queue) remove(d debt) {
	delete(q.debts, d.id())
	q.count(d, -1)
	q.unindex(d, d.keys())
	if len(q.debts) == 0 {
		q.debts = nil // a map keeps its size
	}
}

// prune is debt.prune, and removes a debt of which nothing remains.
func (q *queue) prune(o *Outbox, d debt) (report func(), remains bool) {
	q.count(d, -1)
	report, remains = d.prune(o)
	q.count(d, 1)
	if !remains {
		q.remove(d)
	}
	return report, remains
}
