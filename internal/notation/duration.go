package notation

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// units are in the order in which FormatDuration tries them.
var units = [...]struct {
	name, word string // the word stands for one of the unit
	length     time.Duration
}{
	{"d", "d", 24 * time.Hour}, // a day is the calendar's
	{"h", "hour", time.Hour},
	{"m", "minute", time.Minute},
	{"s", "second", time.Second},
	{"ms", "ms", time.Millisecond},
}

// ParseDuration reads a length of time from 1 ms to 100 years, such as 90s or 1h. An error is the
// rest of a sentence that begins with the name of the value.
func ParseDuration(word string) (time.Duration, error) {
	name := strings.TrimLeft(Lower(word), "0123456789")
	digits := word[:len(word)-len(name)]
	for _, unit := range units {
		if digits == "" && (name == unit.name || name == unit.word) {
			return unit.length, nil
		}
		if name == unit.name {
			n, err := strconv.ParseInt(digits, 10, 64)
			if err != nil || n < 1 || n > int64(maxPeriod/unit.length) {
				return 0, fmt.Errorf("must be from 1 ms to 100 years, not %.40q", word)
			}
			return time.Duration(n) * unit.length, nil
		}
	}
	return 0, fmt.Errorf("must be a whole number of ms, s, m, h or d, such as 15m, not %.40q", word)
}

// FormatDuration writes whole milliseconds in the largest unit that divides them.
func FormatDuration(d time.Duration) string {
	i := 0
	for i < len(units)-1 && d%units[i].length != 0 {
		i++
	}
	return strconv.FormatInt(int64(d/units[i].length), 10) + units[i].name
}
