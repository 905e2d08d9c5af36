package rules

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

func TestCountEntries(t *testing.T) {
	for text, want := range map[string]int{
		"domain: d\ndescriptors:\n  - key: k\n    value: 2001:db8::1-a\n":  4,
		"descriptors: [{key: k, rate_limit: {unit: day, unlimited: yes}}]": 6,
		`{"domain":"d","descriptors":[{"key":"k"}]}`:                       4,
		"-\n-\r-": 3,
	} {
		if got := countEntries([]byte(text)); got != want {
			t.Errorf("%q: got %d, want %d", text, got, want)
		}
	}
}

func TestMostEntries(t *testing.T) {
	// A comment counts too, and costs the test no nodes.
	most := "domain: d\n#" + strings.Repeat(",", maxYAMLEntries-1)
	compile(t, most)
	const want = "a.yaml: the file has more than the maximum of 1000000 keys and list elements"
	if _, err := tryCompile(most + ","); fmt.Sprint(err) != want {
		t.Errorf("got %v, want %s", err, want)
	}
}

func TestFileInBracketsTakesNoMoreMemory(t *testing.T) {
	list := "[" + strings.Repeat("1,", 20_000) + "1]"
	allocated := func(text string) uint64 {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		compile(t, text)
		runtime.ReadMemStats(&after)
		return after.TotalAlloc - before.TotalAlloc
	}
	usual := allocated("domain: d\nmetadata:\n  list: " + list)
	for _, start := range []string{"", "\ufeff", "# a comment\r\n\n  "} {
		if got := allocated(start + `{"domain": "d", "metadata": {"list": ` + list + "}}"); got > usual*3/2 {
			t.Errorf("after %q: allocated %d bytes, and %d without the brackets", start, got, usual)
		}
	}
	if _, err := tryCompile("# a comment\n\n{domain: d,\n x: 1}"); !strings.HasPrefix(fmt.Sprint(err), "a.yaml:4: ") {
		t.Errorf("got %v, want a fault in line 4", err)
	}
}

func TestEntriesBoundTheNodes(t *testing.T) {
	pieces := []string{"a", "a", `"a"`, "&x ", "*x", ":", ": ", "-", "- ", "? ", ",", "[", "]", "{", "}", "\n", "\n ", "\u0085", " #"}
	var nodes func(n *yaml.Node) int
	nodes = func(n *yaml.Node) (count int) {
		for _, child := range n.Content {
			count += 1 + nodes(child)
		}
		return count
	}
	random := rand.New(rand.NewPCG(1, 2))
	for range testenv.Size(10_000, 500_000) {
		var part string
		for range 1 + random.IntN(5) {
			part += pieces[random.IntN(len(pieces))]
		}
		for _, frame := range []string{"%s", "[%s]", "{%s}"} {
			text := fmt.Appendf(nil, frame, strings.Repeat(part, 8))
			var document yaml.Node
			if yaml.Unmarshal(text, &document) == nil && nodes(&document) > 6*countEntries(text)+1 {
				t.Fatalf("%q has %d nodes, and counts as %d entries", text, nodes(&document), countEntries(text))
			}
		}
	}
}
