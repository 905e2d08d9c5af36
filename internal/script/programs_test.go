package script

import (
	"flag"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

var (
	firstSeed = flag.Uint64("first-seed", 0, "of TestRedisAgreesOnPrograms")
	seedCount = flag.Uint64("seeds", testenv.Sizes[uint64](25, 100, 600), "how many programs TestRedisAgreesOnPrograms runs")
)

// TestRedisAgreesOnPrograms runs random programs on Redis and here, and compares their traces.
func TestRedisAgreesOnPrograms(t *testing.T) {
	realredis.NeedReference(t)
	t.Setenv("LC_ALL", "C") // Redis compares strings by its locale
	c := connect(t, realredis.Start(t, "--save", ""), 2)
	r := New(Options{})
	for seed := *firstSeed; seed < *firstSeed+*seedCount; seed++ {
		program := randomProgram(seed)
		want := string(c.do("EVAL", program, "2", "k1", "k2", "a1", "a2"))
		if want[0] != '$' {
			t.Fatalf("seed %d: Redis gives no trace, but %q\n%s", seed, want, program)
		}
		if got := run(r, program); got != want {
			line, gotLine, wantLine := firstDifference(got, want)
			t.Errorf("seed %d, line %d of the trace\n got %.300s\nwant %.300s", seed, line, gotLine, wantLine)
			if *seedCount == 1 {
				t.Log(program)
			}
		}
		if seed%1000 == 999 {
			c.do("SCRIPT", "FLUSH")
			r.Flush()
		}
	}
	if t.Failed() && *seedCount > 1 {
		t.Log("to see a program: go test ./internal/script -run TestRedisAgreesOnPrograms -seeds 1 -first-seed SEED")
	}
}

// firstDifference compares two replies by lines. The first, which has the length, comes last.
func firstDifference(got, want string) (line int, gotLine, wantLine string) {
	a, b := strings.Split(got, "\n"), strings.Split(want, "\n")
	for i := 1; i < min(len(a), len(b)) && got[0] == '$'; i++ {
		if a[i] != b[i] {
			return i, a[i], b[i]
		}
	}
	return 0, a[0], b[0]
}
