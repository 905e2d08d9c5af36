package store

import (
	"sync/atomic"
	"time"
)

// A peer is what the connections to one server have seen of it, one after the other.
type peer struct {
	epoch       time.Time
	roundTrip   atomic.Int64 // the shortest of a handshake or ping, in nanoseconds; 0 before the first
	silentSince atomic.Int64 // nanoseconds from epoch to the first call since the last reply; 0 without one

	hungUp atomic.Pointer[time.Time] // when it last closed a connection; nil once it refuses one
	lost   atomic.Bool               // set when it does either; a reader may clear it
}

func newPeer() *peer { return &peer{epoch: time.Now().Add(-1)} } // so that no instant is 0

// noteRoundTrip keeps the shortest, since a pause of either process lengthens some.
func (p *peer) noteRoundTrip(d time.Duration) {
	if shortest := p.roundTrip.Load(); shortest == 0 || int64(d) < shortest {
		p.roundTrip.Store(max(int64(d), 1))
	}
}

func (p *peer) noteCall(now time.Time) { p.silentSince.CompareAndSwap(0, int64(now.Sub(p.epoch))) }

func (p *peer) noteReply() {
	if p.silentSince.Load() != 0 {
		p.silentSince.Store(0)
	}
}

func (p *peer) silentFor(d time.Duration) bool {
	since := time.Duration(p.silentSince.Load())
	return since != 0 && time.Since(p.epoch)-since >= d
}

func (p *peer) noteHangUp() {
	p.hungUp.Store(new(time.Now()))
	p.lost.Store(true)
}

func (p *peer) noteRefusal() {
	p.hungUp.Store(nil)
	p.lost.Store(true)
}
