package middleware

import "testing"

// Keys are stored, so a change of format would reset every caller's limits during an upgrade.
func TestKeyFormats(t *testing.T) {
	address := func() string { return "203.0.113.7" }
	parts := []string{"GET /a", "203.0.113.7"}
	for _, test := range [][2]string{
		{FieldKey("x-api-key", "alice", address), "x-api-key=2bd806c97f0e00af1a1fc3328fa763a9"},
		{FieldKey("x-api-key", "", address), "x-api-key@203.0.113.7"},
		{JoinKeys(2, func(i int) string { return parts[i] }), "6:GET /a,11:203.0.113.7"},
	} {
		if test[0] != test[1] {
			t.Errorf("got %q, want %q", test[0], test[1])
		}
	}
}

func TestJoinKeysHasNoCollisions(t *testing.T) {
	texts := []string{"", "a", ",", ":", "1:a", "0:", "a,1:a", "a,", ",0:", "1:a,0:"}
	seen := map[string][]string{}
	var extend func(parts []string)
	extend = func(parts []string) {
		key := JoinKeys(len(parts), func(i int) string { return parts[i] })
		if other, ok := seen[key]; ok {
			t.Fatalf("%q and %q both give %q", parts, other, key)
		}
		seen[key] = parts
		if len(parts) < 3 {
			for _, text := range texts {
				extend(append(parts[:len(parts):len(parts)], text))
			}
		}
	}
	extend(nil)
}
