package calendar

import (
	"bytes"

	"github.com/cellserver/cellserver/gcra"
)

// Parse is ParseInRule for a period that a server has stored or shown, which can also be a month that
// begins at a time of day, such as MONTH:15T18:30:07@Europe/Berlin. It allocates such a Calendar.
func Parse(word []byte) (*gcra.Calendar, error) {
	name, _, _ := bytes.Cut(word, []byte("@"))
	colon := bytes.IndexByte(name, ':')
	if colon < 0 {
		return ParseInRule(word)
	}
	var buffer [64]byte
	plain, second, err := CutTime(append(buffer[:0], word[:colon+1]...), word[colon+1:])
	if err != nil {
		return nil, err
	}
	c, err := ParseInRule(plain)
	if err != nil || second == 0 {
		return c, err
	}
	return At(c, second), nil
}

// CutTime appends a billing day such as 15T18:30@Europe/Berlin without its time, and returns that as a
// second of the day. It checks only the time.
func CutTime(b, cycle []byte) (plain []byte, second int, err error) {
	name, _, _ := bytes.Cut(cycle, []byte("@"))
	at := bytes.IndexAny(name, "Tt")
	if at < 0 {
		return append(b, cycle...), 0, nil
	}
	clock := name[at+1:]
	if len(clock) != len("18:30") && len(clock) != len("18:30:07") {
		return nil, 0, ErrTime
	}
	for i, most := range [...]int{23, 59, 59} {
		second *= 60
		if start := i * len("18:"); start < len(clock) {
			tens, ones := int(clock[start]-'0'), int(clock[start+1]-'0') // any other byte wraps around to above 9
			lacksColon := i > 0 && clock[start-1] != ':'
			if lacksColon || ones > 9 || 10*tens+ones > most {
				return nil, 0, ErrTime
			}
			second += 10*tens + ones
		}
	}
	return append(append(b, name[:at]...), cycle[len(name):]...), second, nil
}

// At returns a copy of a month that begins at another second of its day. The copy has no Cache, since
// few callers share it.
func At(month *gcra.Calendar, second int) *gcra.Calendar {
	return &gcra.Calendar{Period: month.Period, Zone: month.Zone, FirstDay: month.FirstDay, FirstSecond: second}
}
