package accesslog

import (
	"errors"
	"io"
	"math/rand/v2"
	"strings"
	"testing"
)

// noise returns seeded bytes from a range, with a line end among them now and then.
func noise(seed uint64, size, low, high int) string {
	random, text := rand.New(rand.NewPCG(seed, 1)), make([]byte, size)
	for i := range text {
		if text[i] = byte(low + random.IntN(high-low+1)); random.IntN(60) == 0 {
			text[i] = '\n'
		}
	}
	return string(text)
}

func TestNoiseIsRefusedEarly(t *testing.T) {
	const size = 2 << 20
	for name, content := range map[string]string{
		"any bytes": noise(1, size, 0, 255), "ASCII": noise(2, size, 0, 127), "printable": noise(3, size, ' ', '~'),
	} {
		in := strings.NewReader(content)
		err := (&Log{}).Read([]Input{{"f", func() (io.ReadCloser, error) { return io.NopCloser(in), nil }}}, nil)
		if !errors.Is(err, errUnknownFormat) || in.Len() == 0 {
			t.Errorf("%s: got %.200v with %d bytes unread, want an unknown format before the end", name, err, in.Len())
		}
	}
}

func TestLogAmongNoise(t *testing.T) {
	messages := strings.Repeat("starting a worker\n", 5)
	checkReading(t, Options{}, messages+"ts=1773489600 ip=1.2.3.4", "1.2.3.4@0s*1 !1+5")
	checkReading(t, Options{}, messages+"ts=1773489600 who=a", "no usual field for --by among: ts, who")
	checkReading(t, Options{}, "ip,n\na,1", "no usual field for --time among: ip, n")
	if l, _, err := read(Options{}, noise(4, 3000, 0, 255)+"\n"+strings.Repeat(good, 1000)); err != nil || l.Calls != 1000 {
		t.Errorf("a log with a damaged start: got %d calls, %v; want 1000", l.Calls, err)
	}
}
