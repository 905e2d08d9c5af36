package plansync

import (
	"encoding/binary"
	"errors"
	"strings"
	"unicode"
	"unicode/utf16"

	"github.com/cellserver/cellserver/internal/textfile"
)

const saveAsUTF8 = `save it as "CSV UTF-8"`

var lineEnds = strings.NewReplacer("\r\r\n", "\n", "\r\n", "\n", "\r", "\n")

// decode returns a file in UTF-8 or UTF-16 as UTF-8, with LF for every line end and no byte order marks.
// Bytes of another encoding, such as Windows-1252, stay, since they do no harm in a column that is ignored.
func decode(content []byte) (string, error) {
	text := string(content)
	if strings.HasPrefix(text, "PK\x03\x04") || strings.HasPrefix(text, "\xd0\xcf\x11\xe0") {
		return "", errors.New("this is a workbook or an archive: " + saveAsUTF8)
	}
	if textfile.CheckEncoding(text) != nil {
		if len(content)%2 != 0 {
			return "", errors.New("the file ends in the middle of a UTF-16 character: export it again")
		}
		text = fromUTF16(content)
	}
	// A file that was joined from several has a mark at the start of each.
	text = strings.ReplaceAll(lineEnds.Replace(strings.TrimPrefix(text, textfile.BOM)), "\n"+textfile.BOM, "\n")
	number := 0
	for line := range strings.Lines(text) {
		if number++; strings.Contains(line, "\x00") {
			return "", faultAt(number, "%s is neither UTF-8 nor UTF-16: %s", quote(strings.TrimSpace(line)), saveAsUTF8)
		}
	}
	return text, nil
}

func fromUTF16(content []byte) string {
	var order binary.ByteOrder = binary.LittleEndian
	if content[0] == 0xfe || content[0] == 0 {
		order = binary.BigEndian
	}
	units := make([]uint16, len(content)/2)
	for i := range units {
		units[i] = order.Uint16(content[2*i:])
	}
	return string(utf16.Decode(units))
}

// trim removes the padding of a cell, also where it cannot be seen.
func trim(cell string) string {
	return strings.TrimFunc(cell, func(r rune) bool { return unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) })
}
