package process

import (
	"runtime"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/server/unittest"
)

// TestProcessors: each server has as many as its loops need and one more, and takes none from another.
func TestProcessors(t *testing.T) {
	before := runtime.GOMAXPROCS(0)
	defer runtime.GOMAXPROCS(before)
	for _, loops := range []int{before, before + 3, 1} {
		SetProcessors(loops)
	}
	if got := runtime.GOMAXPROCS(0); got != before+4 {
		t.Errorf("%d processors, not %d", got, before+4)
	}
}

// TestTooManyShards: one shard is never too many, and a part of a core is none.
func TestTooManyShards(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		shards int
		cores  float64
		want   bool
	}{{1, 0.5, false}, {2, 0.5, true}, {1, 1, false}, {2, 1.5, true}, {2, 2, false}, {2, 2.5, false}, {3, 2.5, true}} {
		if got := tooManyShards(row.shards, row.cores); got != row.want {
			t.Errorf("%d shards on %v cores: %v", row.shards, row.cores, got)
		}
	}
}

// TestQuotaChanges: the runtime follows the quota, but never below what the loops need, and the log tells of it.
func TestQuotaChanges(t *testing.T) {
	t.Setenv("GOMAXPROCS", "")
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	log, logged := unittest.Log(t)
	for _, row := range []struct {
		before, available float64
		processors        int
	}{{2, 5.5, 6}, {5.5, 1.5, 3}} {
		adaptToQuota(log, 2, row.before, row.available)
		if got := runtime.GOMAXPROCS(0); got != row.processors {
			t.Errorf("%d processors for %v cores", got, row.available)
		}
	}
	for _, line := range []string{"5.5 cores instead of 2", "1.5 cores instead of 5.5", "2 shards on 1.5 cores"} {
		if !strings.Contains(logged(), line) {
			t.Errorf("the log does not say %q:\n%s", line, logged())
		}
	}
}

func TestHasSpareCore(t *testing.T) {
	for _, test := range []struct {
		loops     int
		available float64
		want      bool
	}{{1, 1, false}, {1, 1.5, false}, {1, 2, true}, {2, 2, false}, {4, 8, true}} {
		if got := hasSpareCore(test.loops, test.available); got != test.want {
			t.Errorf("%d loops on %g cores: %t", test.loops, test.available, got)
		}
	}
}
