package policy

import (
	"bytes"
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/rule/calendar"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
	"github.com/cellserver/cellserver/resp"
)

// An extra is a top-up. One on a calendar limit belongs to one count: it applies only in the period to
// which it has followed that count, and ends no later than that period. So no change, not even of the
// file, can grant it twice. Its value is these words, with times in Unix ms:
//
//	amount given-end end period sum gone largest-sum latest-end series [period,end,tokens ...]
//
// Release 0.5.0 reads the amount, and stores only the first word or two. If it has moved the assignment's
// end, the third word differs from that, and the words after the second no longer hold.
type extra struct {
	sum      int64  // as the command gave it
	gone     int64  // what earlier periods have had of it
	givenEnd int64  // by the command, or limitstate.Lasting, which is stored as 0
	end      int64  // of the assignment
	period   string // as in the key of its counter, or noCalendar; "" if 0.5.0 has stored it
	left     []leftPeriod

	largestSum, latestEnd int64 // that it has had
	series                int64 // when its first sum was sent; later sums keep it, and a new top-up does not
}

// amount returns by how much the extra raises its limit.
func (x *extra) amount() int64 { return max(0, x.sum-x.gone) }

// spendable returns how much of the extra its period can have used. That is more than the amount if a
// late webhook has lowered the sum.
func (x *extra) spendable() int64 { return max(0, max(x.sum, x.largestSum)-x.gone) }

// A leftPeriod is a period that an extra has left while it was still running. Its counter has the
// tokens that were spent there, so they become part of the amount again if the extra returns.
type leftPeriod struct {
	period      string
	end, tokens int64
}

const (
	// noCalendar is the period of an extra that raises each window of any limit outside the calendar.
	noCalendar = "-"
	// maxValueBytes is the length that an assignment's value can have.
	maxValueBytes = 255

	nanosPerMilli = 1_000_000
)

func periodOf(l *Limit) string {
	if l.Rule.Calendar == nil {
		return noCalendar
	}
	return l.Rule.PeriodString()
}

// endOf returns the end of a calendar's running period, in Unix ms.
func endOf(c *gcra.Calendar, now int64) int64 { return c.End(now) / nanosPerMilli }

// isPeriodOf reports whether a stored period is that of a limit.
func isPeriodOf(period []byte, l *Limit) bool {
	if l.Rule.Calendar == nil {
		return string(period) == noCalendar
	}
	if at := len(l.KeySuffix) - len(period); at > 0 && l.KeySuffix[at-1] == '/' && l.KeySuffix[at:] == string(period) {
		return true // the usual case, without the cost of parsing
	}
	c, err := calendar.Parse(period)
	return err == nil && calendar.Same(c, l.Rule.Calendar)
}

// cutWord cuts off the first word of a value.
func cutWord(value []byte) (word, rest []byte) {
	if i := bytes.IndexByte(value, ' '); i >= 0 {
		return value[:i], value[i+1:]
	}
	return value, nil
}

// number returns 0 for a word that is no number above 0. A client can store any bytes with SET.
func number(word []byte) int64 {
	if n, isInteger := resp.ParseInt(word); isInteger {
		return max(0, n)
	}
	return 0
}

// cutPeriod returns the words of an extra that a decision needs, and those after them.
func cutPeriod(a *limitstate.Assignment) (amount, givenEnd, period, rest []byte) {
	amount, rest = cutWord(a.Value)
	givenEnd, rest = cutWord(rest)
	end, rest := cutWord(rest)
	if number(end) != a.EndMillis {
		return amount, givenEnd, nil, nil
	}
	period, rest = cutWord(rest)
	return amount, givenEnd, period, rest
}

// raises returns the amount of an extra, and whether it applies to a limit, which may be nil.
func raises(a *limitstate.Assignment, l *Limit, now int64) (amount []byte, applies bool) {
	amount, givenEnd, period, _ := cutPeriod(a)
	switch {
	case l == nil || !l.Rule.Window:
		return amount, false
	case len(period) > 0:
		return amount, isPeriodOf(period, l) && !hasEndMoved(a, givenEnd, l.Rule.Calendar, now)
	case l.Rule.Calendar == nil: // only a calendar can have cut the given end short
		return amount, number(givenEnd) == a.EndMillis
	}
	return amount, a.EndMillis <= endOf(l.Rule.Calendar, now)
}

// hasEndMoved reports whether an extra was to end with its period, and other zone data has moved that end.
func hasEndMoved(a *limitstate.Assignment, givenEnd []byte, c *gcra.Calendar, now int64) bool {
	return c != nil && c.Zone != nil && number(givenEnd) != a.EndMillis && endOf(c, now) != a.EndMillis
}

func readExtra(a *limitstate.Assignment) extra {
	amount, givenEnd, period, rest := cutPeriod(a)
	var numbers [5]int64
	for i := range numbers {
		var word []byte
		word, rest = cutWord(rest)
		numbers[i] = number(word)
	}
	x := extra{
		sum: cmp.Or(numbers[0], number(amount)), gone: numbers[1], largestSum: numbers[2], latestEnd: max(numbers[3], a.EndMillis),
		givenEnd: cmp.Or(number(givenEnd), limitstate.Lasting), end: a.EndMillis, period: string(period), series: numbers[4],
	}
	for word := range bytes.FieldsSeq(rest) {
		if parts := bytes.Split(word, []byte(",")); len(parts) == 3 {
			x.left = append(x.left, leftPeriod{string(parts[0]), number(parts[1]), number(parts[2])})
		}
	}
	return x
}

// assignment returns the extra as it is stored. It forgets the oldest periods that do not fit, whose
// tokens then stay spent.
func (x *extra) assignment(subject []byte) limitstate.Assignment {
	head := fmt.Sprintf("%d %d %d %s %d %d %d %d %d",
		x.amount(), x.givenEnd%limitstate.Lasting, x.end, x.period, x.sum, x.gone, x.largestSum, x.latestEnd, x.series)
	for left := x.left; ; left = left[1:] {
		words := []string{head}
		for _, p := range left {
			words = append(words, fmt.Sprintf("%s,%d,%d", p.period, p.end, p.tokens))
		}
		if value := strings.Join(words, " "); len(value) <= maxValueBytes || len(left) == 0 {
			return limitstate.Assignment{Subject: subject, Value: []byte(value), EndMillis: x.end}
		}
	}
}

// ShownValue returns the value of an assignment for people, which for an extra is the amount that its
// command gave.
func ShownValue(a limitstate.Assignment) []byte {
	if _, _, isExtra := ToppedUp(a.Subject); isExtra {
		return strconv.AppendInt(nil, readExtra(&a).sum, 10)
	}
	return a.Value
}
