package policycmd

import (
	"fmt"
	"strconv"
	"testing"

	"github.com/cellserver/cellserver/internal/shard"
	"github.com/cellserver/cellserver/resp"
)

// withCycles returns a scenario in which that many callers have a billing day, and have used their month.
func withCycles(t testing.TB, callers int, hasTime bool, zone string) (*scenario, [][]byte) {
	s, ids := newScenario(t, shard.New(1)), make([][]byte, callers)
	if err := s.load("api minute 1M/1m\napi month 1000M/month\n"); err != nil {
		t.Fatal(err)
	}
	for i := range ids {
		id, cycle := "customer"+strconv.Itoa(i), strconv.Itoa(1+i%31)
		if second := (1 + i*7919) % 86400; hasTime {
			cycle += fmt.Sprintf("T%02d:%02d:%02d", second/3600, second/60%60, second%60)
		}
		s.do("assign", id, "CYCLE", cycle+zone)
		s.do("check", id, "api", "1")
		ids[i] = []byte(id)
	}
	return s, ids
}

func TestTimesOfDayCrowdOutNoSuffix(t *testing.T) {
	s, ids := withCycles(t, 100, true, "")
	suffixes := 0
	s.shards.At(0).Engine().Suffixes().Each("", func(string) { suffixes++ })
	if suffixes != 2 {
		t.Errorf("the set has %d suffixes, want only the file's 2", suffixes)
	}
	for _, id := range ids {
		if got := s.do("reset", string(id)).Text; got != "2" {
			t.Fatalf("CL.RESET %s has removed %s counters, want 2", id, got)
		}
	}
}

// BenchmarkBillingTimes compares callers who each have another second with callers who have only a day.
func BenchmarkBillingTimes(b *testing.B) {
	const callers = 200_000
	for _, zone := range []string{"", "@Europe/Berlin"} {
		for _, hasTime := range []bool{false, true} {
			b.Run(fmt.Sprintf("zone=%v/time=%v", zone != "", hasTime), func(b *testing.B) {
				s, ids := withCycles(b, callers, hasTime, zone)
				args, out := [][]byte{nil, nil, []byte("api"), []byte("1")}, resp.Writer{Version: 2}
				for i := 0; b.Loop(); i++ {
					args[1], out.Buf = ids[i%callers], out.Buf[:0]
					if err := s.service.Check(Call{Key: s.shards.Key(0, args[1]), Args: args, Client: s}, &out); err != nil {
						b.Fatal(err)
					}
				}
				b.ReportMetric(float64(s.shards.At(0).Engine().UsedBytes())/callers, "B/caller")
			})
		}
	}
}
