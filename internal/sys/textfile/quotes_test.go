package textfile

import "testing"

func TestInQuotes(t *testing.T) {
	for want, values := range map[bool][]string{
		true:  {`"x"`, `'x'`, `""`, "“x”", "‘x’", "„x“", "«x»", `"x”`, "\x93x\x94"},
		false: {"", "x", `"`, "“", `"x`, `x"`, `a"x"b`, "\xe9x\xe9", "\"x\u2014"}, // the dash ends in the byte 0x94
	} {
		for _, value := range values {
			if got := InQuotes(value); got != want {
				t.Errorf("InQuotes(%q) = %v, want %v", value, got, want)
			}
		}
	}
}
