package policy

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/policy/policykey"
	"github.com/cellserver/cellserver/internal/rule/calendar"
	"github.com/cellserver/cellserver/internal/rule/notation"
	"github.com/cellserver/cellserver/internal/slot"
)

// maxPlainBytes is the length of the longest identity that can be read from its keys.
const maxPlainBytes = 256

func isPlain(id []byte) bool {
	return len(id) > 0 && len(id) <= maxPlainBytes && bytes.IndexByte(id, '}') < 0
}

// slotTags has, for each slot, the first word of three letters or digits that lies in it.
var slotTags = sync.OnceValue(func() *[slot.Count][3]byte {
	const digits = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
	const base = len(digits)
	tags := new([slot.Count][3]byte)
	for n := base*base*base - 1; n >= 0; n-- {
		tag := [3]byte{digits[n/base/base], digits[n/base%base], digits[n%base]}
		tags[slot.Of(tag[:])] = tag
	}
	return tags
})

// Tag returns the hash tag of an identity's keys, which has the identity's slot.
func Tag(id []byte) []byte {
	if isPlain(id) {
		return id
	}
	return slotTags()[slot.Of(id)][:]
}

// AppendPrefix appends what all keys of an identity begin with, which is the key of its assignments.
func AppendPrefix(b, id []byte) []byte {
	b = append(b, policykey.Start...)
	if isPlain(id) {
		return append(append(b, id...), '}')
	}
	b = append(append(b, Tag(id)...), '}')
	if len(id) <= maxPlainBytes {
		return append(hex.AppendEncode(append(b, '['), id), ']')
	}
	sum := sha256.Sum256(id)
	return append(hex.AppendEncode(append(b, '('), sum[:24]), ')')
}

// IdentityOf reverses AppendPrefix. It fails for a long identity, and for what is no prefix. id may
// point into prefix.
func IdentityOf(prefix []byte) (id []byte, ok bool) {
	if prefix == nil {
		return nil, false
	}
	id, encoded, _ := bytes.Cut(prefix[len(policykey.Start):], []byte("}"))
	if len(encoded) == 0 {
		return id, isPlain(id)
	}
	id, _ = hex.AppendDecode([]byte{}, encoded[1:len(encoded)-1]) // a fault shows below
	return id, bytes.Equal(AppendPrefix(nil, id), prefix)
}

// The ranking of refusals has these names beside the keys of counters and bans. They are not stored.
const (
	BlockedSuffix = ":blocked" // follows a prefix
	ShadowSuffix  = ":shadow"  // follows a prefix and :policy:limit
)

// A Rank tells what a name in the ranking of refusals stands for.
type Rank struct {
	ID            []byte
	Policy, Limit string // as far as they apply
	Reason        string // limit, block, ban or shadow
}

// Ranked takes apart a name in the ranking. It fails for any other key, and for a long identity.
func Ranked(key []byte) (r Rank, ok bool) {
	prefix := policykey.Prefix(key)
	if r.ID, ok = IdentityOf(prefix); !ok {
		return Rank{}, false
	}
	policy, limit, shape, isStored := policykey.Split(key[len(prefix):])
	switch {
	case string(key[len(prefix):]) == BlockedSuffix:
		return Rank{ID: r.ID, Reason: "block"}, true
	case isStored && shape == nil:
		r.Reason = "ban"
	case isStored:
		r.Reason = "limit"
	case string(shape) == ShadowSuffix[1:]:
		r.Reason = "shadow"
	default:
		return Rank{}, false
	}
	r.Policy, r.Limit = string(policy), string(limit)
	return r, true
}

// PlacesShape is the shape of the key that has the places of a limit on requests in flight.
const PlacesShape = "c/places"

// ResetSuffix follows a prefix and :policy in the key with the time of a reset. It has the form of a
// counter's, so that whatever finds an identity's counters finds this key too.
const ResetSuffix = "::r/time"

// IsKey reports whether a key is one that policies or tickets may store. It is quick for most others.
func IsKey(key []byte) bool {
	return len(key) > len(policykey.Start) && string(key[:len(policykey.Start)]) == policykey.Start && isKey(key)
}

func isKey(key []byte) bool {
	prefix := policykey.Prefix(key)
	if prefix == nil {
		return slot.IsTicket(key)
	}
	_, _, _, isCounter := policykey.Split(key[len(prefix):])
	return isCounter || len(prefix) == len(key)
}

var kindLetters = [...]string{gcra.Fixed: "w", gcra.Sliding: "s", gcra.Log: "l"}

// shapeOf returns the part of a counter's key that depends on its rule: what gives the state its meaning.
func shapeOf(r notation.Rule) string {
	if r.Concurrent {
		return PlacesShape
	}
	if r.Window {
		return kindLetters[r.Kind] + "/" + r.PeriodString()
	}
	return strconv.FormatInt(r.Count, 10) + "/" + r.PeriodString()
}

// SameCounter reports whether two limits share their usage: they have one key, or keys that differ only
// in the name of one time zone.
func SameCounter(a, b *Limit) bool {
	return a.Policy == b.Policy && a.Name == b.Name && sameShape(a.Rule, b.Rule)
}

// countAlike reports whether two limits without a billing day share their usage under any.
func countAlike(a, b *Limit) bool {
	return a == b || a.Rule.NamesDay == b.Rule.NamesDay && SameCounter(a, b)
}

func sameShape(a, b notation.Rule) bool {
	if a.Calendar != nil || b.Calendar != nil {
		return calendar.Same(a.Calendar, b.Calendar)
	}
	return shapeOf(a) == shapeOf(b)
}

// IsWindowShape reports whether a counter of that shape is a fixed window, of the calendar or not.
func IsWindowShape(shape []byte) bool {
	return len(shape) > 1 && string(shape[:1]) == kindLetters[gcra.Fixed] && shape[1] == '/'
}

// LimitOfShape returns a limit by which the usage in a counter of that shape can be read.
func LimitOfShape(shape string) (limit gcra.Limit, ok bool) {
	first, period, _ := strings.Cut(shape, "/")
	if kind := slices.Index(kindLetters[:], first); kind >= 0 {
		shape = "0/" + period + " " + gcra.WindowKind(kind).String()
	}
	rule, err := notation.ParseInForce(shape)
	limit = rule.Limit()
	limit.SolePeriod = true
	return limit, err == nil
}
