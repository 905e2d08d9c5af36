package limiter

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/rule/keyrule"
)

// The Python and Node packages pass the same cases, so services in all three languages share limits.
func TestSharedKeys(t *testing.T) {
	var file struct {
		Keys struct {
			Stored []struct {
				Key, Name, Rule, Stored, Milliseconds, Seconds string
				Repeat                                         int
			}
		}
	}
	data, err := os.ReadFile("../clients/testdata/cases.json")
	if err == nil {
		err = json.Unmarshal(data, &file)
	}
	if err != nil || len(file.Keys.Stored) == 0 {
		t.Fatalf("no cases: %v", err)
	}
	for _, c := range file.Keys.Stored {
		lim, err := ParseRule(c.Rule)
		if err != nil {
			t.Fatal(err)
		}
		lim.Name, lim.Key = c.Name, strings.Repeat(c.Key, max(c.Repeat, 1))
		lim.setDefaults()
		key := appendKey(nil, defaultPrefix, &lim, whole)
		if string(key) != c.Stored {
			t.Errorf("%s: got the key %q, want %q", c.Rule, key, c.Stored)
		}
		rule := lim.storeRule(whole)
		for _, unit := range []struct {
			limit gcra.Limit
			want  string
		}{{rule.InMilliseconds(), c.Milliseconds}, {rule.InSeconds(), c.Seconds}} {
			if got := strings.Join(keyrule.Words(unit.limit), " "); !strings.EqualFold(got, unit.want) {
				t.Errorf("%s: got the arguments %q, want %q", c.Rule, got, unit.want)
			}
		}
	}
}
