package realredis

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// The versions that the tests know. A later one may have a new file format, which is for CI to find out
// and not for a newcomer's first run. Raise the last two with the peers in .ci/run.
var (
	reference    = []int{7, 0, 15}
	newestRedis  = []int{8, 8}
	newestValkey = []int{9, 1}
)

// A version is what one of Redis's programs says of itself.
type version struct {
	text    string
	numbers [3]int // zero if the text has none
}

var versionNumbers = regexp.MustCompile(`(\d+)\.(\d+)\.(\d+)`)

func parseVersion(text string) version {
	v := version{text: strings.TrimSpace(text)}
	if found := versionNumbers.FindStringSubmatch(text); found != nil {
		for i := range v.numbers {
			v.numbers[i], _ = strconv.Atoi(found[i+1])
		}
	}
	return v
}

func (v version) isReference() bool { return slices.Equal(v.numbers[:], reference) }

func (v version) isKnown() bool {
	newest := newestRedis
	if strings.Contains(strings.ToLower(v.text), "valkey") {
		newest = newestValkey
	}
	return slices.Compare(v.numbers[:], reference) >= 0 && slices.Compare(v.numbers[:2], newest) <= 0
}

var versions sync.Map // of func() version, by path

func versionOf(path string) version {
	once, _ := versions.LoadOrStore(path, sync.OnceValue(func() version {
		output, err := testenv.Command(path, "--version").Output()
		if err != nil {
			return version{text: err.Error()}
		}
		return parseVersion(string(output))
	}))
	return once.(func() version)()
}

func needKnownVersion(t testing.TB, name, path string) {
	t.Helper()
	if strings.HasPrefix(name, "redis-check-") { // the server under another name, and not all have --version
		Tool(t, "redis-server")
	} else if v := versionOf(path); !v.isKnown() {
		Missing(t, fmt.Sprintf("this test needs Redis 7.0.15 to %d.%d or Valkey up to %d.%d, and %s is %q",
			newestRedis[0], newestRedis[1], newestValkey[0], newestValkey[1], path, v.text))
	}
}

// NeedReference ends a test, as Missing does, unless the machine's Redis is 7.0.15. That is the version
// whose wording, directives and bytes cellserver has.
func NeedReference(t testing.TB) {
	t.Helper()
	if v := versionOf(Tool(t, "redis-server")); !v.isReference() {
		Missing(t, fmt.Sprintf("this test compares with Redis 7.0.15, and the machine has %q", v.text))
	}
}
