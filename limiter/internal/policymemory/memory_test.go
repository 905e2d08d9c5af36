package policymemory

import (
	"fmt"
	"testing"
	"time"
)

func TestFloodSparesBlocksAndPlans(t *testing.T) {
	m, rules := New[int](planBytes+4096), new(int)
	kept := map[Caller]Answer[int]{
		{"blocked", "api", "pro"}: {Rules: rules, BlockedUntil: Forever},
		{"raised", "api", "pro"}:  {Rules: new(int), Assigned: true},
		{"plain", "api", "pro"}:   {Rules: rules},
	}
	for c, answer := range kept {
		m.Remember(c, answer)
	}
	for i := range 20_000 {
		m.Remember(Caller{fmt.Sprint(i), "api", fmt.Sprint(i)}, Answer[int]{Rules: new(int), BlockedUntil: time.Hour})
	}
	for c, answer := range kept {
		if m.Recall(c) != answer {
			t.Errorf("%s is forgotten", c.ID)
		}
	}
}
