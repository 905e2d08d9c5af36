package sockmem

import (
	"cmp"
	"slices"
	"time"
)

// This file caps receive buffers while the budget cannot give each socket a usual one.

const (
	// usualReceiveBytes is the receive buffer that Linux gives a new socket.
	usualReceiveBytes = 128 << 10
	// leastUncapped is how many sockets may do without a cap, however small the budget is.
	leastUncapped = 16
	// capShare is the part of the budget that a capped buffer gets, up to mostCapBytes.
	capShare, mostCapBytes = 2048, 64 << 10
	// bulkBytes is the size of a read that lifts a cap. A peer that the cap slows down sends full packets.
	bulkBytes = 1 << 10
	// capEvery is how often sockets without such reads are capped.
	capEvery = time.Second
)

// receiveSizes are the settings that a socket had before its cap.
type receiveSizes struct{ buffer, window int }

// Received is Moved for bytes that were read.
func (s *Socket) Received(n int) {
	if s != nil && n >= bulkBytes {
		s.lastBulk.Store(s.set.capRound.Load())
		if s.beforeCap.Load() != nil {
			s.set.mu.Lock()
			if len(s.set.uncapped) < s.set.mostUncapped() {
				s.set.liftCap(s)
			}
			s.set.mu.Unlock()
		}
	}
	s.Moved(n)
}

// The caller of the methods below holds mu.

func (set *Set) mostUncapped() int {
	return int(min(max(leastUncapped, set.budget/usualReceiveBytes), 1<<30))
}

func (set *Set) isCrowded() bool { return len(set.all) > set.mostUncapped() }

// allowCap is for a socket whose owner calls Received, without which a cap would stay for ever.
func (set *Set) allowCap(s *Socket) {
	set.control(s, func(int) { set.uncapped[s] = struct{}{} })
	if set.isCrowded() {
		set.applyCap(s)
	}
}

// applyCap does not try again if the socket takes no cap.
func (set *Set) applyCap(s *Socket) {
	delete(set.uncapped, s)
	set.control(s, func(fd int) { s.beforeCap.Store(capReceive(fd, int(min(set.budget/capShare, mostCapBytes)))) })
}

func (set *Set) liftCap(s *Socket) {
	before := s.beforeCap.Swap(nil)
	if before != nil {
		set.control(s, func(fd int) {
			restoreReceive(fd, before)
			set.uncapped[s] = struct{}{}
		})
	}
}

// capQuiet caps the sockets whose last large read is longest ago, to make room for those that need it.
func (set *Set) capQuiet() {
	now := set.options.Uptime()
	if now < set.capDue {
		return
	}
	set.capDue = now + capEvery
	round, excess := set.capRound.Load(), len(set.uncapped)-set.mostUncapped()/2
	defer set.capRound.Add(1)
	if !set.isCrowded() || excess <= 0 {
		return
	}
	var quiet []*Socket
	for s := range set.uncapped {
		if s.lastBulk.Load() < round && !s.spared {
			quiet = append(quiet, s)
		}
	}
	slices.SortFunc(quiet, func(a, b *Socket) int { return cmp.Compare(a.lastBulk.Load(), b.lastBulk.Load()) })
	for _, s := range quiet[:min(excess, len(quiet))] {
		set.applyCap(s)
	}
}
