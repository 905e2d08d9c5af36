package accesslog

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/cellserver/cellserver/internal/plansync"
)

// Times outside these years are placeholders or other numbers, and the engine cannot count at all of them.
const firstYear, lastYear = 1990, 2150

var (
	// unixTime has ten digits of seconds, and may go on with milli-, micro- or nanoseconds.
	unixTime     = regexp.MustCompile(`^(1\d{9}|2[1-9]\d{8})((?:\d{3}){0,3})(?:[.,](\d+))?$`)
	exponentTime = regexp.MustCompile(`^(\d)\.(\d{9})(\d*)[eE]\+?(?:0?9|12|15|18)$`)
	dayAndClock  = regexp.MustCompile(`^(.+?)(?:T|,? +)(\d\d?:\d\d)(:\d\d(?:[.,]\d+)?)?[ \x{202f}]?([AP]M|[ap]m)? ?` +
		`(Z|UTC|GMT)?(?:([-+]\d\d):?(\d\d)?(?: [A-Z]+)?)?$`)
)

// A clock reads time stamps, and remembers the last few, which a busy log repeats.
type clock struct {
	recent    [4]knownStamp // the newest first
	lacksZone bool
}

type knownStamp struct {
	text  string
	nanos int64
}

// read fails with errTime, or with another error if the day and the month cannot be told apart.
func (c *clock) read(stamp []byte) (int64, error) {
	for _, known := range &c.recent {
		if len(stamp) > 0 && string(stamp) == known.text {
			return known.nanos, nil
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
	c.recent[0] = knownStamp{text, t.UnixNano()}
	return t.UnixNano(), nil
}

func (c *clock) parse(text string) (time.Time, error) {
	if !strings.Contains(text, ":") {
		return parseUnix(text)
	}
	for _, layout := range []string{"02/Jan/2006:15:04:05 -0700", time.RFC3339} {
		if t, err := time.Parse(layout, text); err == nil {
			return t, nil
		}
	}
	parts := dayAndClock.FindStringSubmatch(text)
	if parts == nil {
		return time.Time{}, errTime
	}
	day, err := plansync.ParseDay(parts[1])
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
func parseUnix(text string) (time.Time, error) {
	if strings.ContainsAny(text, "eE") {
		text = exponentTime.ReplaceAllString(text, "$1$2.${3}0")
	}
	parts := unixTime.FindStringSubmatch(text)
	if parts == nil {
		return time.Time{}, errTime
	}
	nanos, err := strconv.ParseInt((parts[1] + parts[2] + parts[3] + "000000000")[:19], 10, 64)
	return time.Unix(0, nanos), err
}
