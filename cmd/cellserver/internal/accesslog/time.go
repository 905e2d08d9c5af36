package accesslog

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/cellserver/cellserver/internal/policy/plansync"
)

// Times outside these years are placeholders or other numbers, and the engine cannot count at all of them.
const firstYear, lastYear = 1990, 2150

var (
	exponentTime = regexp.MustCompile(`^(\d)\.(\d{9})(\d*)[eE]\+?(?:0?9|12|15|18)$`)
	ordinalDay   = regexp.MustCompile(`(\d)(?:st|nd|rd|th)`)
	dayAndClock  = regexp.MustCompile(`^(.+?)(?:T| @ | - |,? +)(\d\d?:\d\d)(:\d\d(?:[.,]\d+)?)?[ \x{202f}]?([AP]M|[ap]m)? ?` +
		`(Z|UTC|GMT)?(?:([-+]\d\d):?(\d\d)?(?: [A-Z]+)?)?$`)
)

// A clock reads time stamps. It remembers the last few minutes, so that for most stamps it reads only
// the seconds.
type clock struct {
	recent    [4]knownMinute // the newest first
	joined    []byte
	lacksZone bool
}

// A knownMinute has the text of a stamp before and after its seconds.
type knownMinute struct {
	before, after string
	nanos         int64
	hasSeconds    bool
}

func newKnownMinute(stamp string, t time.Time) knownMinute {
	for i := len(stamp) - 3; i >= 3; i-- {
		if stamp[i] == ':' && stamp[i-3] == ':' {
			if nanos, after, ok := cutSeconds([]byte(stamp[i+1:])); ok {
				return knownMinute{stamp[:i+1], stamp[len(stamp)-len(after):], t.UnixNano() - nanos, true}
			}
		}
	}
	return knownMinute{before: stamp, nanos: t.UnixNano()}
}

func (m *knownMinute) read(stamp []byte) (nanos int64, ok bool) {
	if len(stamp) < len(m.before) || string(stamp[:len(m.before)]) != m.before {
		return 0, false
	}
	if !m.hasSeconds {
		return m.nanos, len(stamp) == len(m.before)
	}
	nanos, after, ok := cutSeconds(stamp[len(m.before):])
	return m.nanos + nanos, ok && string(after) == m.after
}

// cutSeconds reads two digits, and a fraction if there is one.
func cutSeconds(text []byte) (nanos int64, rest []byte, ok bool) {
	if len(text) < 2 || !isDigits(text[:2]) || text[0] > '5' {
		return 0, nil, false
	}
	nanos, rest = cutFraction(text[2:], 1e9)
	return nanos + int64((text[0]-'0')*10+text[1]-'0')*1e9, rest, true
}

// cutFraction reads a text such as ".25" as a part of a unit, if it begins so.
func cutFraction(text []byte, unit int64) (part int64, rest []byte) {
	if len(text) < 2 || text[0] != '.' && text[0] != ',' || !isDigits(text[1:2]) {
		return 0, text
	}
	for rest = text[1:]; len(rest) > 0 && '0' <= rest[0] && rest[0] <= '9'; rest = rest[1:] {
		unit /= 10
		part += int64(rest[0]-'0') * unit
	}
	return part, rest
}

func isTimeOfDay(stamp []byte) bool { return len(stamp) > 3 && (stamp[1] == ':' || stamp[2] == ':') }

// readWithDate is like read, for a log in which the date may have a field of its own.
func (c *clock) readWithDate(stamp, date []byte) (int64, error) {
	if date != nil && isTimeOfDay(stamp) {
		c.joined = append(append(append(c.joined[:0], date...), ' '), stamp...)
		stamp = c.joined
	}
	return c.read(stamp)
}

// read fails with errTime, or with another error if the day and the month cannot be told apart.
func (c *clock) read(stamp []byte) (int64, error) {
	if bytes.IndexByte(stamp, ':') < 0 {
		return parseUnix(stamp)
	}
	for i := range c.recent {
		if nanos, ok := c.recent[i].read(stamp); ok {
			return nanos, nil
		}
	}
	text := string(stamp)
	t, err := c.parse(text)
	if errors.Is(err, plansync.ErrTwoDates) {
		return 0, fmt.Errorf("%q %w", text, err)
	}
	if err != nil || t.Year() < firstYear || t.Year() > lastYear {
		return 0, errTime
	}
	copy(c.recent[1:], c.recent[:])
	c.recent[0] = newKnownMinute(text, t)
	return t.UnixNano(), nil
}

func (c *clock) parse(text string) (time.Time, error) {
	text = strings.TrimSuffix(strings.TrimPrefix(text, "["), "]")
	for _, layout := range []string{"02/Jan/2006:15:04:05 -0700", time.RFC3339, "02/Jan/2006 15:04:05 -0700"} {
		if t, err := time.Parse(layout, text); err == nil {
			return t, nil
		}
	}
	for _, layout := range []string{time.DateTime, "02/Jan/2006:15:04:05", "02/Jan/2006 15:04:05", time.ANSIC} {
		if t, err := time.Parse(layout, text); err == nil {
			c.lacksZone = true
			return t, nil
		}
	}
	parts := dayAndClock.FindStringSubmatch(text)
	if parts == nil {
		return time.Time{}, errTime
	}
	day, err := plansync.ParseDay(ordinalDay.ReplaceAllString(parts[1], "$1"))
	if err != nil {
		return day, err
	}
	ofDay, half, utc, hours, minutes := parts[2]+cmp.Or(parts[3], ":00"), strings.ToUpper(parts[4]), parts[5], parts[6], parts[7]
	layout := "2006-01-02 15:04:05-0700"
	if half != "" {
		layout = "2006-01-02 3:04:05PM-0700"
	}
	c.lacksZone = c.lacksZone || utc+hours == ""
	return time.Parse(layout, day.Format("2006-01-02 ")+ofDay+half+cmp.Or(hours, "+00")+cmp.Or(minutes, "00"))
}

// parseUnix works on the digits, since a float would round the nanoseconds. It refuses what a spreadsheet
// has rounded, such as 1.77E+09, and what may be a date, such as 2026030412.
//
// It takes nine or ten digits of seconds, which may go on with milli-, micro- or nanoseconds.
func parseUnix(text []byte) (nanos int64, err error) {
	if len(text) > 1 && text[1] == '.' {
		text = exponentTime.ReplaceAll(text, []byte("$1$2.${3}0"))
	}
	digits := 0
	for ; digits < len(text) && '0' <= text[digits] && text[digits] <= '9'; digits++ {
		nanos = nanos*10 + int64(text[digits]-'0')
	}
	if digits < 9 || digits > 19 {
		return 0, errTime
	}
	hasNine := digits%3 == 0 && string(text[:2]) >= "64" // from firstYear on
	hasTen := digits%3 == 1 && (text[0] == '1' || text[0] == '2' && text[1] != '0')
	unit := [...]int64{1e9, 1e6, 1e3, 1}[(digits-9)/3]
	fraction, rest := cutFraction(text[digits:], unit)
	if len(rest) > 0 || !hasNine && !hasTen {
		return 0, errTime
	}
	return nanos*unit + fraction, nil
}
