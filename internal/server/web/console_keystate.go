package web

import (
	"strconv"
	"strings"
	"time"

	"github.com/cellserver/cellserver/internal/acl"
	"github.com/cellserver/cellserver/internal/policy/describe"
	"github.com/cellserver/cellserver/internal/policy/verdict"
)

// This file finds out what a key holds without knowing its limit. It tries CL.INSPECT with each
// algorithm, and keeps only the figures that no limit affects. So a support desk needs no right to
// read values, which may be an application's secrets. No command here changes a key or delays its
// eviction.

// maxIntegerBytes is the length of the longest int64 in decimal.
const maxIntegerBytes = 20

// A keyState describes a name in one database.
type keyState struct {
	DB   int           `json:"db"`
	Kind describe.Kind `json:"kind"`
	// EndsInMillis is when the key is gone at the latest, unless it is used again. It is -1 for
	// never, and 0 if it is not known.
	EndsInMillis int64    `json:"ends_in_ms,omitempty"`
	Held         int64    `json:"held,omitempty"`     // permits
	Number       string   `json:"number,omitempty"`   // the value of a string, only if it is an integer
	Refusals     int64    `json:"refusals,omitempty"` // its score in the ranking
	Needs        []string `json:"needs,omitempty"`    // permissions with which more would be known

	RefusedBy     *verdict.KeyLimit `json:"refused_by,omitempty"`  // the limit of the last refused call
	MaxWaitMillis int64             `json:"max_wait_ms,omitempty"` // of that call, if it was CL.SCHEDULE
}

// readKey describes a key of the session's database.
func (p *Port) readKey(s *consoleSession, key string) (state keyState, err error) {
	kind, standing, err := describe.FindKind(func(limit ...string) (object, error) {
		reply, err := p.doAtOwner(s, append([]string{"CL.INSPECT", key}, limit...))
		return toObject(reply), err
	})
	state.Kind = kind
	if err != nil || kind == describe.KindNone {
		return state, err
	}
	if kind == describe.KindPermits {
		state.Held = intOf(standing, "owed") // under a limit of 0
	}
	if kind == describe.KindTimestamp || kind == describe.KindPermits {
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
	if kind == describe.KindString {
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
		return keyState{Kind: describe.KindNone}, nil
	}
	state.EndsInMillis, _ = ttl.(int64)
	return state, err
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
