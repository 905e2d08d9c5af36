package resp

import (
	"encoding/binary"
	"math/bits"
)

const (
	// maxShortKey is what a header of three digits can say.
	maxShortKey = 999
	// wordDigits is how many digits can be read at once, and maxShortDigits how many in two words.
	wordDigits     = 8
	maxShortDigits = 2 * wordDigits
	// maxPeriodName is room for MONTH@ and the longest name of a time zone.
	maxPeriodName = 48
)

// A ShortWindow is a word that can take the place of max_burst.
type ShortWindow uint8

// The words. The zero ShortWindow says that max_burst is an integer.
const (
	ShortFixed   ShortWindow = iota + 1 // WINDOW
	ShortSliding                        // SLIDING
	ShortLog                            // LOG
)

// A ShortLimit is the arguments of one limit, in a call whose head NextShortCall has parsed. The zero
// ShortLimit is ready.
//
// Most calls differ from the one before only in their key. So reuse a ShortLimit, and leave its
// fields alone: if the other arguments are the same bytes as last time, Parse only compares them.
type ShortLimit struct {
	Key      []byte   // a sub-slice of the input
	Integers [4]int64 // max_burst, count, period and quantity; max_burst is 0 if Window is set
	Window   ShortWindow

	// TakesPeriodName, if set before the first Parse, lets a word that begins with a letter take the
	// place of a window's period. PeriodName is that word, or nil, and is valid until the next Parse.
	// With a PeriodName, the period in Integers is 0.
	TakesPeriodName bool
	PeriodName      []byte

	arguments int // 0: the fields are not those of text
	textBytes int
	text      [4*len("$16\r\n\r\n") + 3*maxShortDigits + maxPeriodName]byte // the arguments after the key
	name      [maxPeriodName]byte                                           // the memory of PeriodName
}

// Parse parses the limit at the start of buf, which has 4 or 5 arguments. With 4 the quantity is 1.
// It takes a key of less than 1,000 bytes and integers of up to 16 characters, and returns the number
// of bytes. For anything else, or a limit that is not all there, it returns 0 and l means nothing.
//
// It may look at bytes between the length of buf and its capacity, but takes nothing from there. A
// limit that ends within a few bytes of the capacity may be left to Next.
func (l *ShortLimit) Parse(buf []byte, arguments int) (n int) {
	if len(buf) < 8 {
		return 0
	}
	header := binary.LittleEndian.Uint64(buf)
	length, body := shortHeader(uint32(header))
	if body == 0 {
		length, body = threeDigitHeader(header)
	}
	end := body + length
	if body == 0 || end > len(buf) {
		return 0
	}
	l.Key = buf[body:end:end]
	n = end + len("\r\n") // any two bytes end an argument, as in Next
	if last := n + l.textBytes; arguments == l.arguments && last <= len(buf) && string(buf[n:last]) == string(l.text[:l.textBytes]) {
		return last
	}
	l.arguments = 0
	last := l.parseIntegers(buf[:cap(buf)], n, l.Integers[:arguments-1])
	if last == 0 || last > len(buf) {
		return 0
	}
	l.arguments, l.textBytes = arguments, copy(l.text[:], buf[n:last])
	return last
}

// parseIntegers parses the arguments after the key, which begin at n, and returns where they end, or 0.
func (l *ShortLimit) parseIntegers(room []byte, n int, integers []int64) (end int) {
	l.Window, l.PeriodName, l.Integers[3] = 0, nil, 1
	for i := range integers {
		if len(room)-n < len(shortInteger{}) {
			return 0
		}
		argument := (*shortInteger)(room[n : n+len(shortInteger{})])
		// The length, less 1, is in the second byte. The rotation moves any other difference above it.
		more := bits.RotateLeft32(binary.LittleEndian.Uint32(argument[:])-oneDigitHeader, -8)
		text := binary.LittleEndian.Uint64(argument[len("$8\r\n"):])
		digits := lastDigits(text, uint(more)+1)
		if more < wordDigits && areDigits(digits) {
			integers[i] = number(digits)
			n += len("$1\r\n0\r\n") + int(more)
			continue
		}
		size := l.parseExtended(room[n:], i)
		if size == 0 {
			return 0
		}
		n += size
	}
	return n
}

