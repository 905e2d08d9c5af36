package resp

import "encoding/binary"

// A ShortCommand is a command that NextShortCall recognizes.
type ShortCommand uint8

// The commands. The zero ShortCommand is none.
const (
	ShortThrottle  ShortCommand = iota + 1 // CL.THROTTLE
	ShortPThrottle                         // CL.PTHROTTLE
	ShortMThrottle                         // CL.MTHROTTLE with 2 to 19 limits
)

// LimitArguments is how many arguments a limit has: key, max_burst, count, period and quantity.
const LimitArguments = 5

// Heads of calls, in lower case and with 0 for each digit of the number of words.
const (
	throttleCall  = "*0\r\n$11\r\ncl.throttle\r\n"
	pthrottleCall = "*0\r\n$12\r\ncl.pthrottle\r\n"
	mthrottleCall = "*00\r\n$12\r\ncl.mthrottle\r\n"
)

// A headPattern matches a head by three words that may overlap.
type headPattern struct {
	words, ignored [3]uint64 // ignored: the digits of the number of words, and the case of letters
}

var throttlePattern, pthrottlePattern, mthrottlePattern = patternOf(throttleCall), patternOf(pthrottleCall), patternOf(mthrottleCall)

func patternOf(head string) (p headPattern) {
	ignored := make([]byte, len(head))
	for i, c := range []byte(head) {
		switch {
		case c == '0':
			ignored[i] = 0xff
		case c >= 'a':
			ignored[i] = 'a' - 'A'
		}
	}
	for i, at := range []int{0, 8, len(head) - 8} {
		p.words[i], p.ignored[i] = word(head[at:]), binary.LittleEndian.Uint64(ignored[at:])
	}
	return p
}

func (p *headPattern) matches(first, second, last uint64) bool {
	return (first^p.words[0])&^p.ignored[0]|(second^p.words[1])&^p.ignored[1]|(last^p.words[2])&^p.ignored[2] == 0
}

// NextShortCall parses the head of the call at the start of buf, if it is a multibulk command that
// rate limiters send all the time. It returns the command, its number of arguments and the length of
// the head. [ShortLimit.Parse] takes the arguments: 4 or 5 of a single limit, or LimitArguments for
// each limit of CL.MTHROTTLE. If either returns a length of 0, whether the input is valid or not,
// parse the whole call with Next. For a call that they take, Next would give the same result.
//
// A server of small commands spends much of its time on recognizing its input. This way a call costs
// half of what it costs to list, look up and parse its words, since no byte is looked at twice.
func (p *Parser) NextShortCall(buf []byte) (command ShortCommand, arguments, n int) {
	if len(buf) < len(mthrottleCall) || p.need > 0 || !p.Limits.allowShortCalls() {
		return 0, 0, 0
	}
	first, second := binary.LittleEndian.Uint64(buf), binary.LittleEndian.Uint64(buf[8:])
	words := first>>8&0xff - '0'
	switch {
	case words-5 <= 1 && throttlePattern.matches(first, second, binary.LittleEndian.Uint64(buf[len(throttleCall)-8:])):
		return ShortThrottle, int(words - 1), len(throttleCall)
	case words-5 <= 1 && pthrottlePattern.matches(first, second, binary.LittleEndian.Uint64(buf[len(pthrottleCall)-8:])):
		return ShortPThrottle, int(words - 1), len(pthrottleCall)
	case words-1 < 9 && mthrottlePattern.matches(first, second, binary.LittleEndian.Uint64(buf[len(mthrottleCall)-8:])):
		ones := first>>16&0xff - '0'
		if words = words*10 + ones; ones <= 9 && words%LimitArguments == 1 && int(words) <= p.Limits.MaxArgs {
			return ShortMThrottle, int(words - 1), len(mthrottleCall)
		}
	}
	return 0, 0, 0
}

// checkCall is the head of a CL.CHECK with one policy.
const checkCall = "*4\r\n$8\r\ncl.check\r\n"

var checkPattern = patternOf(checkCall)

// NextShortCheck parses the call at the start of buf if it is CL.CHECK id policy quantity, with words of
// less than 100 bytes. It returns its length, or 0 if the input is for Next, which would give the same words.
func (p *Parser) NextShortCheck(buf []byte, words *[4][]byte) (n int) {
	if len(buf) < len(checkCall) || p.need > 0 || !p.Limits.allowShortCalls() {
		return 0
	}
	first, second := binary.LittleEndian.Uint64(buf), binary.LittleEndian.Uint64(buf[8:])
	if !checkPattern.matches(first, second, binary.LittleEndian.Uint64(buf[len(checkCall)-8:])) {
		return 0
	}
	words[0] = buf[8:16:16]
	if taken, n := shortArgs(buf, len(checkCall), words[1:], maxShortKey); taken == 3 {
		return n
	}
	return 0
}

// allowShortCalls reports whether none of the limits can stand against a call in the short form.
func (l *Limits) allowShortCalls() bool {
	return l.MaxArgs >= 6 && l.MaxBulkBytes >= maxShortKey && !l.Unauthenticated
}

func word(text string) uint64 { return binary.LittleEndian.Uint64([]byte(text)) }
