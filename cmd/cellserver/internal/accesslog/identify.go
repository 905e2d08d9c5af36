package accesslog

import (
	"bytes"
	"slices"

	"github.com/cellserver/cellserver/internal/rule/caller"
)

// The names of callers that stand for many.
const (
	Everyone = "(everyone)"
	NoKey    = "(no key)"
)

// A WithoutKey says how a request counts that lacks the field of Options.By.
type WithoutKey string

const (
	ByAddress WithoutKey = "address" // as in the middleware
	Skipped   WithoutKey = "skip"    // as in cellgate
	Shared    WithoutKey = "shared"  // as in cellgate with a default value
)

// identify appends the caller of the current line, and returns the role that has named it, or nil if
// there is no caller.
func (s *source) identify(to []byte) ([]byte, *role) {
	o := &s.log.Options
	switch key := s.key.value(s.in.fields); {
	case o.OneCaller:
		return append(to, Everyone...), &s.key
	case s.key.given == "":
	case s.isMonitor() && s.key.name == "key":
		return append(to, caller.Identity(string(key))...), &s.key
	case !isAbsent(key):
		if s.keyHeader != "" {
			key = []byte(caller.FieldValue(s.keyHeader, string(key)))
		}
		if s.isKeySecret && !isRedacted(string(key)) { // a warning looks for that placeholder
			s.log.HasHashes = true
			return append(to, caller.CredentialHash(string(key))...), &s.key
		}
		return appendCaller(to, key, s.proxies), &s.key
	case o.WithoutKey == Shared:
		return append(to, NoKey...), &s.key
	case o.WithoutKey == Skipped:
		return to, nil
	}
	return s.appendClient(to)
}

// appendClient is like identify, for the client's address as cellgate and the middleware find it.
func (s *source) appendClient(to []byte) ([]byte, *role) {
	peer, hops, from := s.address.value(s.in.fields), s.forwardedFor(), &s.forwarded
	s.log.unnamed.add(s, peer)
	if isAbsent(hops) {
		if isAbsent(peer) {
			return to, nil
		}
		if bytes.IndexByte(peer, ',') < 0 || !isAddress(peer) {
			return appendCaller(to, peer, s.proxies), &s.address
		}
		peer, hops, from = nil, peer, &s.address // X-Forwarded-For has taken the address's place
	}
	s.log.hops.calls++
	if s.trustsAnyPeer || s.log.trusted.hasPeer(s.proxies, peer) {
		// The usual case is a client followed by proxies that have been seen before.
		if first, rest, more := bytes.Cut(hops, []byte(",")); isIPv4(first) && (!more || s.log.trusted.hasAll(s.proxies, rest)) {
			return append(to, first...), from
		}
		if client := forwardedClient(s.proxies, hopsOf(hops)); client.IsValid() {
			s.log.hops.check(client, hops)
			return appendAddress(to, client), from
		}
	}
	if isAbsent(peer) {
		return to, nil
	}
	s.log.hops.check(parseAddress(peer), hops)
	return appendCaller(to, peer, s.proxies), &s.address
}

// forwardedFor joins the header's lines, which JSON has as an array.
func (s *source) forwardedFor() (hops []byte) {
	if _, isJSON := s.format.(*jsonLines); !isJSON || s.forwarded.name == "" {
		return s.forwarded.value(s.in.fields)
	}
	for i := range s.in.fields {
		if f := &s.in.fields[i]; s.forwarded.names(f) && hops == nil {
			hops = slices.Clip(f.value)
		} else if s.forwarded.names(f) {
			hops = append(append(hops, ','), f.value...)
		}
	}
	return hops
}
