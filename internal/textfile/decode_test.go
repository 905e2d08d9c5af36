package textfile

import (
	"testing"
	"unicode/utf16"
)

func TestDecode(t *testing.T) {
	encode := func(text string) string {
		var b []byte
		for _, unit := range utf16.Encode([]rune(BOM + text)) {
			b = append(b, byte(unit), byte(unit>>8))
		}
		return string(b)
	}
	for _, text := range []string{"", "port 1\r\n", "# 每分钟请求上限 🙂\nrequirepass café\n"} {
		if got, err := Decode(encode(text)); got != text || err != nil {
			t.Errorf("%q: %q, %v", text, got, err)
		}
	}
	for _, content := range []string{
		encode("port 1") + "2", encode("# ours") + "\nrequirepass ab\n", encode("# ours") + "\nrequirepass a",
		encode("a") + "\x00\xd8", "\xff\xfe\x00\x00p\x00\x00\x00",
	} {
		if got, err := Decode(content); err != ErrEncoding {
			t.Errorf("%q: %q, %v", content, got, err)
		}
	}
}
