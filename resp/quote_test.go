package resp

import "testing"

func TestQuoteAsRedisDoes(t *testing.T) {
	const word, want = "a '\"\\\n\r\t\a\b\x00\x1f~\x7fé", `"a '\"\\\n\r\t\a\b\x00\x1f~\x7f\xc3\xa9"`
	if got := Quote(word); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestSplitArgsReadsQuotedWords(t *testing.T) {
	for b := range 256 {
		word := string([]byte{byte(b), 'x', '4', '1', byte(b)})
		if words, err := SplitArgs([]byte(Quote(word)), nil); err != nil || len(words) != 1 || string(words[0]) != word {
			t.Errorf("%s is read as %q and %v, want %q", Quote(word), words, err, word)
		}
	}
}
