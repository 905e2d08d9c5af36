package replay

import (
	"slices"
	"time"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/accesslog"
)

// periods are those in which peaks are measured. They begin as on a clock in UTC.
var periods = [...]struct {
	name   string
	length time.Duration
}{{"second", time.Second}, {"minute", time.Minute}, {"hour", time.Hour}, {"day", 24 * time.Hour}}

const (
	perMinute = 1    // an index in periods
	maxPeak   = 1e18 // keeps sums of costs from overflowing
)

// peaks has the most that each caller has spent in one period of each length.
type peaks struct{ callers []callerPeaks }

type callerPeaks struct {
	lastNanos     int64
	current, most [len(periods)]int64
}

func (p *peaks) add(calls []accesslog.Call, callers int) {
	p.callers = extend(p.callers, callers)
	for _, c := range calls {
		of := &p.callers[c.Caller]
		for i := range periods {
			if start := c.Nanos - c.Nanos%int64(periods[i].length); of.lastNanos < start {
				of.current[i] = 0
			}
			of.current[i] = min(maxPeak, of.current[i]+max(0, c.Cost))
			of.most[i] = max(of.most[i], of.current[i])
		}
		of.lastNanos = c.Nanos
	}
}

// sorted returns all callers' peaks in one period, rising.
func (p *peaks) sorted(period int) []int64 {
	values := make([]int64, len(p.callers))
	for i := range p.callers {
		values[i] = p.callers[i].most[period]
	}
	slices.Sort(values)
	return values
}

// quantile returns the least value that so many thousandths of the values do not exceed.
func quantile(sorted []int64, permille int) int64 { return sorted[(len(sorted)*permille+999)/1000-1] }

func countAbove(sorted []int64, value int64) int64 {
	i, _ := slices.BinarySearch(sorted, value+1)
	return int64(len(sorted) - i)
}

// A spread says how the callers' peaks in one period are distributed.
type spread struct {
	Period string `json:"period"`
	Median int64  `json:"median"`
	P99    int64  `json:"p99"`
	P999   int64  `json:"p999"`
	Max    int64  `json:"max"`
	sorted []int64
}

func (p *peaks) spreads() (all []spread) {
	for i, period := range periods {
		v := p.sorted(i)
		all = append(all, spread{period.name, quantile(v, 500), quantile(v, 990), quantile(v, 999), quantile(v, 1000), v})
	}
	return all
}
