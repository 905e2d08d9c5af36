package web

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/cellserver/cellserver/internal/policy/describe"
)

func FuzzQuoteKey(f *testing.F) {
	for _, key := range []string{"alice", "ali\nce", `ali\nce`, `"alice"`, " alice", "ali\u200bce", "id:\xfe\x00", ""} {
		f.Add(key)
	}
	f.Fuzz(func(t *testing.T, key string) {
		name := describe.Name(key)
		back, err := describe.ParseName(name)
		if err != nil || back != key || !utf8.ValidString(name) || strings.ContainsAny(name, "\r\n\x00") {
			t.Errorf("%q is written %q and read as %q: %v", key, name, back, err)
		}
	})
}
