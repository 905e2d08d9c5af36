package notify

import "testing"

func TestShownKey(t *testing.T) {
	for _, row := range []struct{ key, privacy, want string }{
		{"user:123", "no", "user:123"},
		{"user:123", "cut", "user..."},
		{"abc", "cut", "a..."},
		{"a", "cut", "..."},
		{"abc", "hash", "ba7816bf8f01cfea"}, // the start of its SHA-256
	} {
		if got := ShownKey(row.key, row.privacy); got != row.want {
			t.Errorf("%+v: got %q", row, got)
		}
	}
}
