package limiter

import (
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/slot"
)

func keyOf(lim Limit, part int) string { return string(appendKey(nil, "rl:", &lim, part)) }

// Instances of different versions must agree on these.
func TestKeyFormat(t *testing.T) {
	for want, change := range map[string]func(*Limit){
		"rl:{alice}:api:5/1h":                  func(l *Limit) { l.Burst, l.Cost, l.Headroom, l.Lease = 9, 2, 0.5, true },
		"rl:{alice}:api:w/24h":                 func(l *Limit) { l.Algorithm, l.Period = Window, 24*time.Hour },
		"rl:{alice}:api:5/90m":                 func(l *Limit) { l.Period = 90 * time.Minute },
		"rl:{alice}:api:5/90s":                 func(l *Limit) { l.Period = 90 * time.Second },
		"rl:{alice}:api:5/1500ms":              func(l *Limit) { l.Period = 1500 * time.Millisecond },
		"rl:{%e}:api:5/1h":                     func(l *Limit) { l.Key = "" },
		"rl:{2001:db8::/64}:a%3Ab%20c:5/1h":    func(l *Limit) { l.Key, l.Name = "2001:db8::/64", "a:b c" },
		"rl:{%7Bx%7D%0D%0A%25%C3%A9}:api:5/1h": func(l *Limit) { l.Key = "{x}\r\n%é" },
		"{as} it is":                           func(l *Limit) { l.Key, l.Verbatim = "{as} it is", true },

		// The SHA-256 of a million times "a" is cdc76e5c9914fb9281a1c7e284d73e67f1809a48a497200e...
		"rl:{%hzcduXJkU-5KBocfihNc-Z_GAmkiklyAO}:api:5/1h": func(l *Limit) { l.Key = strings.Repeat("a", 1e6) },
		"rl:{" + strings.Repeat("a", 96) + "}:api:5/1h":    func(l *Limit) { l.Key = strings.Repeat("a", 96) },
	} {
		if got := keyOf(with(hourly, change), whole); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	if got := keyOf(with(hourly, func(l *Limit) { l.Split = 4 }), 3); got != "rl:{alice%p03}:api:5/1h/4" {
		t.Errorf("a part has the key %q", got)
	}
}

// CRC16 is linear, so parts that are apart for one Key are apart for all.
func TestPartsAreInDifferentSlots(t *testing.T) {
	slots := map[int]bool{}
	for part := range maxSplit {
		slots[slot.Of([]byte(keyOf(hourly, part)))] = true
	}
	if len(slots) != maxSplit {
		t.Errorf("%d parts are in %d slots", maxSplit, len(slots))
	}
}

func FuzzKeysStayApart(f *testing.F) {
	f.Add("a}:api", "x", "a", "api}:x")
	f.Add("", "api", "%e", "api")
	f.Add("a%p03", "api", "a", "api")
	f.Add("a", "b:5/1h", "a", "b")
	f.Add("{victim}", "api", "victim", "api")
	f.Add(strings.Repeat("\n", 33), "api", strings.Repeat("\n", 34), "api")
	f.Add(strings.Repeat("a", 1000), "api", "%hQe3s5C1j6Nm_UVqbppMuHCDLyfWl0TRk", "api")
	f.Fuzz(func(t *testing.T, key1, name1, key2, name2 string) {
		one := with(hourly, func(l *Limit) { l.Key, l.Name, l.Split = key1, name1, 4 })
		two := with(hourly, func(l *Limit) { l.Key, l.Name, l.Split = key2, name2, 4 })
		stored := keyOf(one, whole)
		if (stored == keyOf(two, whole)) != (one == two) || stored == keyOf(two, 3) {
			t.Fatalf("%q and %q", stored, keyOf(two, whole))
		}
		tag := func(key string) string { return string(slot.Tag([]byte(key))) }
		if (tag(stored) == tag(keyOf(two, whole))) != (key1 == key2) || tag(stored) == tag(keyOf(two, 3)) {
			t.Fatalf("the hash tags of %q and %q", stored, keyOf(two, whole))
		}
		if len(stored) > 256 || strings.ContainsFunc(stored, func(r rune) bool { return r <= ' ' || r > '~' }) {
			t.Fatalf("%q is not short and printable", stored)
		}
	})
}
