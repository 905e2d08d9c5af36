package limiter

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

var (
	algorithmWords   = []string{GCRA: "gcra", Window: "window", Sliding: "sliding", Log: "log", Concurrency: "concurrency"}
	failureModeWords = []string{FailLocal: "local", FailOpen: "open", FailClosed: "closed"}
)

// String returns "gcra", "window", "sliding", "log" or "concurrency".
func (a Algorithm) String() string { return wordFor(a, "Algorithm", algorithmWords) }

// UnmarshalText reads what String returns, in any case, or the constant's number.
func (a *Algorithm) UnmarshalText(text []byte) error {
	return parseWord(a, text, "algorithm", algorithmWords)
}

// UnmarshalJSON is UnmarshalText for a JSON string or number.
func (a *Algorithm) UnmarshalJSON(text []byte) error { return parseJSON(a.UnmarshalText, text) }

// String returns "local", "open" or "closed".
func (m FailureMode) String() string { return wordFor(m, "FailureMode", failureModeWords) }

// UnmarshalText reads what String returns, in any case, or the constant's number.
func (m *FailureMode) UnmarshalText(text []byte) error {
	return parseWord(m, text, "failure mode", failureModeWords)
}

// UnmarshalJSON is UnmarshalText for a JSON string or number.
func (m *FailureMode) UnmarshalJSON(text []byte) error { return parseJSON(m.UnmarshalText, text) }

func wordFor[T ~uint8](value T, typeName string, words []string) string {
	if int(value) < len(words) {
		return words[value]
	}
	return typeName + "(" + strconv.Itoa(int(value)) + ")"
}

func parseWord[T ~uint8](value *T, text []byte, what string, words []string) error {
	word := strings.ToLower(strings.TrimSpace(string(text)))
	n, err := strconv.Atoi(word)
	if err != nil {
		n = slices.Index(words, word)
	}
	if n < 0 || n >= len(words) {
		return fmt.Errorf("limiter: the %s %.60q is none of %s", what, text, strings.Join(words, ", "))
	}
	*value = T(n)
	return nil
}

// parseJSON is needed because package json writes these types as numbers, but reads only strings
// into a type that has UnmarshalText.
func parseJSON(parse func([]byte) error, text []byte) error {
	if string(text) == "null" {
		return nil
	}
	return parse(bytes.Trim(text, `"`))
}
