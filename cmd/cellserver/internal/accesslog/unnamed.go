package accesslog

import (
	"fmt"
	"net/netip"
)

const (
	// manyAddresses is more public addresses than the servers behind one log have.
	manyAddresses = 100
	// maxPairs bounds the memory of unnamedAddresses.
	maxPairs = 10_000
)

// unnamedAddresses compares the peers with the addresses in a field without a name. That field may be
// X-Forwarded-For behind proxies, or the server's own address with clients in a private network.
type unnamedAddresses struct {
	field            string
	isTaken          bool // for X-Forwarded-For
	isNginxForwarded bool
	isProven         bool // to be X-Forwarded-For

	peers, values map[netip.Addr]bool
	pairs         map[[2]netip.Addr]bool
}

// add notes the current line of a source.
func (u *unnamedAddresses) add(s *source, peer []byte) {
	if u.isProven || s.unnamed.name == "" || len(u.pairs) == maxPairs {
		return
	}
	value := s.unnamed.value(s.in.fields)
	pair := [2]netip.Addr{parseAddress(peer), parseAddress(value)}
	// Only a trusted peer's header counts, so any other line has the same caller in both readings.
	if !pair[1].IsValid() || u.pairs[pair] || !isTrusted(s.proxies, peer) {
		return
	}
	if u.pairs == nil {
		u.peers, u.values, u.pairs = map[netip.Addr]bool{}, map[netip.Addr]bool{}, map[[2]netip.Addr]bool{}
	}
	u.peers[pair[0]], u.values[pair[1]], u.pairs[pair] = true, true, true
	// Of several files, the warning describes one in which the field was left out, if there is any.
	if u.field == "" || u.isTaken {
		u.field, u.isTaken, u.isNginxForwarded = s.unnamed.name, s.forwarded.name == s.unnamed.name, s.isNginxForwarded
	}
	// A server has one address at a time, and few in all.
	hasHops := isList(value) && !hasPort(value)
	u.isProven = u.isTaken && (hasHops || len(u.values) > manyAddresses)
}

// warning is "" if both readings give the same callers, or if the field looks like the header.
func (u *unnamedAddresses) warning() string {
	peers, values := len(u.peers), len(u.values)
	isOneToOne := len(u.pairs) == peers && len(u.pairs) == values
	// Proxies have more clients than there are proxies.
	isLikely := u.isTaken && values > peers && (u.isNginxForwarded || values > fewPeers)
	if u.isProven || isOneToOne || isLikely {
		return ""
	}
	reading := "was not taken"
	if u.isTaken {
		reading = "was taken"
	}
	return fmt.Sprintf("%s %s for X-Forwarded-For. It may be that header or a server's address, which gives other callers. "+
		"If it is the header, name it with --forwarded, and otherwise add --forwarded none", u.field, reading)
}
