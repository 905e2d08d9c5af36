package policykey

import "testing"

func TestStem(t *testing.T) {
	for key, want := range map[string]string{
		"cl:{acme}:api:minute:100/1m":                       "cl:{acme}:api:minute:",
		"cl:{acme}:api:month:w/month:15T18:30@Europe/Paris": "cl:{acme}:api:month:",
		"cl:{a:b:c/d}:api:month:w/month":                    "cl:{a:b:c/d}:api:month:",
		"cl:{5oM}[7d]:api:month:w/month":                    "cl:{5oM}[7d]:api:month:",
	} {
		if got := Stem([]byte(key)); string(got) != want {
			t.Errorf("the stem of %s is %s, want %s", key, got, want)
		}
	}
	for _, key := range []string{"", "cl:{", "cl:{acme}", "cl:{acme}:login:ban", "cl:{acme:api:minute:100/1m", "rl:{acme}:api:minute:100/1m"} {
		if got := Stem([]byte(key)); string(got) != key {
			t.Errorf("%q is no counter, but has the stem %q", key, got)
		}
	}
}
