package middleware

import (
	"crypto/sha256"
	"encoding/hex"
	"strconv"
	"strings"

	"github.com/cellserver/cellserver/internal/rule/caller"
)

// FieldKey returns the key of a caller that is identified by a header or metadata field. The name
// must be in lower case. Names cannot hold "=" or "@", so the two forms never collide:
//
//	x-api-key=2bd806c97f0e00af1a1fc3328fa763a9    the first half of the value's SHA-256
//	x-api-key@203.0.113.7                         no value: the key from fallback
//
// The value is hashed because it is often a credential, and the store shows its keys to operators
// and writes them to disk. Spellings of one value have one key: see [caller.FieldValue].
func FieldKey(name, value string, fallback func() string) string {
	if value = caller.FieldValue(name, value); value == "" {
		return name + "@" + fallback()
	}
	sum := sha256.Sum256([]byte(value))
	return name + "=" + hex.EncodeToString(sum[:16])
}

// JoinKeys returns one key for n parts, such as "6:GET /a,11:203.0.113.7". The lengths keep
// different lists of parts apart, whatever bytes they hold.
func JoinKeys(n int, part func(i int) string) string {
	var b strings.Builder
	for i := range n {
		if i > 0 {
			b.WriteByte(',')
		}
		text := part(i)
		b.WriteString(strconv.Itoa(len(text)))
		b.WriteByte(':')
		b.WriteString(text)
	}
	return b.String()
}
