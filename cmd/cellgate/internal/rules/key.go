package rules

import (
	"slices"

	"github.com/cellserver/cellserver/internal/rule/caller"
)

// Stored keys outlive the process, and instances of different versions share them, so this format
// must not change:
//
//	gate:{shop:user=bob}:w/1h               a window of an hour
//	gate:{shop:plan=pro,user=bob}:100/15m   GCRA, 100 in 15 minutes
//	gate:{shop:checkout}:w/1m               an entry whose value repeats its key
//	gate:{shop:user=bob}:s/1m               a sliding counter of a minute
//	gate:{shop:user=bob}:l/1m               a log of a minute
//	gate:{shop:user=bob}:w/month            a calendar month in UTC
//	gate:{shop:user=bob}:w/month:15         one that begins on the 15th
//	gate:{shop:user=bob}:w/day@Asia/Tokyo   a calendar day in a zone
//	gate:shadow:{shop:user=bob}:w/1h        a window in shadow mode
//
// Each algorithm, period and zone has its own ending, so a rule that changes one of them never meets
// the state that it has left.
//
// The braces keep a descriptor's limits in one hash slot. Separators, "%" and bytes that are not
// printable ASCII are percent-encoded, so different descriptors never share a key. A long text is
// stored as its beginning, "%h" and a hash of the whole.

const (
	maxPlainBytes = 128 // of a text before encoding
	keptBytes     = 40  // of a longer one
)

// AppendKey appends the stored key of one limit of a descriptor, whose entries are from [Set.Stored]. rule
// is the one that the descriptor has met, or nil if the limit is an override.
func AppendKey(b []byte, domain string, entries []Entry, rule *Rule, lim *Limit) []byte {
	b = appendText(append(b, '{'), domain, ':')
	separator := byte(':')
	for i, e := range entries {
		if rule != nil {
			if rule.countBy != nil && !slices.Contains(rule.countBy, rule.levels[i].key) {
				continue
			}
			if n := rule.levels[i]; n.shared {
				e = Entry{n.key, n.value}
			}
		}
		b = appendText(append(b, separator), e.Key, '=')
		if separator = ','; e.Value != e.Key {
			b = appendText(append(b, '='), e.Value, ',')
		}
	}
	return append(append(b, '}'), lim.suffix...)
}

// CountsByAddress reports whether the client's address chooses the counter, for a descriptor that meets the rule.
func (r *Rule) CountsByAddress(origins []Origin) bool {
	for i, origin := range origins {
		level := r.levels[i]
		isInKey := !level.shared && (r.countBy == nil || slices.Contains(r.countBy, level.key))
		if isInKey && (origin == Address || origin == Missing) {
			return true
		}
	}
	return false
}

// appendText encodes a text that ends at a comma or at the byte end.
func appendText(b []byte, text string, end byte) []byte {
	if len(text) > maxPlainBytes {
		b = append(appendText(b, text[:keptBytes], end), "%h"...)
		return append(b, caller.CredentialHash(text)...)
	}
	const hex = "0123456789ABCDEF"
	for i := range len(text) {
		switch c := text[i]; {
		case c <= ' ' || c > '~' || c == end || c == ',' || c == '%' || c == '{' || c == '}':
			b = append(b, '%', hex[c>>4], hex[c&15])
		default:
			b = append(b, c)
		}
	}
	return b
}
