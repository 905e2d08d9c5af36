package resp

// NextThrottle takes the call of CL.THROTTLE that buf begins with, if it is a multibulk command of 5
// or 6 words that is all there, with a key of less than 1,000 bytes and unsigned integers of 1 to 8
// digits. It returns the key, a sub-slice of buf, and the number of bytes it is done with, and puts
// max_burst, count, period and quantity into integers. For anything else that number is 0 and
// integers mean nothing.
//
// Deprecated: Use NextShortCall and ShortLimit.Parse, which take more forms.
func (p *Parser) NextThrottle(buf []byte, integers *[4]int64) (key []byte, n int) {
	command, arguments, head := p.NextShortCall(buf)
	if command != ShortThrottle {
		return nil, 0
	}
	if key, n = parsePlain(buf[head:], arguments, integers); n == 0 {
		return nil, 0
	}
	return key, head + n
}

// NextThrottleAll parses the head of a call of CL.MTHROTTLE with 2 to 19 limits. It returns the
// number of limits, which NextLimit parses, and the length of the head. For anything else the length
// is 0.
//
// Deprecated: Use NextShortCall.
func (p *Parser) NextThrottleAll(buf []byte) (limits, n int) {
	command, arguments, n := p.NextShortCall(buf)
	if command != ShortMThrottle {
		return 0, 0
	}
	return arguments / LimitArguments, n
}

// NextLimit parses a limit of CL.MTHROTTLE with a key of less than 100 bytes and unsigned integers of
// 1 to 8 digits. It returns the number of bytes, or 0 for anything else.
//
// Deprecated: Use ShortLimit.Parse, which takes more forms.
func NextLimit(buf []byte, integers *[4]int64) (key []byte, n int) {
	if key, n = parsePlain(buf, LimitArguments, integers); len(key) >= 100 {
		return nil, 0
	}
	return key, n
}

func parsePlain(buf []byte, arguments int, integers *[4]int64) (key []byte, n int) {
	var l ShortLimit
	if n = l.Parse(buf, arguments); n == 0 || l.extended {
		return nil, 0
	}
	*integers = l.Integers
	return l.Key, n
}
