package library_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/limiter"
)

const modulePath = "github.com/cellserver/cellserver"

// outputOf runs a program in a folder, with more variables in its environment.
func outputOf(t testing.TB, dir string, environment []string, words ...string) string {
	t.Helper()
	var stderr bytes.Buffer
	command := testenv.Command(words[0], words[1:]...)
	command.Dir, command.Env, command.Stderr = dir, append(os.Environ(), environment...), &stderr
	out, err := command.Output()
	if err != nil {
		t.Fatalf("%v: %v\n%s%s", words, err, out, &stderr)
	}
	return strings.TrimSpace(string(out))
}

// TestLimiterDependencies: the server does not pay for the library, nor the library's users for
// the server and the optional packages. The program links rueidis for cellserver sync alone.
func TestLimiterDependencies(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	for pkg, unwanted := range map[string][]string{
		"./cmd/cellserver":  {"gobreaker", "grpc", modulePath + "/limiter"},
		"./internal/server": {"rueidis"},
		"./limiter":         {modulePath + "/internal/server", "grpc", "prometheus", "go-redis"},
	} {
		for dependency := range strings.FieldsSeq(outputOf(t, "../..", nil, "go", "list", "-deps", pkg)) {
			if slices.ContainsFunc(unwanted, func(name string) bool { return strings.Contains(dependency, name) }) {
				t.Errorf("%s depends on %s", pkg, dependency)
			}
		}
	}
}

const importingProgram = `package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/cellserver/cellserver/limiter"
)

func main() {
	l, err := limiter.New(limiter.Config{URL: os.Args[1], Timeout: time.Minute, ConnectTimeout: time.Minute})
	if err != nil {
		log.Fatal(err)
	}
	defer l.Close()
	login := limiter.Limit{Name: "login", Key: "alice", Count: 2, Period: 50 * 365 * 24 * time.Hour}
	for range 3 {
		d := l.Allow(context.Background(), login)
		fmt.Println(d.Allowed, d.Source, d.Err)
	}
}
`

// TestLimiterInAnotherModule runs a program of another module with the library, which it gets by
// git, as a user would.
func TestLimiterInAnotherModule(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	const version = "v0.999.0"
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	goMod := fmt.Sprintf("module example.com/service\n\ngo 1.27.0\n\nrequire %s %s\n", modulePath, version)
	flags := "GOFLAGS=" + os.Getenv("GOFLAGS") + " -mod=mod -modcacherw -buildvcs=false"
	environment := append(publishByGit(t, root, version), flags, "GOSUMDB=off", "GOWORK=off")
	program := t.TempDir()
	for name, text := range map[string]string{"go.mod": goMod, "main.go": importingProgram} {
		if err := os.WriteFile(filepath.Join(program, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	s := harness.StartSingleStore(t)
	const want = "true store <nil>\ntrue store <nil>\nfalse store <nil>"
	if got := outputOf(t, program, environment, "go", "run", ".", s.URL()); got != want {
		t.Errorf("the program prints:\n%s\nwant:\n%s", got, want)
	}
	s.WantCharged(t, harness.LongLimit(limiter.GCRA, "login", "alice", 2), 2)
}

// publishByGit commits a working tree to a temporary repository, and returns the variables with
// which the go command finds it there. A temporary module cache keeps that version out of the
// user's cache, which serves as the proxy for all other modules.
func publishByGit(t *testing.T, tree, version string) (environment []string) {
	t.Helper()
	program, repository := realredis.Tool(t, "git"), t.TempDir()
	downloads := filepath.Join(outputOf(t, tree, nil, "go", "env", "GOMODCACHE"), "cache", "download")
	environment = []string{
		"GOMODCACHE=" + t.TempDir(), "GOPROXY=" + fileURL(downloads),
		"GOPRIVATE=" + modulePath, "GONOPROXY=" + modulePath,
		"GIT_CONFIG_GLOBAL=" + os.DevNull, "GIT_CONFIG_NOSYSTEM=1", "GIT_ALLOW_PROTOCOL=file",
		"GIT_CONFIG_COUNT=1", "GIT_CONFIG_KEY_0=url." + fileURL(repository) + ".insteadOf",
		"GIT_CONFIG_VALUE_0=https://" + modulePath,
	}
	git := []string{program, "--git-dir", repository, "-c", "user.name=test", "-c", "user.email=test@example.com"}
	for _, words := range [][]string{
		{"init", "--bare"},
		{"--work-tree", tree, "add", "--all"},
		{"--work-tree", tree, "commit", "--message", "Publish the working tree"},
		{"tag", version},
	} {
		outputOf(t, tree, environment, slices.Concat(git, words)...)
	}
	return environment
}

func fileURL(path string) string {
	return "file:///" + strings.TrimPrefix(filepath.ToSlash(path), "/")
}
