package replay

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/accesslog"
	"github.com/cellserver/cellserver/internal/rule/notation"
)

// shares are the parts of all callers that the suggestions spare.
var shares = []struct {
	name     string
	permille int
}{{"99%", 990}, {"99.9%", 999}, {"all", 1000}}

// suggest adds a trial for each share, and runs them.
func (r *replay) suggest(meter *progress) error {
	minutes := r.peaks.sorted(perMinute)
	var probes []burstProbe
	for _, share := range shares {
		// A caller who spends at most count in each minute of the clock can spend twice that at the turn of
		// a minute, but never needs a larger burst.
		count := roundUp(quantile(minutes, share.permille))
		rule, err := suggestion(count, 2*count)
		if err != nil {
			return err
		}
		probes = append(probes, burstProbe{newRuleJudge(rule), make([]int64, len(minutes))})
	}
	err := r.spool.each(meter, "Sizing bursts: %d%%", func(calls []accesslog.Call) (err error) {
		for _, p := range probes {
			err = cmp.Or(err, p.add(calls))
		}
		return err
	})
	if err != nil {
		return err
	}
	for i, p := range probes {
		slices.Sort(p.needs)
		// With both numbers scaled, a caller is spared even if each of its calls costs that much more.
		rule, err := suggestion(r.withHeadroom(p.judge.limit.Count), r.withHeadroom(max(1, quantile(p.needs, shares[i].permille))))
		if err != nil {
			return err
		}
		r.trials = append(r.trials, &trial{name: rule.String(), judge: newRuleJudge(rule), spares: shares[i].name})
	}
	return r.spool.each(meter, "Trying rules: %d%%", r.try)
}

func suggestion(count, burst int64) (notation.Rule, error) {
	rule, err := notation.Parse(fmt.Sprintf("%d/1m burst %d", count, burst))
	if err != nil {
		return rule, fmt.Errorf("the costs are too large to suggest a rule, so give one with --rule: %w", err)
	}
	return rule, nil
}

func (r *replay) withHeadroom(n int64) int64 {
	return roundUp(int64(min(maxPeak, math.Ceil(float64(n)*float64(100+r.headroom)/100))))
}

// A burstProbe finds the burst that each caller needs at a rate, by how far it drains a large bucket.
type burstProbe struct {
	judge *ruleJudge
	needs []int64 // by caller
}

func (p burstProbe) add(calls []accesslog.Call) error {
	for _, c := range calls {
		isRefused, err := p.judge.refuses(c)
		if err != nil {
			return err
		}
		need := p.judge.decision.Limit - p.judge.decision.Remaining
		if isRefused {
			need = maxPeak
		}
		p.needs[c.Caller] = max(p.needs[c.Caller], need)
	}
	return nil
}

// roundUp returns a number from 1 that a person would choose, and that is at most a third above n.
func roundUp(n int64) int64 {
	if n <= 10 {
		return max(1, n)
	}
	for scale := int64(1); ; scale *= 10 {
		for _, round := range []int64{12, 15, 20, 25, 30, 40, 50, 60, 80, 100} {
			if round*scale >= n {
				return round * scale
			}
		}
	}
}
