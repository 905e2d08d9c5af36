package policycmd

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/shard"
)

// TestReloadsLeaveOnlySuffixesInUse edits every rule again and again, while reviews are under way.
func TestReloadsLeaveOnlySuffixesInUse(t *testing.T) {
	const reloads, rules, maxSuffixes = 60, 200, 3000
	s := newScenario(t, shard.New(1))
	e := s.shards.At(0).Engine()
	for reload := range reloads {
		var file strings.Builder
		for i := range rules {
			fmt.Fprintf(&file, "p%d l %d/1h\n", i, 10+reload)
		}
		if err := s.load(file.String()); err != nil {
			t.Fatal(err)
		}
		s.do("check", "early", "p0", "1")
		for e.Sweep(true) {
		}
		s.do("check", "late", "p1", "1") // the first key with its suffix
	}
	suffixes := 0
	e.Suffixes().Each("", func(string) { suffixes++ })
	if suffixes > maxSuffixes {
		t.Errorf("%d suffixes are left of %d, want at most %d", suffixes, reloads*rules, maxSuffixes)
	}
	for _, caller := range []string{"early", "late"} {
		if got := s.do("reset", caller).String(); !strings.HasSuffix(got, fmt.Sprint(reloads)) {
			t.Errorf("CL.RESET %s: got %s, want a counter for each of %d files", caller, got, reloads)
		}
	}
}
