package resp

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

var (
	shortNames  = []string{ShortThrottle: "CL.THROTTLE", ShortPThrottle: "CL.PTHROTTLE", ShortMThrottle: "CL.MTHROTTLE"}
	windowNames = []string{ShortFixed: "WINDOW", ShortSliding: "SLIDING", ShortLog: "LOG"}
)

// takeShort returns the words of the call that the short path finds in input, where that is a part of
// a larger buffer. limit may have been used before.
func takeShort(input []byte, limit *ShortLimit) (words []string, n int) {
	parser := Parser{Limits: DefaultLimits()}
	input = append(bytes.Clone(input), "\r\n9999999999999999\r\n$1\r\n1\r\n"...)[:len(input)]
	command, arguments, n := parser.NextShortCall(input)
	if n == 0 {
		return nil, 0
	}
	words = []string{shortNames[command]}
	for ; arguments > 0; arguments -= LimitArguments {
		size := limit.Parse(input[n:], min(arguments, LimitArguments))
		if size == 0 {
			return nil, 0
		}
		n += size
		words = append(words, string(limit.Key), windowNames[limit.Window]+fmt.Sprint(limit.Integers[0]))
		for _, integer := range limit.Integers[1:] {
			words = append(words, fmt.Sprint(integer))
		}
		words[len(words)-2] = string(limit.PeriodName) + words[len(words)-2]
	}
	return words, n
}

// checkShort holds what the short path takes against what Next and ParseInt make of the same input.
func checkShort(t *testing.T, input []byte, limit *ShortLimit) {
	t.Helper()
	got, size := takeShort(input, limit)
	if size == 0 {
		return
	}
	parser := Parser{Limits: DefaultLimits()}
	words, n, err := parser.Next(input, nil)
	var want []string
	for i, word := range words {
		integer, isInteger := ParseInt(word)
		switch {
		case i == 0:
			want = append(want, strings.ToUpper(string(word)))
		case i%LimitArguments == 1:
			want = append(want, string(word))
		case isInteger:
			want = append(want, fmt.Sprint(integer))
		case i%LimitArguments == 2:
			want = append(want, strings.ToUpper(string(word))+"0")
		case i%LimitArguments == 4 && limit.TakesPeriodName:
			want = append(want, string(word)+"0")
		default:
			want = append(want, "no integer")
		}
	}
	if len(want) == LimitArguments {
		want = append(want, "1")
	}
	if err != nil || n != size || !slices.Equal(got, want) {
		t.Fatalf("%.200q: %q of %d bytes, and by Next %q of %d, %v", input, got, size, want, n, err)
	}
}

func multibulk(call string) string {
	words := strings.Fields(call)
	text := fmt.Sprintf("*%d\r\n", len(words))
	for _, word := range words {
		text += fmt.Sprintf("$%d\r\n%s\r\n", len(word), word)
	}
	return text
}

var usualCalls = []string{
	"CL.THROTTLE user123 15 30 60",
	"CL.THROTTLE user123 15 30 60 2",
	"cl.pThrottle k 15 30 60000",
	"CL.PTHROTTLE k Sliding 100 60000 0",
	"CL.THROTTLE k WINDOW 100 60",
	"CL.THROTTLE k log 100 60 -1",
	"CL.THROTTLE k -1 +0 -0 +1234567",
	"CL.THROTTLE k 123456789 -12345678 1234567890 +123456789012345",
	"CL.THROTTLE k 9999999999999999 0000000000000001 -999999999999999 1234567812345678",
	"CL.MTHROTTLE a 1 2 3 4 b 1 2 3 4 c LOG +6 123456789 -8",
	"CL.MTHROTTLE a 1 2 3 4 " + strings.Repeat("k", 100) + " 5 6 7 8",
}

var unusualCalls = []string{
	"CL.THROTTLE k 12345678123456789 1 1",
	"CL.THROTTLE k + 1 1",
	"CL.THROTTLE k +-1 1 1",
	"CL.THROTTLE k 1 WINDOW 1",
	"CL.THROTTLE k 1 1 DAY",
	"CL.THROTTLE k WINDOW DAY 1",
	"CL.THROTTLE k WINDOW 1 1 DAY",
	"CL.THROTTLE k WINDOW 1 " + strings.Repeat("D", maxPeriodName+1),
	"CL.THROTTLE k WINDOWS 1 1",
	"CL.THROTTLE k SLIDINGS 1 1",
	"CL.THROTTLE k LO 1 1",
	"CL.PTHROTTLE k 1 1",
	"CL.PTHROTTLE k 1 1 1 1 1",
	"CL.MTHROTTLE k 1 1 1 1",
	"CL.MTHROTTLE a 1 1 1 1 b 1 1 1",
	"CL.PROBE k 1 1 1",
}

// calendarCalls are usual only with TakesPeriodName.
var calendarCalls = []string{
	"CL.THROTTLE k WINDOW 1 DAY",
	"CL.PTHROTTLE k window 100 month@Europe/Berlin 2",
	"CL.THROTTLE k SLIDING 1234567812345678 " + strings.Repeat("D", maxPeriodName) + " 1234567812345678",
	"CL.MTHROTTLE a WINDOW 2 YEAR 4 b 1 2 3 4 c WINDOW 6 WEEK@UTC 8",
}

func TestShortCallForms(t *testing.T) {
	for _, call := range slices.Concat(usualCalls, calendarCalls, unusualCalls) {
		if _, n := takeShort([]byte(multibulk(call)), &ShortLimit{TakesPeriodName: true}); (n > 0) == slices.Contains(unusualCalls, call) {
			t.Errorf("%s, with names of periods: %d bytes taken", call, n)
		}
	}
	for _, call := range slices.Concat(usualCalls, calendarCalls, unusualCalls) {
		if _, n := takeShort([]byte(multibulk(call)), new(ShortLimit)); (n > 0) != slices.Contains(usualCalls, call) {
			t.Errorf("%s: %d bytes taken", call, n)
		}
	}
}

