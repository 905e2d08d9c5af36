package notation

import (
	"errors"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/rule/calendar"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
)

// These bounds are the library's, so that a client can apply any rule itself in an outage.
const (
	maxTokens = 1_000_000_000_000_000
	maxPeriod = 100 * 365 * 24 * time.Hour
)

// A Rule is a limit without a name or a key.
type Rule struct {
	Count    int64          // 0 refuses every call; MaxCount if Unlimited
	Burst    int64          // Count, unless the rule is a bucket with another
	Period   time.Duration  // 0 with a Calendar
	Calendar *gcra.Calendar // must not be changed
	Window   bool           // any algorithm but a bucket
	Kind     gcra.WindowKind

	Unlimited bool // it counts, and refuses nothing
	NamesDay  bool // it is a month with a first day, even the 1st, so a billing day does not move it

	// Concurrent says that Count limits the requests in flight. Such a rule has no period.
	Concurrent bool
}

// MaxCount returns the largest count that the rule's period and algorithm allow.
func (r Rule) MaxCount() int64 {
	switch {
	case r.Concurrent:
		return limitstate.MaxPermits
	case r.Kind == gcra.Log:
		return limitstate.MaxLogCount
	case r.Calendar != nil:
		return min(maxTokens, int64(calendar.Shortest(r.Calendar.Period)))
	}
	return min(maxTokens, int64(r.Period))
}

// WithCount returns the rule with another count, which is also its burst.
func (r Rule) WithCount(count int64) Rule {
	r.Count, r.Burst = count, count
	return r
}

func (r *Rule) check() error {
	switch {
	case r.Window && r.Period%time.Second != 0:
		return errors.New("the period of a window, sliding counter or log must be whole seconds")
	case r.Kind == gcra.Log && r.Count > r.MaxCount():
		return errors.New("the count of a log is at most 1000; use sliding for more")
	case r.Count > r.MaxCount():
		return errors.New("the rate is above one token a nanosecond")
	case float64(r.Burst)*float64(r.Period) > float64(maxPeriod)*float64(r.Count):
		return errors.New("the burst would take over 100 years to refill")
	}
	return nil
}

// Limit returns the rule as CL.PTHROTTLE has it. For an unlimited rule it is the largest limit that can
// be counted, and the caller must ignore its refusals.
func (r Rule) Limit() gcra.Limit {
	limit := gcra.Limit{
		MaxBurst: r.Burst - 1, Count: r.Count, Period: r.Period.Milliseconds(), Unit: gcra.Milliseconds,
		Window: r.Window, Kind: r.Kind, Calendar: r.Calendar,
	}
	if r.Count == 0 && !r.Window && !r.Concurrent { // a bucket needs a rate, and at the highest one a charge leaves no lasting key
		limit.Count = r.MaxCount()
	}
	return limit
}

// OfLimit returns the rule for the limit of a call, which is on permits if it has no period. Commands
// take some limits that Parse refuses, such as a window of 500 ms. It fails for a period that is too long
// for a Rule.
func OfLimit(limit gcra.Limit) (r Rule, ok bool) {
	r = Rule{Count: limit.Count, Burst: limit.Count}
	unit := time.Second
	if limit.Unit == gcra.Milliseconds {
		unit = time.Millisecond
	}
	switch {
	case limit.Window:
		r.Window, r.Kind, r.Calendar = true, limit.Kind, limit.Calendar
	case limit.Period == 0:
		r.Concurrent = true
	case limit.MaxBurst < 0: // it refuses every call, whatever its rate
		r = r.WithCount(0)
	default:
		r.Burst = limit.MaxBurst + 1
	}
	if r.Calendar == nil {
		r.Period = time.Duration(limit.Period) * unit
	}
	return r, limit.Period <= math.MaxInt64/int64(unit)
}

// String returns the canonical text, which is the same for rules that count alike.
func (r Rule) String() string {
	text := strconv.FormatInt(r.Count, 10)
	if r.Unlimited {
		text = "unlimited"
	}
	if r.Concurrent {
		return text + " concurrent"
	}
	text += "/" + r.PeriodString()
	switch {
	case r.Window && r.Calendar == nil:
		text += " " + Lower(r.Kind.String())
	case r.Burst != r.Count:
		text += " burst " + strconv.FormatInt(r.Burst, 10)
	}
	return text
}

// Stored returns a text from which Parse makes the same Rule. Unlike String, it keeps month:1.
func (r Rule) Stored() string {
	if r.NamesDay && r.Calendar.FirstDay <= 1 && r.Calendar.FirstSecond == 0 {
		return strings.Replace(r.String(), "/month", "/month:1", 1)
	}
	return r.String()
}

// PeriodString returns the period as String writes it.
func (r Rule) PeriodString() string {
	if r.Calendar == nil {
		return FormatDuration(r.Period)
	}
	name := r.Calendar.String()
	period := r.Calendar.Period.String()
	return Lower(period) + name[len(period):]
}

// AtMidnight returns the rule without the time of a billing day, so that Parse can read its text.
func (r Rule) AtMidnight() Rule {
	if c := r.Calendar; c != nil && c.FirstSecond > 0 {
		r.Calendar = calendar.At(c, 0)
	}
	return r
}
