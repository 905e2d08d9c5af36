package health

import (
	"encoding/json"
	"fmt"
	"hash/maphash"
	"maps"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// exchangeInterval is how often nodes exchange profiles that have not changed.
	exchangeInterval = 5 * time.Second
	// ExchangeTimeout is how long they wait for an answer.
	ExchangeTimeout = 2 * time.Second
	// maxProfileAge ends a profile whose node has gone silent.
	maxProfileAge = 3 * exchangeInterval
)

type heardProfile struct {
	*profile
	sum uint64 // of its text
	at  time.Duration
}

var textSeed = maphash.MakeSeed()

// Hear takes another node's profile, and returns the digest of the policies in it, or "". It ignores a text
// that is no profile. A loop may call it, so it does not parse the same text again.
func (w *Watch) Hear(name, text string) (policies string) {
	w.mu.Lock()
	before, isKnown := w.heard[name]
	w.mu.Unlock()
	p, sum := before.profile, maphash.String(textSeed, text)
	if !isKnown || sum != before.sum {
		p = new(profile)
		if json.Unmarshal([]byte(text), p) != nil {
			return ""
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.heard == nil {
		w.heard = map[string]heardProfile{}
	}
	w.heard[name] = heardProfile{p, sum, w.Uptime()}
	return p.Policies
}

func (w *Watch) withProfiles(all []Peer, now time.Duration) (peers []peer) {
	maps.DeleteFunc(w.heard, func(_ string, h heardProfile) bool { return now-h.at > maxProfileAge })
	for _, p := range all {
		if p.IsDown {
			peers = append(peers, peer{Peer: p})
		} else {
			peers = append(peers, peer{p, w.heard[p.Name].profile})
		}
	}
	return peers
}

// Profile returns this node's profile for another node of its cluster, or "" before Run.
func (w *Watch) Profile() string {
	if w.users.Load() == nil {
		return ""
	}
	_, own, _ := w.evaluate()
	return encode(own)
}

// ProfileForReplica has only the problems and the policies, since a replica compares nothing else. They are
// those of the last sample, so that a loop does not have to compare users.
func (w *Watch) ProfileForReplica() string { return encode(w.forReplicas.Load()) }

func encode(p *profile) string {
	text, _ := json.Marshal(p) // it has nothing that JSON lacks
	return string(text)
}

// exchangeIfDue passes the profile to exchange, on a goroutine, if it or the peers have changed or the
// interval is over. It does nothing while the last exchange goes on.
func (w *Watch) exchangeIfDue(state *State, e *exchanger) {
	if len(state.Peers) == 0 || e.isBusy.Load() {
		return
	}
	_, own, _ := w.evaluateState(state)
	w.forReplicas.Store(&profile{Kinds: own.Kinds, Policies: own.Policies})
	brief := *own
	brief.Users = nil // a changed map is a new one
	signature, now := fmt.Sprintf("%v %v %p %p", brief, state.Peers, own.Users, w.Config()), w.Uptime()
	if signature == e.signature && now-e.at < exchangeInterval {
		return
	}
	e.signature, e.at = signature, now
	e.isBusy.Store(true)
	e.running.Go(func() {
		defer e.isBusy.Store(false)
		w.Exchange(encode(own))
	})
}

type exchanger struct {
	signature string // of what was last sent
	at        time.Duration
	isBusy    atomic.Bool
	running   sync.WaitGroup
}
