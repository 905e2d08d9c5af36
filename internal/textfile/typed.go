package textfile

import (
	"encoding/binary"
	"slices"
	"strings"
	"unicode/utf16"
)

// AsTyped returns what was typed into a file that holds one value: its text in UTF-8 if it was in
// UTF-16, without a byte order mark and without line ends after it. Spaces stay.
func AsTyped(content string) string {
	return strings.TrimRight(strings.TrimPrefix(fromUTF16(content), BOM), "\r\n")
}

// fromUTF16 returns content as it is unless it is valid UTF-16, so different values stay different.
func fromUTF16(content string) string {
	if CheckEncoding(content) == nil || len(content)%2 != 0 {
		return content
	}
	var order binary.ByteOrder = binary.LittleEndian
	if content[0] == 0 || strings.HasPrefix(content, "\xfe\xff") {
		order = binary.BigEndian
	}
	var units []uint16
	for pair := range slices.Chunk([]byte(content), 2) {
		units = append(units, order.Uint16(pair))
	}
	text := utf16.Decode(units)
	if !slices.Equal(utf16.Encode(text), units) {
		return content
	}
	return string(text)
}
