package health

import (
	"cmp"
	"slices"
	"time"
)

// This file has the rule: errors are a problem if, in the last minute, at least 1% of one user's calls of
// one limiting command failed.

const (
	windowSeconds = 60
	failedPercent = 1
	// minFailures keeps a typing mistake on an idle server from being a problem.
	minFailures = 3
	// scriptGrace is how long a client may take to send a script after NOSCRIPT.
	scriptGrace = time.Second

	maxFailureSeries, maxNoteSeries = 256, 64
)

// A Weight says whether errors can be a problem.
type Weight int

// The weights.
const (
	// Note is never a problem.
	Note Weight = iota
	// Failure is for a call of a limiting command that failed, or a client that could not begin to call.
	Failure
	// Loss is for what is never a typing mistake, so a single one is a problem.
	Loss
)

// An ErrorKey tells errors apart. Its User is "" for a client that has not logged in.
type ErrorKey struct {
	User, Command, Code string
	Weight              Weight
}

// An Error describes the errors of one key by an example.
type Error struct {
	Kind         string // of the problem
	What         string // follows the node's name, as in "has answered GET with NOAUTH"
	Verbatim     string // unless "", a more exact What that may contain a key or a caller's name
	Client       string // "": unknown
	Remedy, Page string
	Script       string // the SHA for NOSCRIPT. These errors are forgotten once a client sends that script
}

// A window counts events by the second of the uptime, for a minute.
type window struct {
	seconds []second // the oldest first
	total   int64
}

type second struct{ at, count int64 }

func (w *window) add(n int64, now time.Duration) {
	at := int64(now / time.Second)
	if len(w.seconds) == 0 || w.seconds[len(w.seconds)-1].at < at {
		w.seconds = append(w.seconds, second{at: at})
	}
	w.seconds[len(w.seconds)-1].count += n
	w.total += n
}

// advance drops the events from over a minute ago, and reports whether none is left.
func (w *window) advance(now time.Duration) (isEmpty bool) {
	for len(w.seconds) > 0 && w.seconds[0].at <= int64(now/time.Second)-windowSeconds {
		w.total -= w.seconds[0].count
		w.seconds = w.seconds[1:]
	}
	return w.total == 0
}

// A series is the errors of one key, and for NOSCRIPT of one script.
type series struct {
	ErrorKey
	Error
	window
	first, last time.Duration
}

type userCommand struct{ user, command string }

// history has the calls and errors of the last minute.
type history struct {
	calls           map[userCommand]*window
	failures, notes []*series // apart, so that no flood of notes displaces a failure
}

// collect adds what a Tally has counted.
func (h *history) collect(t *Tally, now time.Duration) {
	if h.calls == nil {
		h.calls = map[userCommand]*window{}
	}
	for user, counted := range t.take() {
		for _, c := range counted.calls {
			key := userCommand{user, c.command}
			if h.calls[key] == nil {
				h.calls[key] = new(window)
			}
			h.calls[key].add(c.count, now)
		}
		for _, e := range counted.errors {
			h.add(e, now)
		}
	}
}

// add makes room by dropping the smallest series, so that a flood of made-up commands hides no lasting
// error.
func (h *history) add(e errorCount, now time.Duration) {
	all, most := &h.failures, maxFailureSeries
	if e.Weight == Note {
		all, most = &h.notes, maxNoteSeries
	}
	i := slices.IndexFunc(*all, func(s *series) bool { return s.ErrorKey == e.ErrorKey && s.Script == e.Script })
	if i < 0 {
		if len(*all) == most {
			smallest := slices.MinFunc(*all, func(a, b *series) int { return cmp.Compare(a.total, b.total) })
			*all = slices.DeleteFunc(*all, func(s *series) bool { return s == smallest })
		}
		i, *all = len(*all), append(*all, &series{ErrorKey: e.ErrorKey, first: now})
	}
	s := (*all)[i]
	s.Error, s.last = e.Error, now
	s.add(e.count, now)
}

// forget drops what is over a minute old, and each NOSCRIPT whose script has arrived.
func (h *history) forget(now time.Duration, hasScript func(sha string) bool) {
	for key, calls := range h.calls {
		if calls.advance(now) {
			delete(h.calls, key)
		}
	}
	isOver := func(s *series) bool { return s.advance(now) || s.Script != "" && hasScript(s.Script) }
	h.failures, h.notes = slices.DeleteFunc(h.failures, isOver), slices.DeleteFunc(h.notes, isOver)
}

// A finding is the errors of one user's calls of one command, described by the commonest.
type finding struct {
	series
	failed, calls int64 // of a limiting command. calls is 0 for clients that were refused before any call
}

func (f *finding) isProblem() bool {
	isFrequent := f.failed >= minFailures && f.failed*100 >= f.calls*failedPercent
	return isFrequent || f.Weight == Loss
}

// findings returns the failures and then the notes, each with the commonest first.
func (h *history) findings(now time.Duration) (found []finding) {
	byCount := func(a, b *series) int { return cmp.Compare(b.total, a.total) }
	places := map[userCommand]int{}
	for _, s := range slices.SortedStableFunc(slices.Values(h.failures), byCount) {
		if s.Script != "" && now-s.first < scriptGrace {
			continue
		}
		key := userCommand{s.User, s.Command}
		if _, isListed := places[key]; !isListed {
			f := finding{series: *s}
			if calls := h.calls[key]; calls != nil {
				f.calls = calls.total
			}
			places[key], found = len(found), append(found, f)
		}
		found[places[key]].failed += s.total
	}
	for _, s := range slices.SortedStableFunc(slices.Values(h.notes), byCount) {
		found = append(found, finding{series: *s})
	}
	return found
}
