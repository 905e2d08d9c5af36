package usage

import (
	"errors"
	"math"
	"strconv"
	"time"

	"github.com/cellserver/cellserver/internal/cellgate/rules"
	"github.com/cellserver/cellserver/limiter"
)

// A Limit is how one limit stands for one caller.
type Limit struct {
	Size, Used, Remaining int64         // Used exceeds Size in an overdraft
	ResetAfter            time.Duration // until nothing is used

	Over       bool          // the call in question does not fit
	RetryAfter time.Duration // until it does; 0 if it never will
}

var algorithmWords = [...]string{limiter.Window: "WINDOW", limiter.Sliding: "SLIDING", limiter.Log: "LOG"}

// Limit returns how a limit of a rule stands under a stored key, for a call of so many hits.
func (s *Store) Limit(key string, lim *rules.Limit, hits int64) (Limit, error) {
	if lim.Count == 0 {
		return Limit{Over: true}, nil
	}
	scale := rules.Scale(&lim.Limit)
	reply, err := s.do("CL.INSPECT", key, arguments(lim, scale, time.Second)...)
	if err != nil {
		return Limit{}, err
	}
	var standing fields
	if standing, err = reply.AsMap(); err != nil {
		return Limit{}, err
	}
	l := Limit{Size: lim.Burst, Used: (standing.number("limit") - standing.number("remaining") + standing.number("owed")) * scale}
	l.Remaining = max(l.Size-l.Used, 0)
	l.ResetAfter, _ = time.ParseDuration(standing.text("full_in")) // 0 if it is nil

	// The factor keeps a product such as 100 × 0.07 from being rounded up to 8, as in package limiter.
	headroom := int64(math.Ceil(float64(lim.Burst/scale) * lim.Headroom * (1 - 1e-15)))
	quantity := strconv.FormatInt((hits+scale-1)/scale+headroom, 10)
	if reply, err = s.do("CL.PPROBE", key, append(arguments(lim, scale, time.Millisecond), quantity)...); err != nil {
		return Limit{}, err
	}
	probe, err := reply.AsIntSlice()
	if err != nil || len(probe) < 5 {
		return Limit{}, errors.New("CL.PPROBE: the reply is not five integers")
	}
	l.Over, l.RetryAfter = probe[0] != 0, milliseconds(probe[3])
	return l, nil
}

// milliseconds converts a time of a reply, in which -1 means none.
func milliseconds(n int64) time.Duration { return time.Duration(max(n, 0)) * time.Millisecond }

// arguments returns max_burst, count and period, for a command whose periods are in unit.
func arguments(lim *rules.Limit, scale int64, unit time.Duration) []string {
	count, period := lim.Count/scale, lim.Period
	if period%unit != 0 { // only a bucket's, whose rate stays the same
		count, period = count*1000, period*1000
	}
	args := []string{algorithmWords[lim.Algorithm], strconv.FormatInt(count, 10), strconv.FormatInt(int64(period/unit), 10)}
	if lim.Algorithm == limiter.GCRA {
		args[0] = strconv.FormatInt(lim.Burst-1, 10)
	}
	if lim.Calendar != 0 {
		args[2] = lim.PeriodName()
	}
	return args
}
