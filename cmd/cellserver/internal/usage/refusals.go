package usage

import (
	"errors"
	"math"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/internal/describe"
	"github.com/cellserver/cellserver/internal/topk"
)

// maxSimilarKeys is how many other keys a report suggests.
const maxSimilarKeys = 10

// readRefusals reads the whole ranking of the name's master, which has a few hundred keys for each shard.
func (l *lookup) readRefusals() (err error) {
	if info, _ := l.session.Info(l.address); info.MasksNames() {
		return errors.New("top-keys-privacy masks the names in the ranking")
	} else if len(l.name) > topk.MaxKeyBytes {
		return errors.New("this name is too long for the ranking")
	}
	l.refused, err = describe.Refusals(func(words ...string) (any, error) { return l.session.Do(l.address, words...) }, math.MaxInt32, false)
	return err
}

// refusalsOf returns the caller's recent refusals in the policies that are shown.
func (l *lookup) refusalsOf(c *caller) (own []describe.RankedKey) {
	for _, k := range l.refused {
		if k.Customer != describe.Name(l.name) || k.Reason == "shadow" {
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
