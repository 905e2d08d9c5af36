package policycmd

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/shard"
)

// TestReloadsLeaveOnlySuffixesInUse edits every rule again and again, while reviews are under way.
func TestReloadsLeaveOnlySuffixesInUse(t *testing.T) {
	const reloads, rules, maxSuffixes = 60, 200, 3000
	s := newScenario(t, shard.New(1))
	e := s.shards.At(0).Engine()
	for reload := range reloads {
		var file strings.Builder
		file.WriteString("unchanged l 5/1h\n")
		for i := range rules {
			fmt.Fprintf(&file, "p%d l %d/1h\n", i, 10+reload)
		}
		if err := s.load(file.String()); err != nil {
			t.Fatal(err)
		}
		s.do("check", fmt.Sprint("early", reload), "p0", "1")
		for e.Sweep(true) {
		}
		s.do("check", fmt.Sprint("late", reload), "p1", "1") // the first key with its suffix
		s.do("check", "rare", "unchanged", "1")
		if got := s.do("reset", "rare").String(); !strings.HasSuffix(got, "1") {
			t.Fatalf("after reload %d, CL.RESET answers %s for a rule that had no key", reload, got)
		}
	}
	suffixes := 0
	e.Suffixes().Each("", func(string) { suffixes++ })
	if suffixes > maxSuffixes {
		t.Errorf("%d suffixes are left of %d, want at most %d", suffixes, reloads*rules, maxSuffixes)
	}
	for reload := range reloads {
		for _, caller := range []string{"early", "late"} {
			if got := s.do("reset", fmt.Sprint(caller, reload)).String(); !strings.HasSuffix(got, "1") {
				t.Errorf("CL.RESET %s%d: got %s, want its counter of that file", caller, reload, got)
			}
		}
	}
}
