package web

import (
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/policy/describe"
)

// TestRankedKeysNameTheirCustomer: a key opens a customer only if it has the whole identity.
func TestRankedKeysNameTheirCustomer(t *testing.T) {
	prefix := func(id string) string { return string(policy.AppendPrefix(nil, []byte(id))) }
	long, hash := strings.Repeat("x", 255), prefix(strings.Repeat("x", 300))
	for key, want := range map[string]describe.RankedKey{
		"cl:{a}:blocked":                            {Customer: "a", Reason: "block"},
		"cl:{a}:login:ban":                          {Customer: "a", Reason: "ban", Limit: "login"},
		"cl:{a}:search:minute:shadow":               {Customer: "a", Reason: "shadow", Limit: "search minute"},
		prefix("") + ":blocked":                     {Customer: `""`, Reason: "block"},
		hash + ":login:ban":                         {Hashed: hash, Reason: "ban", Limit: "login"},
		hash + ":" + long + long + long + ":ban":    {Hashed: hash, Inexact: "cut"},
		prefix(long) + ":blocked":                   {Customer: long, Reason: "block"},
		prefix(long+"}") + ":blocked":               {Customer: long + "}", Reason: "block"},
		prefix("a") + ":" + strings.Repeat(long, 5): {Customer: "a", Inexact: "cut"},
		"cl:{a}":                               {},
		"cl:{a}:of-the-application":            {},
		"cl:{abc}(not a hash):api:month:w/day": {Reason: "limit", Limit: "api month"},
	} {
		got := describe.Ranking([]any{key}, false)[0]
		if want.Name = got.Name; got != want {
			t.Errorf("%s: %+v, want %+v", key, got, want)
		}
	}
}
