package resp

import (
	"math"
	"reflect"
	"testing"
)

// Whatever NextShortCheck takes, Next takes too, with the same words and length.
func FuzzShortCheck(f *testing.F) {
	const call = "*4\r\n$8\r\nCL.check\r\n$4\r\nacme\r\n$11\r\napi:premium\r\n$1\r\n1\r\n"
	for n := range len(call) + 1 {
		f.Add([]byte(call[:n]))
	}
	f.Add([]byte(call + call))
	f.Add([]byte("*6" + call[2:] + "$1\r\nb\r\n$1\r\n1\r\n"))
	f.Fuzz(func(t *testing.T, input []byte) {
		p := Parser{Limits: DefaultLimits()}
		var words [4][]byte
		n := p.NextShortCheck(input, &words)
		if n == 0 {
			if string(input) == call {
				t.Error("the usual call is left to Next")
			}
			return
		}
		if want, length, err := p.Next(input, nil); err != nil || length != n || !reflect.DeepEqual(words[:], want) {
			t.Errorf("%q of %d bytes; Next gives %q of %d, %v", words, n, want, length, err)
		}
	})
}

func TestAppendIntegers(t *testing.T) {
	for _, n := range []int64{math.MinInt64, -2, -1, 0, 1022, 1023, 999_999, 1e6, 1e12 - 1, 1e12, math.MaxInt64} {
		want := Writer{Buf: []byte("x")}
		for range 5 {
			want.Int(n)
		}
		if got := AppendIntegers([]byte("x"), n, n, n, n, n); string(got) != string(want.Buf) {
			t.Errorf("%d: %q", n, got)
		}
	}
}
