package store

import "testing"

func TestAnnouncedAddr(t *testing.T) {
	for announced, want := range map[string]string{
		"10.0.0.2:7000": "10.0.0.2:7000", "fd00::2:7000": "[fd00::2]:7000", "[fd00::2]:7000": "[fd00::2]:7000",
		":7000": "asked:7000", "?:7000": "", "host:0": "", "host": "",
	} {
		if got, ok := announcedAddr(announced, "asked:1"); ok != (want != "") || ok && got != want {
			t.Errorf("%q: got %q, %v", announced, got, ok)
		}
	}
}
