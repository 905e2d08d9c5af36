package limiter

import (
	"strconv"
	"time"

	"github.com/cellserver/cellserver/internal/rule/caller"
	"github.com/cellserver/cellserver/internal/rule/keyrule"
)

// Stored keys outlive the program that wrote them, and instances of different versions share them,
// so this format must not change:
//
//	rl:{alice}:login:5/1h          GCRA: count/period
//	rl:{alice}:quota:w/24h         Window: w/period
//	rl:{alice}:quota:w/month       with a Calendar; in a Zone, w/month@Europe/Berlin
//	rl:{alice}:quota:w/month:15    with a FirstDay; in a Zone, w/month:15@Europe/Berlin
//	rl:{alice}:search:s/1m         Sliding: s/period
//	rl:{alice}:login:l/15m         Log: l/period
//	rl:{alice}:export:c            Concurrency
//	rl:{alice%p03}:api:900/1s/8    part 3 of a limit that is split in 8
//
// Keys and names are percent-encoded. A percent sign that no upper-case hex digit follows cannot
// come from that encoding, so it marks the special forms: %p for a part, %h for a hashed text, and
// %e for the empty Key, since "{}" is no hash tag.

// maxPlainBytes is the longest encoded Key or Name that is stored as text.
const maxPlainBytes = 96

// whole stands for a limit that is not split, in place of a part's number.
const whole = -1

var algorithmLetters = [...]byte{Window: 'w', Sliding: 's', Log: 'l'}

// appendKey appends the stored key of a limit, or of one part of it.
func appendKey(b []byte, prefix string, lim *Limit, part int) []byte {
	if lim.Verbatim {
		return append(b, lim.Key...)
	}
	b = append(append(b, prefix...), '{')
	b = appendText(b, lim.Key, &plainInKey)
	if part != whole {
		b = append(b, '%', 'p', byte('0'+part/10), byte('0'+part%10))
	}
	b = append(b, '}', ':')
	b = append(appendText(b, lim.Name, &plainInName), ':')
	switch lim.Algorithm {
	case Concurrency:
		return append(b, 'c')
	case GCRA:
		b = strconv.AppendInt(b, lim.Count, 10)
	default:
		b = append(b, algorithmLetters[lim.Algorithm])
	}
	if b = append(b, '/'); lim.Calendar != 0 {
		b = keyrule.AppendCalendar(b, lim.Calendar.String(), lim.FirstDay, lim.Zone)
	} else {
		b = appendPeriod(b, lim.Period)
	}
	if part != whole {
		b = strconv.AppendInt(append(b, '/'), int64(lim.Split), 10)
	}
	return b
}

// The bytes that stand for themselves. The braces delimit a Key, so it may keep its colons.
var plainInKey, plainInName = printableExcept("%{}"), printableExcept("%{}:")

func printableExcept(special string) (plain [256]bool) {
	for c := '!'; c <= '~'; c++ {
		plain[c] = true
	}
	for _, c := range special {
		plain[c] = false
	}
	return plain
}

func appendText(b []byte, text string, plain *[256]bool) []byte {
	if text == "" {
		return append(b, "%e"...)
	}
	start := len(b)
	if len(text) <= maxPlainBytes {
		const hex = "0123456789ABCDEF"
		for i := range len(text) {
			if c := text[i]; plain[c] {
				b = append(b, c)
			} else {
				b = append(b, '%', hex[c>>4], hex[c&15])
			}
		}
		if len(b)-start <= maxPlainBytes {
			return b
		}
	}
	return caller.AppendHash(b[:start], text)
}

// prefixOf returns the prefix of a limit's key. A policy's limits have keys only in this process,
// under a prefix that no Config can have.
func (l *Limiter) prefixOf(s *Status) string {
	if s.Policy != "" {
		return "{}"
	}
	return l.config.Prefix
}

func appendPeriod(b []byte, period time.Duration) []byte {
	count, unit := period/time.Millisecond, "ms"
	switch {
	case period%time.Hour == 0:
		count, unit = period/time.Hour, "h"
	case period%time.Minute == 0:
		count, unit = period/time.Minute, "m"
	case period%time.Second == 0:
		count, unit = period/time.Second, "s"
	}
	return append(strconv.AppendInt(b, int64(count), 10), unit...)
}
