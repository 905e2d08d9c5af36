package placeline

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"
)

const (
	// guessedJobTime stands in until a job of this process has ended.
	guessedJobTime = 400 * time.Millisecond

	// The pause between polls has these bounds, and then varies by a quarter.
	minPoll, maxPoll = 5 * time.Millisecond, 5 * time.Second

	pollsPerJob     = 12  // of a process that has no place
	latePollsPerJob = 48  // once half of the timeout is over, so that the oldest call mostly wins
	pollsPerWait    = 256 // so polls get rarer while a line does not move, but not within many yields
	minTries        = 4   // of the first in line before its deadline, whatever the pauses

	yieldDivisor = 8 // of a job's time
	maxYield     = maxPoll * 5 / 4

	// A process yields once in so many jobs' times.
	yieldEvery                           = 1.5
	minYieldLastEvery, maxYieldLastEvery = 3, 8
)

// A line is what a process knows of one caller's places in one limit. Its methods need the lock.
type line struct {
	name   string
	timer  *time.Timer
	queue  []*Waiter         // by arrival
	asking int               // calls that have left the queue to ask the store
	held   map[any]time.Time // since when, by holder
	share  int               // places that it holds, or has freed and expects to get back
	free   int64             // by the latest reply
	shared bool              // other processes count in the same limit

	jobTime time.Duration // a moving average, or 0
	timeout time.Duration // of the latest call

	movedAt, askedAt, pollAt time.Time
	freedByOthers            int // places that calls of this process have freed which did not wait

	yieldedAt, yieldUntil time.Time
	keep                  int  // places that it may have until then
	contended             bool // since it last yielded, other processes have had all places
}

func (l *line) isIdle() bool { return len(l.queue)+l.asking+len(l.held) == 0 }

func (l *line) indexOf(w *Waiter) int {
	i, _ := slices.BinarySearchFunc(l.queue, w, func(a, b *Waiter) int { return cmp.Compare(a.arrival, b.arrival) })
	return i
}

// advance calls those who may ask now. It returns when the next one may, or the zero time if that does
// not depend on time.
func (l *line) advance(now time.Time) time.Time {
	for len(l.queue) > 0 {
		w, taken, due := l.queue[0], len(l.held)+l.asking, now
		if taken >= l.share {
			if int64(l.asking) >= max(l.free, 1) {
				break
			}
			due = l.pollAt
		}
		if taken >= l.keep {
			due = later(due, l.yieldUntil)
		}
		if latest := later(w.since, l.askedAt).Add(max(w.timeout/minTries, minPoll)); latest.Before(due) {
			due = latest
		}
		if due.After(now) {
			return due
		}
		l.queue, l.askedAt = l.queue[1:], now
		l.asking++
		w.takenBefore, w.freedBefore = taken, l.freedByOthers
		close(w.called)
	}
	return time.Time{}
}

// noteFree takes the number of free places from a reply.
func (l *line) noteFree(places int64, now time.Time) {
	l.free = places
	if places > 0 {
		return
	}
	pause := cmp.Or(l.jobTime, guessedJobTime)
	switch {
	case len(l.held) > 0:
	case l.jobTime > 0 && now.Sub(l.movedAt) > l.timeout/2:
		pause /= latePollsPerJob
	default:
		pause /= pollsPerJob
	}
	pause = min(max(pause, now.Sub(l.movedAt)/pollsPerWait, minPoll), maxPoll)
	l.pollAt = now.Add(pause*3/4 + rand.N(pause/2))
}

// endJob notes that a place was held for so long, and yields if it is time.
func (l *line) endJob(took time.Duration, now time.Time) {
	isFirst := l.jobTime == 0
	if isFirst {
		l.jobTime = max(took, 1)
	}
	l.jobTime += (took - l.jobTime) / 4
	every := l.jobsBetweenYields()
	if isFirst && every == maxYieldLastEvery {
		l.yieldedAt = now
	}
	if l.shared && l.free == 0 && float64(now.Sub(l.yieldedAt)) >= every*float64(l.jobTime) {
		l.contended = false
		l.yieldedAt, l.yieldUntil = now, now.Add(min(l.jobTime/yieldDivisor, maxYield))
		l.keep = l.share - (l.share+3)/4
	}
}

func (l *line) jobsBetweenYields() float64 {
	switch {
	case l.share != 1:
		return yieldEvery
	case l.contended:
		return 0
	}
	// Two jobs are left for the one that is running when a yield is due, and as a margin.
	return min(max(float64(l.timeout)/float64(l.jobTime)-2, minYieldLastEvery), maxYieldLastEvery)
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