// The short path takes keys and lists of limits up to its bounds, and no header that is written in an unusual way.
func TestShortCallBounds(t *testing.T) {
	withKey := func(length int) string { return multibulk("CL.THROTTLE " + strings.Repeat("k", length) + " 1 2 3") }
	withLimits := func(count int) string { return multibulk("CL.MTHROTTLE " + strings.Repeat("k 1 2 3 4 ", count)) }
	edited := func(old, new string) string { return strings.Replace(withKey(1), old, new, 1) }
	for input, isTaken := range map[string]bool{
		withKey(99):                                    true,
		withKey(100):                                   true,
		withKey(maxShortKey):                           true,
		withKey(maxShortKey + 1):                       false,
		withLimits(19):                                 true,
		withLimits(20):                                 false,
		withKey(1) + withKey(2):                        true,
		"\r\n" + withKey(1):                            false,
		"CL.THROTTLE k 1 2 3\r\n":                      false,
		edited("$1\r\nk", "$0\r\n"):                    true,
		edited("$1\r\nk", "$6\r\n\r\n$1\r\n"):          true,
		edited("$1\r\nk", "$01\r\nk"):                  false,
		edited("$1\r\n3", "$0\r\n"):                    false,
		edited("k\r\n", "k\rx"):                        true, // Next does not look at what ends an argument
		strings.Replace(withKey(99), "$99", "$099", 1): false,
	} {
		if _, n := takeShort([]byte(input), new(ShortLimit)); (n > 0) != isTaken {
			t.Errorf("%.80q: %d bytes taken, want the call taken: %v", input, n, isTaken)
		}
		checkShort(t, []byte(input), new(ShortLimit))
	}
}

// A command that has begun, and limits that not every short call keeps, are for Next.
func TestShortCallStandsBack(t *testing.T) {
	for _, text := range usualCalls {
		call := []byte(multibulk(text))
		begun := Parser{Limits: DefaultLimits()}
		if _, _, err := begun.Next(call[:10], nil); err != ErrIncomplete {
			t.Fatal(err)
		}
		for name, parser := range map[string]*Parser{
			"begun":           &begun,
			"unauthenticated": {Limits: UnauthenticatedLimits()},
			"few arguments":   {Limits: Limits{MaxArgs: 5, MaxBulkBytes: DefaultMaxBulkBytes}},
			"short arguments": {Limits: Limits{MaxArgs: DefaultMaxArgs, MaxBulkBytes: maxShortKey - 1}},
		} {
			if _, _, n := parser.NextShortCall(call); n != 0 {
				t.Errorf("%s: took %d bytes of %s, want none", name, n, text)
			}
		}
	}
}

// A call is taken as Next does, or left, whatever byte of it is changed and wherever it is cut. That
// holds for a new ShortLimit and for one that has just parsed nearly the same call.
func TestShortCallsAgreeWithNext(t *testing.T) {
	changes := []byte("\x00\n\r\x0e\x17 $*+,-./0123456789:WwPM\x80\xb0\xff")
	if testenv.All() {
		changes = make([]byte, 256)
		for i := range changes {
			changes[i] = byte(i)
		}
	}
	used := ShortLimit{TakesPeriodName: true}
	for _, call := range slices.Concat(usualCalls, calendarCalls, unusualCalls) {
		input := []byte(multibulk(call))
		check := func(variant []byte) {
			checkShort(t, variant, new(ShortLimit))
			checkShort(t, variant, &used)
			checkShort(t, input, &used)
		}
		for i := range input {
			check(input[:i])
			for _, change := range changes {
				changed := bytes.Clone(input)
				changed[i] = change
				check(changed)
			}
		}
	}
}

// A ShortLimit keeps a copy of the last arguments, since servers reuse their buffers.
func TestShortLimitInReusedBuffer(t *testing.T) {
	var limit ShortLimit
	buffer := make([]byte, 0, 100)
	for count := range int64(3) {
		input := append(buffer, strings.TrimPrefix(multibulk(fmt.Sprintf("k 5 %d 60", count)), "*4\r\n")...)
		if n := limit.Parse(input, 4); n != len(input) || limit.Integers != [4]int64{5, count, 60, 1} {
			t.Errorf("count %d: %v from %d bytes", count, limit.Integers, n)
		}
	}
}

// Nothing is read beyond the capacity, however close to it a call ends.
func TestShortCallAtTheEndOfTheBuffer(t *testing.T) {
	for _, call := range usualCalls[:9] {
		input := []byte(multibulk(call))
		for room := range len(input) + 20 {
			buf := append(make([]byte, 0, room), input[:min(room, len(input))]...)
			parser := Parser{Limits: DefaultLimits()}
			_, arguments, n := parser.NextShortCall(buf)
			if n > 0 {
				n += new(ShortLimit).Parse(buf[n:], arguments)
			}
			if taken := n == len(input); taken && room < len(input) || !taken && room >= len(input)+7 {
				t.Errorf("%s in %d bytes: %d of %d taken", call, room, n, len(input))
			}
		}
	}
}

func FuzzShortCall(f *testing.F) {
	for _, call := range slices.Concat(usualCalls, calendarCalls, unusualCalls) {
		f.Add([]byte(multibulk(call)), []byte(multibulk(usualCalls[0])))
	}
	f.Fuzz(func(t *testing.T, first, second []byte) {
		limit := ShortLimit{TakesPeriodName: true}
		for _, input := range [][]byte{first, second, first} {
			checkShort(t, input, &limit)
		}
	})
}
