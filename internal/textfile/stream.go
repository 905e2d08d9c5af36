package textfile

import (
	"bufio"
	"encoding/binary"
	"unicode/utf16"
	"unicode/utf8"
)

// FromUTF16 converts a stream to UTF-8. It must begin with a byte order mark, which stays, or with ASCII.
func FromUTF16(in *bufio.Reader) *bufio.Reader {
	var order binary.ByteOrder = binary.LittleEndian
	if start, err := in.Peek(1); err == nil && (start[0] == 0xfe || start[0] == 0) {
		order = binary.BigEndian
	}
	return bufio.NewReader(utf16Reader{in, order})
}

// A utf16Reader converts to UTF-8, with U+FFFD for half a surrogate pair. Read needs room for a character.
type utf16Reader struct {
	in    *bufio.Reader
	order binary.ByteOrder
}

func (u utf16Reader) Read(p []byte) (n int, err error) {
	for n+utf8.UTFMax <= len(p) {
		units, err := u.in.Peek(4)
		if len(units) < 2 {
			return n, err
		}
		r, size := rune(u.order.Uint16(units)), 2
		if len(units) == 4 {
			if pair := utf16.DecodeRune(r, rune(u.order.Uint16(units[2:]))); pair != utf8.RuneError {
				r, size = pair, 4
			}
		}
		u.in.Discard(size)
		n += utf8.EncodeRune(p[n:], r)
	}
	return n, nil
}
