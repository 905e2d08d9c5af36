package envoy

import (
	"errors"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/gate"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/rules"
)

func TestJSONIsCountedBeforeItIsParsed(t *testing.T) {
	list := func(n int, element string) string { return "[" + strings.Repeat(element+",", n-1) + element + "]" }
	request := func(descriptors, entries int) string {
		const entry = `{"key":"[{\"{\\","value":"}]{"}`
		return `{"domain":"{[","descriptors":` + list(descriptors, `{"limit":{"unit":"DAY"},"entries":`+list(entries, entry)+"}") + "}"
	}
	for _, c := range [][2]int{{rules.MaxDescriptors, 1}, {2, rules.MaxEntries}} {
		text := request(c[0], c[1])
		if got, err := sizeOfJSON([]byte(text)); err != nil || got != (size{len(text), c[0], c[0] * c[1]}) {
			t.Errorf("%v: %+v, %v", c, got, err)
		}
		if got := sizeOfMessage(wire(t, parse(t, text))); got.descriptors != c[0] || got.entries < c[0]*c[1] {
			t.Errorf("%v over gRPC: %+v", c, got)
		}
	}
	for text, want := range map[string]error{
		request(rules.MaxDescriptors+1, 1):                          gate.ErrDescriptors,
		request(1, rules.MaxEntries+1):                              gate.ErrEntries,
		`{"descriptors":` + list(100_000, "{}") + "}":               gate.ErrDescriptors,
		`{"descriptors":[{"entries":` + list(100_000, "{}") + "}]}": gate.ErrEntries,
	} {
		body := []byte(text)
		var err error
		if allocations := testing.AllocsPerRun(1, func() { _, err = ParseJSON(body) }); !errors.Is(err, want) || allocations > 100 {
			t.Errorf("%.50s: %v after %v allocations, want %v at once", text, err, allocations, want)
		}
	}
}
