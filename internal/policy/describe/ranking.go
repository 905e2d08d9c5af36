package describe

import (
	"errors"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/cellserver/cellserver/internal/engine/topk"
	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/policy/policykey"
)

// HashedID matches what stands for an identity that is too long to be stored. No command takes it.
var HashedID = regexp.MustCompile(`^cl:\{\w{3}\}\([0-9a-f]{48}\)$`)

// A RankedKey is a key of CL.TOP's reply.
type RankedKey struct {
	Name string `json:"name"` // as Name writes it
	// Inexact is "cut" or "masked" if Name is not the key's whole name, and so may be another key's.
	Inexact string `json:"inexact,omitempty"`
	Score   *int64 `json:"score,omitempty"`
	// Customer, as Name writes it, is set for a key of a policy that has the whole identity.
	Customer string `json:"customer,omitempty"`
	Hashed   string `json:"hashed,omitempty"` // in place of Customer: the key prefix of a long identity
	Limit    string `json:"limit,omitempty"`  // the policy and the limit, as far as they are known
	Reason   string `json:"reason,omitempty"` // as in policy.Rank
	Rule     string `json:"rule,omitempty"`   // that has last refused the key, if the server knows it
	DB       int    `json:"db,omitempty"`     // in an answer that covers all databases

	MaxWaitMillis int64 `json:"max_wait_ms,omitempty"` // of the last refused call, if that was CL.SCHEDULE
}

// Ranking describes the keys in a reply of CL.TOP. masked says that top-keys-privacy applied.
func Ranking(reply []any, masked bool) (keys []RankedKey) {
	for _, element := range reply {
		switch element := element.(type) {
		case string:
			if masked {
				keys = append(keys, RankedKey{Name: Name(element), Inexact: "masked"})
			} else {
				keys = append(keys, Key(element))
			}
		case int64:
			keys[len(keys)-1].Score = &element
		}
	}
	return keys
}

// Key describes a key, and cuts it as the ranking does.
func Key(name string) RankedKey {
	if len(name) > topk.MaxKeyBytes { // notify.CutMark proves nothing: a name may end so
		return keyOf(name[:topk.MaxKeyBytes], "cut")
	}
	return keyOf(name, "")
}

func keyOf(name, inexact string) RankedKey {
	key := RankedKey{Name: Name(name), Inexact: inexact}
	key.describe([]byte(name))
	return key
}

// describe says whose key it is, if it is a policy's. Of a key that is cut it can tell only that.
func (k *RankedKey) describe(key []byte) {
	prefix := policykey.Prefix(key)
	if len(prefix) == 0 || len(prefix) == len(key) { // the end of the identity may be cut off
		return
	}
	if k.Inexact == "" {
		rank, ok := policy.Ranked(append(policy.AppendPrefix(nil, []byte("any")), key[len(prefix):]...))
		if !ok {
			return
		}
		if k.Reason = rank.Reason; rank.Policy != "" {
			k.Limit = Name(strings.TrimSpace(rank.Policy + " " + rank.Limit))
		}
	}
	if id, ok := policy.IdentityOf(prefix); ok {
		k.Customer = Name(string(id))
	} else if HashedID.Match(prefix) {
		k.Hashed = string(prefix)
	}
}

// Refusals reads up to count keys of a server's ranking of refusals, with their scores and rules. do
// sends a command to that server.
func Refusals(do func(words ...string) (any, error), count int, masked bool) ([]RankedKey, error) {
	const perKey = 4
	reply, err := do("CL.TOP", strconv.Itoa(count), "DENIED", "WITHSCORES", "WITHLIMITS", "WITHWAITS")
	if err != nil {
		return nil, err
	}
	list, _ := reply.([]any)
	var keys []RankedKey
	for entry := range slices.Chunk(list, perKey) {
		if _, hasName := entry[0].(string); !hasName || len(entry) < perKey {
			return nil, errRanking
		}
		key := Ranking(entry[:2], masked)[0]
		if key.Score == nil {
			return nil, errRanking
		}
		key.Rule, _ = entry[2].(string)
		key.MaxWaitMillis, _ = entry[3].(int64)
		keys = append(keys, key)
	}
	return keys, nil
}

var errRanking = errors.New("the reply to CL.TOP is no ranking")
