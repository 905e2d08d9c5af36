package policy

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/policy/policykey"
	"github.com/cellserver/cellserver/internal/slot"
)

// Stored keys outlive a release, so these values must never change.
func TestKeyNames(t *testing.T) {
	for id, want := range map[string]string{
		"acme":                   "cl:{acme}",
		"a{b:\x00":               "cl:{a{b:\x00}",
		"":                       "cl:{06S}[]",
		"{t}u":                   "cl:{2Rm}[7b747d75]",
		strings.Repeat("x", 257): "cl:{7AA}(15eb95a462ee20bd91a415ae2d4aed341288186ddaa2b379)",
	} {
		if got := string(AppendPrefix(nil, []byte(id))); got != want {
			t.Errorf("%.10q has the prefix %q, want %q", id, got, want)
		}
	}
	var suffixes []string
	p := mustParse(t, "p a 100/60s burst 5\np b 9/24h window\np c 9/month:15@Asia/Tokyo\np d 9/1m sliding\np e 9/90s log ban 1h").Policies[0]
	for _, l := range p.Limits {
		suffixes = append(suffixes, l.KeySuffix)
	}
	if got := fmt.Sprint(suffixes, p.BanSuffix); got != "[:p:a:100/1m :p:b:w/1d :p:c:w/month:15@Asia/Tokyo :p:d:s/1m :p:e:l/90s]:p:ban" {
		t.Error(got)
	}
	all := sha256.New()
	for number, tag := range slotTags() {
		if all.Write(tag[:]); slot.Of(tag[:]) != number {
			t.Fatalf("slot %d has the tag %q", number, tag)
		}
	}
	if got := fmt.Sprintf("%.8x", all.Sum(nil)); got != "22a382faa224f82f" {
		t.Errorf("the tags of the slots have changed: %s", got)
	}
}

// An identity's keys have its slot, and tell it apart from any other.
func FuzzKeys(f *testing.F) {
	awkward := []string{"", "a", "}", "{}", "{a}", "a}:p:l:1/1m", "a}[61]", "{a}b", "a{", "a:p", strings.Repeat("y", 256), strings.Repeat("y", 257)}
	for _, a := range awkward {
		for _, b := range awkward {
			f.Add([]byte(a), []byte(b))
		}
	}
	f.Fuzz(func(t *testing.T, id, other []byte) {
		prefix := AppendPrefix(nil, id)
		key := append(bytes.Clone(prefix), ":p:l:w/month:15"...)
		if slot.Of(key) != slot.Of(id) || slot.Of(prefix) != slot.Of(id) || !bytes.Equal(slot.Tag(key), slot.Tag(Tag(id))) {
			t.Fatalf("%q is not with %q", key, id)
		}
		if !bytes.Equal(policykey.Prefix(key), prefix) || !bytes.Equal(policykey.Prefix(prefix), prefix) {
			t.Fatalf("the prefix of %q is not %q", key, policykey.Prefix(key))
		}
		if bytes.Equal(AppendPrefix(nil, other), prefix) != bytes.Equal(id, other) {
			t.Fatalf("%q and %q share keys", id, other)
		}
		for suffix, want := range map[string]string{
			":p:l:w/month:15": "limit p l", ":p:ban": "ban p ", BlockedSuffix: "block  ", ":p:l" + ShadowSuffix: "shadow p l", ":p:ban:1/1s": "limit p ban",
		} {
			r, ok := Ranked(append(bytes.Clone(prefix), suffix...))
			if ok != (len(id) <= maxPlainBytes) || ok && (!bytes.Equal(r.ID, id) || r.Reason+" "+r.Policy+" "+r.Limit != want) {
				t.Fatalf("%q%s stands for %q, %v", prefix, suffix, r, ok)
			}
		}
		foreign := append([]byte(policykey.Start), other...)
		if r, ok := Ranked(foreign); ok && !bytes.HasPrefix(foreign, AppendPrefix(nil, r.ID)) {
			t.Fatalf("%q is taken for a key of %q", foreign, r.ID)
		}
	})
}
