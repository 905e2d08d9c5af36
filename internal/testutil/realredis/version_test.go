package realredis

import "testing"

func TestVersions(t *testing.T) {
	for text, want := range map[string]struct{ known, reference bool }{
		"Redis server v=7.0.15 sha=00000000:0 malloc=jemalloc-5.3.0": {true, true},
		"Redis server v=6.0.16 sha=00000000:0 malloc=jemalloc-5.2.1": {},

		"redis-cli 7.0.9":                {},
		"redis-cli 8.8.3 (git:46690297)": {known: true},
		"redis-cli 8.10.0":               {},
		"redis-cli 9.0.0":                {},
		"Server v=7.2.5":                 {known: true},
		"Valkey server v=9.1.0":          {known: true},
		"valkey-cli 9.2.0":               {},
		"no such container":              {},
	} {
		if v := parseVersion(text); v.isKnown() != want.known || v.isReference() != want.reference {
			t.Errorf("%s: known %t, reference %t, want %+v", text, v.isKnown(), v.isReference(), want)
		}
	}
}
