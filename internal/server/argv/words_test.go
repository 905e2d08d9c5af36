package argv

import (
	"fmt"
	"testing"
)

func TestKeywordsIgnoreOnlyASCIICase(t *testing.T) {
	for word, want := range map[string]bool{
		"KEYS": true, "kEys": true, "KEY": false, "KEYS\x00": false, "": false,
		"\u212aEYS": false, // the Kelvin sign, which Unicode folds to K
	} {
		if got := Is([]byte(word), "KEYS"); got != want {
			t.Errorf("Is(%q) = %v", word, got)
		}
	}
	for word, want := range map[string][2]bool{"on": {true, true}, "Off": {false, true}, "yes": {}} {
		if on, ok := ParseOnOff([]byte(word)); [2]bool{on, ok} != want {
			t.Errorf("ParseOnOff(%q) = %v, %v", word, on, ok)
		}
	}
}

func TestPrintedEndsAtAZeroByte(t *testing.T) {
	for word, want := range map[string]string{"a b": "a b", "a\x00b\x00": "a", "\x00a": ""} {
		if got := Printed([]byte(word)); got != want {
			t.Errorf("Printed(%q) = %q, want %q", word, got, want)
		}
	}
}

func TestIsPlain(t *testing.T) {
	for name, want := range map[string]bool{"": true, "!~": true, "a b": false, "a\x7f": false} {
		if got := IsPlain([]byte(name)); got != want {
			t.Errorf("IsPlain(%q) = %v", name, got)
		}
	}
}

func TestClonesShareNoMemory(t *testing.T) {
	input := []byte("DELkey")
	clones := CloneWords([][]byte{input[:3], nil, input[3:]})
	clear(input)
	clones[0] = append(clones[0], '!')
	if got := fmt.Sprintf("%q", clones); got != `["DEL!" "" "key"]` {
		t.Errorf("the clones are %s", got)
	}
}

func TestMemoryIncludesHeaders(t *testing.T) {
	if got := MemoryOf([][]byte{[]byte("DEL"), nil}); got != 51 {
		t.Errorf("%d bytes of words, want 51", got)
	}
}
