package clients_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// This file runs limiter libraries that were written for Redis and keep their state in strings: see
// "Limiter libraries" in compat_test/clients/README.md.

// A counterLanguage is a program in one of the folders of compat_test/clients.
type counterLanguage struct {
	folder    string
	arguments []string  // each names a library, and how it is set up
	libraries []library // with the names that README.md gives them
}

var counterLanguages = []counterLanguage{
	{
		folder:    "go",
		arguments: []string{"redis_rate", "ulule", "throttled", "throttled-redigo", "incr-expire"},
		libraries: []library{
			{name: "go-redis/redis_rate", version: "10.0.1", pin: "github.com/go-redis/redis_rate/v10 v"},
			{name: "ulule/limiter", version: "3.11.2", pin: "github.com/ulule/limiter/v3 v"},
			{name: "throttled", version: "2.15.1", pin: "github.com/throttled/throttled/v2 v"},
		},
	},
	{
		folder: "node",
		arguments: []string{
			"rate-limiter-flexible/ioredis", "rate-limiter-flexible/node-redis",
			"rate-limit-redis/ioredis", "rate-limit-redis/node-redis",
		},
		libraries: []library{
			{name: "rate-limiter-flexible", version: "11.10.0", pin: `"rate-limiter-flexible": "`},
			{name: "rate-limit-redis", version: "6.0.2", pin: `"rate-limit-redis": "`},
			{name: "express-rate-limit", version: "8.7.6", pin: `"express-rate-limit": "`},
		},
	},
	{
		folder:    "python",
		arguments: []string{"limits/fixed-window", "limits/sliding-window-counter"},
		libraries: []library{{name: "limits", version: "5.8.0", pin: "limits=="}},
	},
}

// counterSteps are what a program prints.
var counterSteps = []string{"ok limit", "ok api", "ok concurrent", "ok expiry", "restart", "ok kept"}

func languageIn(folder string) language {
	return languages[slices.IndexFunc(languages, func(l language) bool { return l.folder == folder })]
}

// counterProgram returns the command to which a library's name is added.
func counterProgram(t *testing.T, folder string) []string {
	t.Helper()
	if folder == "go" {
		return goProgram(t, "limiters", "./limiters")
	}
	program := languageIn(folder).program(t)
	main := &program[len(program)-1]
	*main = filepath.Join(folder, "limiters"+filepath.Ext(*main))
	return program
}

// TestCounterLibraries: the libraries run unchanged and refuse at the right call, also after a restart.
func TestCounterLibraries(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	for _, language := range counterLanguages {
		t.Run(language.folder, func(t *testing.T) {
			t.Parallel()
			program := counterProgram(t, language.folder)
			for _, argument := range language.arguments {
				t.Run(argument, func(t *testing.T) {
					t.Parallel()
					testCounters(t, startForClient(t, access{}), append(slices.Clone(program), argument))
				})
			}
		})
	}
}

func testCounters(t *testing.T, server restartable, program []string, environment ...string) {
	steps, stderr, err := runClient(t, server, program, environment...)
	if err != nil || !slices.Equal(steps, counterSteps) {
		t.Errorf("%v after the steps %q\n%s", err, steps, stderr)
	}
}

// TestLibraryThatNeedsLists: the first call fails, with an error that names the algorithm to use instead.
func TestLibraryThatNeedsLists(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	program := append(counterProgram(t, "python"), "limits/moving-window")
	steps, stderr, err := runClient(t, startForClient(t, access{}), program)
	_, reply, _ := strings.Cut(stderr, "redis.exceptions.ResponseError: ")
	if err == nil || len(steps) > 0 || !strings.Contains(reply, "LOG") {
		t.Errorf("%v after the steps %q\n%s", err, steps, stderr)
	}
}

// TestCounterLibraryVersions: the versions that the page names are those in use.
func TestCounterLibraryVersions(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("README.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, language := range counterLanguages {
		file := filepath.Join(language.folder, languageIn(language.folder).pins)
		pins, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, library := range language.libraries {
			if pinned := library.pin + library.version; !bytes.Contains(pins, []byte(pinned)) {
				t.Errorf("%s has no %q", file, pinned)
			}
			if named := fmt.Sprintf(" %s %s ", library.name, library.version); !bytes.Contains(page, []byte(named)) {
				t.Errorf("README.md has no %q", named)
			}
		}
	}
}
