package usage

import (
	"errors"
	"math"
	"regexp"
	"strings"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/remote"
	"github.com/cellserver/cellserver/internal/engine/topk"
	"github.com/cellserver/cellserver/internal/policy/describe"
	"github.com/cellserver/cellserver/internal/policy/verdict"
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
	var v *verdict.Verdict
	switch {
	case r.Caller != nil && r.Caller.NextCall != verdict.Refused:
		v = &r.Caller.Verdict
	case r.Caller == nil && !r.Key.isKnown():
		v = &r.Key.Verdict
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
		if !isOwn && v.NextCall != verdict.Passes || other.judgeKey(k, nil) != nil || k.NextCall != verdict.Refused {
			continue
		}
		if isOwn {
			*v = verdict.Verdict{NextCall: verdict.Refused, Title: "The next call is refused by the key " + ranked.Name, Reasons: k.Reasons}
			return
		}
		*v = verdict.Verdict{NextCall: verdict.Unknown, Title: "The next call is refused if it uses the key " + ranked.Name, Reasons: k.Reasons}
	}
	if hasKeys := r.Key != nil || len(r.Similar) > 0; v.NextCall == verdict.Passes && hasKeys {
		r.Caller.Assumptions = append(r.Caller.Assumptions, "This assumes that no limit outside the policies refuses the call.")
	}
}
