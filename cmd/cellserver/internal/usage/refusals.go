package usage

import (
	"errors"
	"math"
	"regexp"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/remote"
	"github.com/cellserver/cellserver/internal/describe"
	policyfile "github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/topk"
)

// maxSimilarKeys is how many other keys a report suggests.
const maxSimilarKeys = 10

// readRefusals reads the whole ranking of the name's master, which has a few hundred keys for each shard.
func (l *lookup) readRefusals() (err error) {
	info, err := l.session.Info(l.address)
	if remote.Code(err) == remote.TooOld { // after any other error, the ranking is of use without INFO
		return err
	}
	l.callsNamePlans = info["calls_name_plans"] == "1"
	if info.MasksNames() {
		return errors.New("top-keys-privacy masks the names in the ranking")
	} else if len(l.name) > topk.MaxKeyBytes {
		return errors.New("this name is too long for the ranking")
	}
	l.refused, err = describe.Refusals(func(words ...string) (any, error) { return l.session.Do(l.address, words...) }, math.MaxInt32, false)
	return err
}

// refusalsOf returns the caller's recent refusals in the policies that are shown.
func (l *lookup) refusalsOf(c *caller) (own []describe.RankedKey) {
	prefix := string(policyfile.AppendPrefix(nil, []byte(l.name)))
	for _, k := range l.refused {
		if k.Customer != describe.Name(l.name) && k.Hashed != prefix || k.Reason == "shadow" {
			continue
		}
		name, _, _ := strings.Cut(k.Limit, " ")
		if name == "" || slices.ContainsFunc(c.Policies, func(p policy) bool { return p.Name == name }) {
			own = append(own, k)
		}
	}
	return own
}

// similarKeys leads from alice to the key that an application or a library has built from that.
func (l *lookup) similarKeys() (names []string) {
	name := describe.Name(l.name)
	for _, k := range l.refused {
		isOtherKey := k.Customer+k.Hashed+k.Inexact == "" && k.Name != name
		if isOtherKey && len(names) < maxSimilarKeys && strings.Contains(strings.ToLower(k.Name), strings.ToLower(name)) {
			names = append(names, k.Name)
		}
	}
	return names
}

// allowForKeys corrects a verdict that would pass by the recently refused keys that are built from the
// name. One that has the name as its hash tag, as the libraries' keys do, is taken to be the caller's.
func (l *lookup) allowForKeys(r *report) {
	var v *verdict
	switch {
	case r.Caller != nil && r.Caller.NextCall != refused:
		v = &r.Caller.verdict
	case r.Caller == nil && !r.Key.isKnown():
		v = &r.Key.verdict
	default:
		return
	}
	asWord := regexp.MustCompile(`(^|[^\pL\pN])` + regexp.QuoteMeta(strings.Trim(r.Name, `"`)) + `($|[^\pL\pN])`)
	for _, ranked := range l.refused {
		if ranked.Customer+ranked.Hashed+ranked.Inexact != "" || ranked.Name == r.Name || !asWord.MatchString(ranked.Name) {
			continue
		}
		other, k := *l, &key{}
		other.name, _ = describe.ParseName(ranked.Name) // describe has written it
		isOwn := strings.Contains(other.name, "{"+l.name+"}")
		if !isOwn && v.NextCall != passes || other.judgeKey(k, nil) != nil || k.NextCall != refused {
			continue
		}
		if isOwn {
			*v = verdict{refused, "The next call is refused by the key " + ranked.Name, k.Reasons}
			return
		}
		*v = verdict{unknown, "The next call is refused if it uses the key " + ranked.Name, k.Reasons}
	}
	if hasKeys := r.Key != nil || len(r.Similar) > 0; v.NextCall == passes && hasKeys {
		r.Caller.Assumptions = append(r.Caller.Assumptions, "This assumes that no limit outside the policies refuses the call.")
	}
}
