package gate_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/gate"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/gatetest"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/rules"
)

var modelCounts = map[string]int64{"two": 2, "five": 5, "banned": 0, "trial": 2, "model": 1}

// A model is plain counters. It charges a copy, and keeps that if the request passes.
type model map[rules.Entry]int64

func (used model) allows(req *gate.Request) bool {
	over := make([]bool, len(req.Descriptors))
	countOf := func(d gate.Descriptor) int64 {
		if d.Override != nil {
			return int64(d.Override.Count)
		}
		return modelCounts[d.Entries[0].Key]
	}
	for i, d := range req.Descriptors {
		if e := d.Entries[0]; d.Hits > 0 && countOf(d) > 0 {
			used[e] += int64(d.Hits)
			over[i] = used[e] > countOf(d)
		}
	}
	next, refused, quotas, overQuotas := maps.Clone(used), false, 0, 0
	beyond := model{} // the hits that a shadow window counts once the request has passed
	for i, d := range req.Descriptors {
		e, hits := d.Entries[0], int64(max(req.Hits, 1))
		if d.OwnHits {
			hits = 0
		}
		apart := e.Key == "trial" || e.Key == "model"
		over[i] = over[i] || countOf(d) == 0 || d.Hits == 0 && next[e]+hits > countOf(d)
		if !over[i] {
			next[e] += hits
		} else if e.Key == "trial" {
			beyond[e] += hits
		}
		refused = refused || over[i] && !apart
		if e.Key == "model" {
			if quotas++; over[i] {
				overQuotas++
			}
		}
	}
	if refused || quotas > 0 && quotas == overQuotas {
		return false
	}
	maps.Copy(used, next)
	for e, hits := range beyond {
		used[e] += hits
	}
	return true
}

func TestAgainstPlainCounters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := gatetest.NewLimiter(t, "")
		shadow := gatetest.New(t, gate.Config{Limiter: l, Shadow: true}, shop)
		g, random, used := gatetest.New(t, gate.Config{Limiter: l}, shop), rand.New(rand.NewPCG(5, 6)), model{}
		keys := []string{"two", "five", "five", "five", "five", "trial", "model", "model", "banned"}
		verdicts := map[bool]int{}
		for step := range 2000 {
			words := []string{fmt.Sprint("*", random.IntN(3))}
			for range 1 + random.IntN(4) {
				key, suffix := keys[random.IntN(len(keys))], ""
				switch choice := random.IntN(8); {
				case choice == 0:
					suffix = "+0"
				case choice == 1 && !strings.Contains(strings.Join(words, ""), "+"):
					suffix = fmt.Sprint("+", 1+random.IntN(3))
				case choice == 2 && key == "five":
					suffix = fmt.Sprint("/", random.IntN(9))
				}
				words = append(words, fmt.Sprintf("%s=%d%s", key, step/6*2+random.IntN(2), suffix))
			}
			req := request(strings.Join(words, " "))
			result, err := g.Decide(req)
			want := used.allows(req)
			if verdicts[want]++; err != nil || want != (result.Verdict == gate.Allowed) {
				t.Fatalf("step %d, %v: got %s, %v", step, words, summary(result), err)
			}
			for _, d := range req.Descriptors {
				e := d.Entries[0]
				look := &gate.Request{Domain: "shop", Descriptors: []gate.Descriptor{
					{Entries: d.Entries, OwnHits: true, Override: &gate.Override{Count: 1000, Unit: "HOUR"}},
				}}
				reader := g
				if e.Key == "trial" {
					reader = shadow // only that sees the keys of a rule in shadow mode
				}
				if seen, _ := reader.Decide(look); 1000-seen.Statuses[0].Uses[0].Remaining != used[e] {
					t.Fatalf("step %d, %v: %v has %s, want %d used", step, words, e, summary(seen), used[e])
				}
			}
		}
		if min(verdicts[true], verdicts[false]) < 400 {
			t.Errorf("the requests are one-sided: %v", verdicts)
		}
	})
}
