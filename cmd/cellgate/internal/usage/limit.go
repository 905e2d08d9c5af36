package usage

import (
	"errors"
	"strconv"
	"time"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/rules"
	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/rule/calendar"
	"github.com/cellserver/cellserver/internal/rule/keyrule"
	"github.com/cellserver/cellserver/limiter"
)

// A LimitState is how one limit stands for one caller.
type LimitState struct {
	Size, Used, Remaining int64         // Used exceeds Size in an overdraft
	ResetAfter            time.Duration // until nothing is used

	Over       bool          // the call in question does not fit
	RetryAfter time.Duration // until it does; 0 if it never will
}

var windowKinds = [...]gcra.WindowKind{limiter.Window: gcra.Fixed, limiter.Sliding: gcra.Sliding, limiter.Log: gcra.Log}

// Limit returns how a limit of a rule stands under a stored key, for a call of so many hits.
func (s *Store) Limit(key string, lim *rules.Limit, hits int64) (LimitState, error) {
	if lim.Count == 0 {
		return LimitState{Over: true}, nil
	}
	scale := rules.Scale(&lim.Limit)
	rule, err := keyRule(lim, scale)
	if err != nil {
		return LimitState{}, err
	}
	reply, err := s.do("CL.INSPECT", key, keyrule.Words(rule.InSeconds())...)
	if err != nil {
		return LimitState{}, err
	}
	var standing fields
	if standing, err = reply.AsMap(); err != nil {
		return LimitState{}, err
	}
	l := LimitState{Size: lim.Burst, Used: (standing.number("limit") - standing.number("remaining") + standing.number("owed")) * scale}
	l.Remaining = max(l.Size-l.Used, 0)
	l.ResetAfter, _ = time.ParseDuration(standing.text("full_in")) // 0 if it is nil

	quantity := strconv.FormatInt((hits+scale-1)/scale+keyrule.Reserve(rule.Burst, lim.Headroom), 10)
	if reply, err = s.do("CL.PPROBE", key, append(keyrule.Words(rule.InMilliseconds()), quantity)...); err != nil {
		return LimitState{}, err
	}
	probe, err := reply.AsIntSlice()
	if err != nil || len(probe) < 5 {
		return LimitState{}, errors.New("CL.PPROBE: the reply is not five integers")
	}
	l.Over, l.RetryAfter = probe[0] != 0, milliseconds(probe[3])
	return l, nil
}

// milliseconds converts a time of a reply, in which -1 means none.
func milliseconds(n int64) time.Duration { return time.Duration(max(n, 0)) * time.Millisecond }

// keyRule returns the whole limit, without its headroom, in tokens of scale hits.
func keyRule(lim *rules.Limit, scale int64) (rule keyrule.Rule, err error) {
	rule = keyrule.Rule{
		Window: lim.Algorithm != limiter.GCRA, Kind: windowKinds[lim.Algorithm],
		Burst: lim.Burst / scale, Count: lim.Count / scale, PeriodMs: lim.Period.Milliseconds(),
	}
	if lim.Calendar != 0 {
		rule.Calendar, err = calendar.Parse([]byte(lim.PeriodName()))
	}
	return rule, err
}
