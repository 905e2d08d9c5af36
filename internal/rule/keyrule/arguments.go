package keyrule

import (
	"strconv"
	"time"

	"github.com/cellserver/cellserver/gcra"
)

// InMilliseconds returns the arguments for CL.PTHROTTLE and its kin.
func (r Rule) InMilliseconds() gcra.Limit {
	if r.Window {
		return gcra.Limit{
			Window: true, Kind: r.Kind, Calendar: r.Calendar,
			Count: r.Capacity(), Period: r.PeriodMs, Unit: gcra.Milliseconds,
		}
	}
	return gcra.Limit{
		MaxBurst: r.Capacity() - 1, Count: r.Count, Period: r.PeriodMs, Unit: gcra.Milliseconds,
	}
}

// InSeconds returns the arguments for CL.THROTTLE and CL.MTHROTTLE. A rate whose period is not
// whole seconds is the same rate with a thousand times the count and the period.
func (r Rule) InSeconds() gcra.Limit {
	limit := r.InMilliseconds()
	limit.Unit = gcra.Seconds
	if limit.Period%1000 == 0 {
		limit.Period /= 1000
	} else {
		limit.Count *= 1000
	}
	return limit
}

// AppendArguments appends five words to a command: the key, the three of the limit, and the quantity.
// One allocation holds all five.
func AppendArguments(args []string, key []byte, limit gcra.Limit, quantity int64) []string {
	var buffer [256]byte
	var ends [5]int
	b := append(buffer[:0], key...)
	ends[0] = len(b)
	for i, n := range [...]int64{limit.MaxBurst, limit.Count, limit.Period, quantity} {
		switch {
		case i == 0 && limit.Window:
			b = append(b, limit.Kind.String()...)
		case i == 2 && limit.Calendar != nil:
			b = AppendCalendar(b, limit.Calendar.Period.String(), limit.Calendar.FirstDay, limit.Calendar.Zone)
		default:
			b = strconv.AppendInt(b, n, 10)
		}
		ends[i+1] = len(b)
	}
	text, start := string(b), 0
	for _, end := range ends {
		args = append(args, text[start:end])
		start = end
	}
	return args
}

// Words returns the three words of the limit alone, such as 19 100 60 or WINDOW 5 DAY.
func Words(limit gcra.Limit) []string { return AppendArguments(nil, nil, limit, 0)[1:4] }

// AppendCalendar appends a period's name, its first day unless that is the 1st, and its zone unless
// that is UTC.
func AppendCalendar(b []byte, period string, firstDay int, zone *time.Location) []byte {
	if b = append(b, period...); firstDay > 1 {
		b = strconv.AppendInt(append(b, ':'), int64(firstDay), 10)
	}
	if name := zone.String(); name != "UTC" { // a nil zone has that name too
		b = append(append(b, '@'), name...)
	}
	return b
}
