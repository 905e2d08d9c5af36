package textfile

import (
	"slices"
	"testing"
)

func TestLines(t *testing.T) {
	got := slices.Collect(Lines(BOM+"a\r\n\nb\r\rc\n"+BOM+"one\rline\nd\r", func(parts []string) bool { return parts[0] != "one" }))
	want := []Line{{1, "a", "\r\n"}, {2, "", "\n"}, {3, "b", "\n"}, {4, "", "\n"}, {5, "c", "\n"}, {6, "one\rline", "\n"}, {7, "d", "\n"}}
	if !slices.Equal(got, want) {
		t.Errorf("%+v", got)
	}
}

func TestInvisible(t *testing.T) {
	for line, want := range map[string]string{
		"a\tb à \xe9": "",
		"é\u00a0b":    "a no-break space (U+00A0) in column 2",
		"ab\xa0":      "a no-break space (byte 0xA0) in column 3",
		"\u200ba":     "an invisible character (U+200B) in column 1",
		"a\rb":        "a carriage return (CR) in column 2",
	} {
		if got := Invisible(line); got != want {
			t.Errorf("%q: %q", line, got)
		}
	}
	if got := Fields("\u00a0a\u3000b c\xa0à"); !slices.Equal(got, []string{"a", "b", "c", "à"}) {
		t.Errorf("%q", got)
	}
}

func TestStrayByte(t *testing.T) {
	for line, want := range map[string]string{
		"a\tà\u00a0\ufffd": "",
		"à\xe9\x00":        "a byte that is not UTF-8 (0xE9) in column 2",
		"a\x00\xe9":        "a zero byte, as in UTF-16 without a byte order mark, in column 2",
	} {
		if got := StrayByte(line); got != want {
			t.Errorf("StrayByte(%q) = %q, want %q", line, got, want)
		}
	}
}

func TestAsTyped(t *testing.T) {
	for content, want := range map[string]string{
		"": "", "ab": "ab", "ab\n": "ab", "ab\r": "ab", BOM + "ab\r\n\r\n": "ab", " a\nb \n": " a\nb ", "\xe4\n": "\xe4",
		"\xff\xfe\xe4\x00\r\x00\n\x00": "ä", "\xfe\xff\xd8\x3d\xdd\x11": "\U0001f511", "a\x00b\x00": "a\x00b\x00",
		"\xff\xfe": "", "\xff\xfea": "\xff\xfea", "\xfe\xff\xd8\x3d": "\xfe\xff\xd8\x3d",
	} {
		if got := AsTyped(content); got != want {
			t.Errorf("%q: %q, want %q", content, got, want)
		}
	}
}
