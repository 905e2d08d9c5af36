package web

import (
	"slices"
	"strings"

	"github.com/cellserver/cellserver/internal/acl"
	"github.com/cellserver/cellserver/internal/engine/topk"
	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/policy/describe"
	"github.com/cellserver/cellserver/internal/policy/policykey"
	"github.com/cellserver/cellserver/internal/policy/verdict"
)

// This file answers the search for a key. It looks up the exact name and reads the ranking of
// refusals, so its work does not grow with the number of keys.

// maxSimilarKeys is how many other keys a search suggests.
const maxSimilarKeys = 10

type keyRequest struct {
	sessionOptions
	Name string // as describe.Name writes it
}

// A keyAnswer has all names as describe.Name writes them.
type keyAnswer struct {
	Name    string     `json:"name"`
	Trimmed string     `json:"trimmed,omitempty"` // the name without the spaces around it, if it has any
	Found   []keyState `json:"found,omitempty"`   // where the key exists or was refused lately
	Skipped []int      `json:"skipped,omitempty"` // databases that the user may not select
	// Similar has keys that contain the name and were refused lately. It leads from alice to the
	// key that an application or a library has built from that.
	Similar  []describe.RankedKey `json:"similar,omitempty"`
	Unranked string               `json:"unranked,omitempty"`  // why the ranking cannot tell of refusals
	NoDelete string               `json:"no_delete,omitempty"` // why the user may not delete the key
	// OfPolicies marks a key in which policies keep a customer's state. Deleting it would change
	// the customer without a line in the server log.
	OfPolicies bool   `json:"of_policies,omitempty"`
	Customer   string `json:"customer,omitempty"` // whose key that is, unless the name is hashed
}

func (p *Port) findKey(s *consoleSession, r keyRequest) (answer keyAnswer, err error) {
	key, err := describe.ParseName(r.Name)
	if err != nil {
		return answer, err
	}
	answer = p.describeName(s, key)
	answer.Skipped, err = p.inEachDatabase(s, r.DB, func(db int) error {
		state, err := p.readKey(s, key)
		if err != nil {
			return err
		}
		state.DB = db
		for _, ranked := range p.refusedKeys(s, key, &answer) {
			ranked.DB = db
			if ranked.Name == answer.Name {
				state.Refusals, state.MaxWaitMillis = *ranked.Score, ranked.MaxWaitMillis
				if arguments, text, err := describe.InspectRankedRule(ranked.Rule); err == nil {
					state.RefusedBy = &verdict.KeyLimit{Arguments: arguments, Text: text}
				}
			} else if strings.Contains(strings.ToLower(ranked.Name), strings.ToLower(answer.Name)) &&
				ranked.Customer == "" && ranked.Hashed == "" {
				answer.Similar = append(answer.Similar, ranked)
			}
		}
		if state.Kind != describe.KindNone || state.Refusals > 0 {
			answer.Found = append(answer.Found, state)
		}
		return nil
	})
	answer.Similar = highest(answer.Similar, maxSimilarKeys)
	// Without a policy file such a key is an application's own, unless it may hold assignments.
	hasString := slices.ContainsFunc(answer.Found, func(state keyState) bool { return state.Kind == describe.KindString })
	if prefix := policykey.Prefix([]byte(key)); prefix != nil && (p.Config().PolicyFile != "" || hasString) {
		answer.OfPolicies = true
		if id, ok := policy.IdentityOf(prefix); ok {
			answer.Customer = describe.Name(string(id))
		}
	}
	return answer, err
}

// describeName returns the part of an answer that needs no command.
func (p *Port) describeName(s *consoleSession, key string) keyAnswer {
	answer := keyAnswer{Name: describe.Name(key)}
	if trimmed := strings.TrimSpace(key); trimmed != key && trimmed != "" {
		answer.Trimmed = describe.Name(trimmed)
	}
	switch denial := p.denial(s, []string{"DEL", key}, acl.Key{Name: []byte(key), Access: acl.Write}); {
	case denial == nil:
	case denial.Reason == acl.DeniedKey:
		answer.NoDelete = "this user may not delete a key of this name"
	default:
		answer.NoDelete = "that needs the permission +del"
	}
	if len(key) > topk.MaxKeyBytes {
		answer.Unranked = "this name is too long for the ranking"
	}
	return answer
}

// refusedKeys returns the whole names in the ranking of refusals of a key's master. A key can be
// shown without them, so a failure only sets answer.Unranked.
func (p *Port) refusedKeys(s *consoleSession, key string, answer *keyAnswer) []describe.RankedKey {
	if answer.Unranked != "" {
		return nil
	}
	keys, whyNot := p.refusalsAt(s, key)
	answer.Unranked = whyNot
	return slices.DeleteFunc(keys, func(k describe.RankedKey) bool { return k.Inexact != "" })
}
