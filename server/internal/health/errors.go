package health

import (
	"cmp"
	"slices"
	"sync"
	"time"
)

const (
	windowSeconds = 60
	maxSeries     = 32

	// Fewer errors may be typing mistakes. It takes fewer if no call has succeeded between them.
	minErrors, minErrorsInARow = 5, 3

	// A series is over after a silence of gapFactor times its longest gap, and of at least these times.
	gapFactor                  = 3
	stateSilence, otherSilence = 3 * time.Second, 10 * time.Second
)

// A Cause says how a series of errors begins and ends to be a problem.
type Cause int

// The causes.
const (
	// ByClient errors end with a silence only if calls succeed, since the client may have given up.
	ByClient Cause = iota
	// ByState errors, such as LOADING, end with a short silence. Other checks report the state itself.
	ByState
	// ByRedirection errors are ByState, but no problem while another node decides: clients may follow them.
	ByRedirection
	// ByLoss is for what is never a typing mistake. A single one counts.
	ByLoss
	// Harmless events are only worth a note.
	Harmless
)

// An ErrorKey tells series apart.
type ErrorKey struct{ Code, Command, Subject string }

// An Error describes a series by one of its errors.
type Error struct {
	Cause        Cause
	Kind         string // of the problem
	What         string // follows the node's name, as in "has answered GET with NOAUTH"
	Client       string // "": unknown
	Remedy, Page string
	// IsMended, unless nil, reports that the cause has gone. It must be quick, and take no lock that is
	// held while an error is counted.
	IsMended func() bool
}

type series struct {
	Error
	key         ErrorKey
	seconds     [windowSeconds]int64 // by the uptime
	first, last time.Duration
	longestGap  time.Duration
	count       int64 // in seconds
	second      int64 // up to which seconds has been cleared
}

func (s *series) advance(now time.Duration) {
	second := int64(now / time.Second)
	for s.second = max(s.second, second-windowSeconds); s.second < second; s.second++ {
		oldest := &s.seconds[(s.second+1)%windowSeconds]
		s.count, *oldest = s.count-*oldest, 0
	}
}

func (s *series) isGone(now time.Duration) bool {
	s.advance(now)
	return s.count == 0 || s.IsMended != nil && s.IsMended()
}

// isProblem goes by when a call has last succeeded, and whether other nodes decide now.
func (s *series) isProblem(now, lastSuccess time.Duration, othersDecide bool) bool {
	if othersDecide {
		lastSuccess = now
	}
	isSilent := func(atLeast time.Duration) bool { return now-s.last > max(atLeast, gapFactor*s.longestGap) }
	recurs := s.count >= minErrors || s.count >= minErrorsInARow && lastSuccess < s.first
	switch s.Cause {
	case Harmless:
		return false
	case ByState, ByRedirection:
		isOver := isSilent(stateSilence) || now-s.last > otherSilence // the gap between two failovers says nothing
		return recurs && !isOver && (s.Cause == ByState || !othersDecide)
	}
	hasRecovered := isSilent(otherSilence) && lastSuccess > s.last+sampleInterval
	return (recurs || s.Cause == ByLoss) && !hasRecovered
}

// recentErrors has the series of the last minute, in fixed memory.
type recentErrors struct {
	mu  sync.Mutex
	all []*series
}

// add counts n errors. It calls describe at most once a second for a series.
func (r *recentErrors) add(key ErrorKey, n int64, now time.Duration, describe func() Error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.place(key, now)
	if s.key != key || s.isGone(now) {
		*s = series{Error: describe(), key: key, first: now, last: now, second: int64(now / time.Second)}
	} else if now/time.Second > s.last/time.Second {
		s.Error = describe()
	}
	s.seconds[s.second%windowSeconds] += n
	s.count, s.longestGap, s.last = s.count+n, max(s.longestGap, now-s.last), max(s.last, now)
}

// place returns a key's series, or the one to overwrite: the smallest, so that a flood of made-up
// commands hides no lasting error.
func (r *recentErrors) place(key ErrorKey, now time.Duration) *series {
	if i := slices.IndexFunc(r.all, func(s *series) bool { return s.key == key }); i >= 0 {
		return r.all[i]
	}
	if len(r.all) < maxSeries {
		r.all = append(r.all, new(series))
		return r.all[len(r.all)-1]
	}
	for _, s := range r.all {
		s.advance(now)
	}
	return slices.MinFunc(r.all, func(a, b *series) int { return cmp.Or(cmp.Compare(a.count, b.count), cmp.Compare(a.last, b.last)) })
}

// current returns copies of the series, the commonest first.
func (r *recentErrors) current(now time.Duration) (found []series) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.all = slices.DeleteFunc(r.all, func(s *series) bool { return s.isGone(now) })
	for _, s := range r.all {
		found = append(found, *s)
	}
	slices.SortStableFunc(found, func(a, b series) int { return cmp.Compare(b.count, a.count) })
	return found
}
