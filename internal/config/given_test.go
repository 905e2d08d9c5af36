package config

import (
	"os"
	"path/filepath"
	"testing"
)

// TestStopWritesSurvivesRewrite: either value differs from giving none, also after a restart.
func TestStopWritesSurvivesRewrite(t *testing.T) {
	const name = "stop-writes-on-bgsave-error"
	shipped, err := os.ReadFile("../../cellserver.conf")
	if err != nil {
		t.Fatal(err)
	}
	for _, value := range []string{"", "yes", "no"} {
		path := filepath.Join(t.TempDir(), "cellserver.conf")
		if err := os.WriteFile(path, shipped, 0o600); err != nil {
			t.Fatal(err)
		}
		first, second := Default(), Default()
		if err := first.Load([]string{path}, nil); err != nil {
			t.Fatal(err)
		}
		pairs := []Pair{{"timeout", "5"}}
		if value != "" {
			pairs = append(pairs, Pair{name, value})
		}
		set, err := first.With(pairs, false)
		if err == nil {
			err = set.Rewrite(nil)
		}
		if err == nil {
			err = second.Load([]string{path}, nil)
		}
		if err != nil || second.Given(name) != (value != "") || second.StopWritesOnBGSaveError != (value == "yes") {
			t.Errorf("%q: given %t, stops writes %t, %v", value, second.Given(name), second.StopWritesOnBGSaveError, err)
		}
	}
}
