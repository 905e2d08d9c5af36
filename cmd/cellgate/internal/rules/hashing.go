package rules

import (
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/cellserver/cellserver/internal/rule/caller"
)

// A hashing says which values of a descriptor key are hashed. If the files give a key several, the last
// in this list applies.
type hashing uint8

const (
	// byName is for a key that no entry of a check section has. Envoy does not say which header a value
	// came from, so the key stands for the header's name.
	byName hashing = iota

	// noCredentials is for a key whose entries all have other values than credentials.
	noCredentials

	// credentialsOnly is for a key that an entry gives a credential header. Its other entries keep their
	// values. Those from Envoy and /json are hashed, so that a credential has one counter on every way.
	credentialsOnly

	// standard is for a key that has the name or the values of one of standardCredentials. All its values
	// are hashed, in every domain.
	standard

	// turnedOff is for a key to which a rule of the domain gives hash: false.
	turnedOff

	// turnedOn is for a key that has hash: true anywhere. All its values are hashed, in every domain.
	turnedOn
)

// standardCredentials reach further than other credential headers. Stored keys depend on that.
var standardCredentials = []string{"Authorization", "Proxy-Authorization", "Cookie", "X-Api-Key"}

func isStandardCredential(name string) bool {
	return slices.ContainsFunc(standardCredentials, func(header string) bool {
		return len(header) == len(name) && strings.EqualFold(header, name)
	})
}

// isCredentialKey judges a descriptor's key as a header's name, except for two usual terms: Envoy gives
// fixed values the key generic_key, and a key such as llm_tokens says what a budget counts.
func isCredentialKey(key string) bool {
	return key != "generic_key" && caller.IsCredentialName(strings.ReplaceAll(strings.ToLower(key), "tokens", " "))
}

// hashings has the hashing of each key of a file or a domain.
type hashings map[string]hashing

func (h hashings) add(key string, how hashing) { h[key] = max(h[key], how) }

// hashedKeys says what a domain hashes.
type hashedKeys struct {
	own        hashings
	everywhere hashings // all domains of a Set share these
}

func (h hashedKeys) addFile(f *File) {
	for key, how := range f.hashings {
		h.own.add(key, how)
		if how == standard || how == turnedOn {
			h.everywhere.add(key, how)
		}
	}
}

// hashes reports whether the value of an entry is stored and shown as its hash.
func (h hashedKeys) hashes(e Entry, origin Origin) bool {
	switch max(h.own[e.Key], h.everywhere[e.Key]) {
	case byName:
		// A value that repeats its key is a label, as Envoy Gateway sends for a route.
		return isStandardCredential(e.Key) || e.Value != e.Key && isCredentialKey(e.Key)
	case credentialsOnly:
		return origin == Sent
	case standard, turnedOn:
		return true
	}
	return false
}

// hash reads the value of a key hash, which may be nil, as byName, turnedOff or turnedOn.
func (r *reader) hash(n *yaml.Node) hashing {
	if n == nil {
		return byName
	}
	var isOn bool
	if r.store(n, "hash", &isOn); isOn {
		return turnedOn
	}
	return turnedOff
}

// hashingOf returns what an entry of a check section means for its key, given its own key hash.
func (s *entrySource) hashingOf(stated hashing) hashing {
	switch {
	case stated == turnedOn:
		return turnedOn
	case stated == turnedOff: // it speaks only for this entry, since another may give the key a credential
		return noCredentials
	case isStandardCredential(s.header) || isStandardCredential(s.key):
		return standard
	case caller.IsCredentialName(s.header):
		return credentialsOnly
	}
	return noCredentials
}