const oneDigitHeader = '$' | '1'<<8 | '\r'<<16 | '\n'<<24

// A shortInteger is an argument of 1 to 8 digits, and after a shorter one whatever follows it.
type shortInteger [len("$8\r\n12345678\r\n")]byte

// parseExtended parses the i-th argument after the key if it has a sign, has 9 to 16 characters or
// names a window or a period. room is at least as long as a shortInteger. It returns the number of bytes, or 0.
func (l *ShortLimit) parseExtended(room []byte, i int) (n int) {
	length, body := shortHeader(binary.LittleEndian.Uint32(room))
	n = body + length + len("\r\n")
	if i == 2 && l.Window != 0 && l.TakesPeriodName && uint(length-1) < maxPeriodName && n <= len(room) && room[body]|('a'-'A')-'a' < 26 {
		l.PeriodName, l.Integers[i] = l.name[:copy(l.name[:], room[body:body+length])], 0
		return n
	}
	if uint(length-1) >= maxShortDigits || n > len(room) {
		return 0
	}
	text := binary.LittleEndian.Uint64(room[body:])
	sign := int64(1)
	switch first := byte(text); {
	case (first == '+' || first == '-') && length > 1:
		sign, text = int64(','-int8(first)), text&^0xff|'0' // the comma lies between the two
	case first > '9' && i == 0:
		if l.Window, l.Integers[0] = windowOf(text, length), 0; l.Window == 0 {
			return 0
		}
		return n
	}
	var high, low uint64
	if length <= wordDigits {
		low = lastDigits(text, uint(length))
		l.Integers[i] = sign * number(low)
	} else {
		high = lastDigits(text, uint(length-wordDigits))
		low = lastDigits(binary.LittleEndian.Uint64(room[body+length-wordDigits:]), wordDigits)
		l.Integers[i] = sign * (number(high)*100_000_000 + number(low))
	}
	if !areDigits(high) || !areDigits(low) {
		return 0
	}
	return n
}

var windowWords = [...]uint64{word("window\x00\x00"), word("sliding\x00"), word("log\x00\x00\x00\x00\x00")}

// windowOf returns the window that the first length bytes of text name in any case, or 0.
func windowOf(text uint64, length int) ShortWindow {
	lower := (text | eachByte*('a'-'A')) & (1<<(8*uint(length)) - 1)
	for i, name := range windowWords {
		if lower == name {
			return ShortFixed + ShortWindow(i)
		}
	}
	return 0
}

// threeDigitHeader is shortHeader for a length of 100 to 999, of the first eight bytes.
func threeDigitHeader(header uint64) (length, size int) {
	hundreds, tens, ones := header>>8&0xff-'0', header>>16&0xff-'0', header>>24&0xff-'0'
	if header&0xff != '$' || header>>32&0xff != '\r' || hundreds-1 >= 9 || tens > 9 || ones > 9 {
		return 0, 0
	}
	return int(hundreds*100 + tens*10 + ones), len("$100\r\n")
}

// eachByte times a byte is that byte eight times.
const eachByte = 0x0101010101010101

// lastDigits takes eight bytes of text, the first one lowest, that begin with length digits, 1 to 8, and returns the eight
// digits, one a byte, of the number that those are.
func lastDigits(text uint64, length uint) uint64 {
	return (text ^ eachByte*'0') << ((64 - 8*length) & 63)
}

// areDigits reports whether each byte is at most 9: else it is above 0x7f itself, or is so with 0x7f-9 added.
func areDigits(digits uint64) bool {
	return (digits+eachByte*(0x7f-9)|digits)&(eachByte<<7) == 0
}

// number joins eight digits, the first one lowest: to four numbers of two digits, to two of four, then to one.
func number(digits uint64) int64 {
	pairs := digits * (10<<8 + 1) >> 8 & 0x00ff00ff00ff00ff
	fours := pairs * (100<<16 + 1) >> 16 & 0x0000ffff0000ffff
	return int64(fours * (10_000<<32 + 1) >> 32)
}
