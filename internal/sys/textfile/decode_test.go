package textfile

import (
	"encoding/binary"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf16"
)

func inUTF16(order binary.AppendByteOrder, text string) string {
	var b []byte
	for _, unit := range utf16.Encode([]rune(BOM + text)) {
		b = order.AppendUint16(b, unit)
	}
	return string(b)
}

func expectText(t *testing.T, content, want string) {
	t.Helper()
	if got, err := Decode(content); got != want || err != nil {
		t.Errorf("Decode(%.60q) = %.60q, %v; want %.60q", content, got, err, want)
	}
	got, err := io.ReadAll(NewReader(iotest.OneByteReader(strings.NewReader(content))))
	if string(got) != want || err != nil {
		t.Errorf("a reader of %.60q gives %.60q, %v; want %.60q", content, got, err, want)
	}
}

func TestMarkedText(t *testing.T) {
	for _, text := range []string{"", "a", "port 1\r\n", "🙂\ufffd", strings.Repeat("# 每分钟请求上限 🙂\nrequirepass café\n", 500)} {
		for _, content := range []string{text, BOM + text, inUTF16(binary.LittleEndian, text), inUTF16(binary.BigEndian, text)} {
			expectText(t, content, text)
		}
	}
}

func TestOtherBytesPass(t *testing.T) {
	for _, text := range []string{"\xff", "requirepass caf\xe9\n", "a\x00b\x00", "\x00a\x00b", "a\n\xff\xfeb\x00", "\x00\x00\xfe\xff"} {
		expectText(t, text, text)
		expectText(t, BOM+text, text)
	}
}

func TestHalfACharacterIsRefused(t *testing.T) {
	little, big := inUTF16(binary.LittleEndian, "🙂\ufffd\na"), inUTF16(binary.BigEndian, "a")
	for content, want := range map[string]string{
		"\xff\xfe#":                  "line 1 has half a UTF-16 character (0x23)",
		little + "2":                 "line 2 has half a UTF-16 character (0x32)",
		little + "\x3d\xd8b\x00":     "line 2 has half a UTF-16 character (0x3d 0xd8)",
		big + "\xdd\x11\xdd\x11\x00": "line 1 has half a UTF-16 character (0xdd 0x11)",
	} {
		if got, err := Decode(content); !strings.HasPrefix(fmt.Sprint(err), want) {
			t.Errorf("Decode(%q) = %q, %v; want %s", content, got, err, want)
		}
	}
}

// FuzzDecode: the text has all that the file had.
func FuzzDecode(f *testing.F) {
	f.Add(inUTF16(binary.LittleEndian, "🙂\ufffd\n"))
	f.Add("\xfe\xff\xd8\x3d")
	f.Fuzz(func(t *testing.T, content string) {
		text, err := Decode(content)
		switch content {
		case text, BOM + text, inUTF16(binary.LittleEndian, text), inUTF16(binary.BigEndian, text):
		default:
			if err == nil {
				t.Errorf("Decode(%q) = %q", content, text)
			}
		}
	})
}
