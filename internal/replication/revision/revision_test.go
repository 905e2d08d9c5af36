package revision

import (
	"math"
	"testing"
)

func TestText(t *testing.T) {
	for text, want := range map[string]Revision{
		"5f3a9c01:12:34567": {0x5f3a9c01, 12, 34567, 0},
		"1:2:3+8":           {1, 2, 3, 8}, "1:2:3+x": {},
		"ffffffff:18446744073709551615:9223372036854775807": {math.MaxUint32, math.MaxUint64, math.MaxInt64, 0},
		"": {}, "1:2": {}, "1:2:3:4": {}, "1:2:-3": {}, "100000000:1:1": {},
	} {
		if got := Parse(text); got != want || !want.IsZero() && (got.String() != text || len(text) > MaxBytes) {
			t.Errorf("%q reads as %v", text, got)
		}
	}
}

func TestThen(t *testing.T) {
	for next, want := range map[string]string{"": "1:5:9", "1:5:8": "1:5:9", "1:4:99": "1:5:9", "1:5:10": "1:5:10", "1:6:0": "1:6:0", "2:1:0": "2:1:0"} {
		if got := Parse("1:5:9").Then(Parse(next)); got.String() != want {
			t.Errorf("then %q: %v, want %s", next, got, want)
		}
	}
}
