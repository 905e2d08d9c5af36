package web

import (
	"strconv"
	"strings"
	"time"

	"github.com/cellserver/cellserver/acl"
)

// This file finds out what a key holds without knowing its limit. It tries CL.INSPECT with each
// algorithm, and keeps only the figures that no limit affects. So a support desk needs no right to
// read values, which may be an application's secrets. No command here changes a key or delays its
// eviction.

// A keyKind is what a key holds.
type keyKind string

const (
	kindNone      keyKind = "none"
	kindTimestamp keyKind = "timestamp" // a bucket and a fixed window cannot be told apart
	kindSliding   keyKind = "sliding"
	kindLog       keyKind = "log"
	kindPermits   keyKind = "permits"
	kindString    keyKind = "string"
)

// maxIntegerBytes is the length of the longest int64 in decimal.
const maxIntegerBytes = 20

// A keyState describes a name in one database.
type keyState struct {
	DB   int     `json:"db"`
	Kind keyKind `json:"kind"`
	// EndsInMillis is when the key is gone at the latest, unless it is used again. It is -1 for
	// never, and 0 if it is not known.
	EndsInMillis int64    `json:"ends_in_ms,omitempty"`
	Held         int64    `json:"held,omitempty"`     // permits
	Number       string   `json:"number,omitempty"`   // the value of a string, only if it is an integer
	Refusals     int64    `json:"refusals,omitempty"` // its score in the ranking
	Needs        []string `json:"needs,omitempty"`    // permissions with which more would be known
}

// readKey describes a key of the session's database.
func (p *Port) readKey(s *consoleSession, key string) (state keyState, err error) {
	kind, standing, err := findKind(func(limit ...string) (any, error) {
		return p.doAtOwner(s, append([]string{"CL.INSPECT", key}, limit...))
	})
	state.Kind = kind
	if err != nil || kind == kindNone {
		return state, err
	}
	if kind == kindPermits {
		state.Held = intOf(standing, "owed") // under a limit of 0
	}
	if kind == kindTimestamp || kind == kindPermits {
		wait, _ := time.ParseDuration(textOf(standing, "full_in")) // 0 if there is none
		state.EndsInMillis = max(1, wait.Milliseconds())
		return state, nil
	}

	readIfAllowed := func(words ...string) (any, error) {
		if p.denial(s, words, acl.Key{Name: []byte(key), Access: acl.Read}) != nil {
			state.Needs = append(state.Needs, "+"+strings.ToLower(words[0]))
			return nil, nil
		}
		return p.doAtOwner(s, words)
	}
	if kind == kindString {
		start, err := readIfAllowed("GETRANGE", key, "0", strconv.Itoa(maxIntegerBytes))
		if err != nil {
			return state, err
		}
		text, _ := start.(string)
		if n, err := strconv.ParseInt(text, 10, 64); err == nil && strconv.FormatInt(n, 10) == text {
			state.Number = text
		}
	}
	ttl, err := readIfAllowed("PTTL", key)
	if ttl == int64(-2) { // it has just expired
		return keyState{Kind: kindNone}, nil
	}
	state.EndsInMillis, _ = ttl.(int64)
	return state, err
}

// findKind returns the kind of a key, and the reply of inspect for that kind. A missing key and a
// timestamp cause no error reply.
func findKind(inspect func(limit ...string) (any, error)) (keyKind, object, error) {
	for _, probe := range []struct {
		kind  keyKind
		limit string
	}{
		{kindTimestamp, "0 1 1"},
		{kindPermits, "PERMITS 0"},
		{kindTimestamp, "0 1 1"}, // a busy bucket may have come back since the first try
		{kindLog, "LOG 1 1000000000"},
		{kindSliding, "SLIDING 1 1"},
	} {
		reply, err := inspect(strings.Fields(probe.limit)...)
		switch standing := toObject(reply); {
		case err != nil && strings.HasPrefix(err.Error(), "WRONGTYPE"):
		case err != nil:
			return kindNone, nil, err
		case standing["full_in"] != nil, probe.kind == kindSliding: // which counts nothing under another period
			return probe.kind, standing, nil
		case probe.kind != kindTimestamp: // a string with a time in the past reads as a full bucket too
			return kindNone, nil, nil
		}
	}
	return kindString, nil, nil
}

// doAtOwner runs a command at the master of its first argument.
func (p *Port) doAtOwner(s *consoleSession, words []string) (any, error) {
	owner := ownerOf(p.View(), words[1])
	only := p.doAt(s, owner, words)[0]
	if only.err != nil {
		return p.follow(s, words, explainAt(owner, only.err))
	}
	return only.reply, nil
}
