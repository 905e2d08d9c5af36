package process_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/internal/version"
)

// readyPatterns are the regular expressions with which tools that start a server wait for its output, by the tool's name.
var readyPatterns = map[string]string{
	"npm redis-server":                   `(?i)ready\s+to\s+accept`,
	"npm redis-memory-server":            `(?i)Ready to accept connections`,
	"testcontainers for Java":            `.*Ready to accept connections.*\n`,
	"testcontainers for Go":              `\* Ready to accept connections`,
	"embedded-redis of before Redis 7.2": `(?m)^.*Ready to accept connections$`,
	"containers of Redis 7.2 and later":  `\* Ready to accept connections tcp`,
	"Debian's and others' own scripts":   `# Server initialized\n`,
}

// socketPatterns are the same for a server with a Unix socket alone.
var socketPatterns = map[string]string{
	"tempredis":          `The server is now ready to accept connections`,
	"a Redis of 7.2":     `\* Ready to accept connections unix`,
	"npm redis-server":   `(?i)ready\s+to\s+accept`,
	"Server initialized": `# Server initialized\n`,
}

// failurePattern is what npm's redis-server takes for a failed start if it appears before the server is ready.
var failurePattern = regexp.MustCompile(`(?i)already\s+in\s+use|not\s+listen|error|denied|can't`)

// TestReadyLines: tools that wait for Redis's lines find them, and nothing before that they take for a failure.
func TestReadyLines(t *testing.T) {
	t.Parallel()
	path := testenv.SocketPath(t)
	for _, row := range []struct {
		patterns map[string]string
		port     int
		options  []string
	}{
		{readyPatterns, testenv.FreePort(t), nil},
		{readyPatterns, testenv.FreePort(t), []string{"--unixsocket", path, "--appendonly", "yes", "--maxmemory-policy volatile-ttl"}},
		{socketPatterns, 0, []string{"--unixsocket", path}},
	} {
		p := harness.StartAs(t, false, row.port, row.options...)
		p.Stop(syscall.SIGTERM)
		for tool, pattern := range row.patterns {
			if !regexp.MustCompile(pattern).MatchString(p.Stdout) {
				t.Errorf("%s waits for %s: %s", tool, pattern, p.Stdout)
			}
		}
		before, _, _ := strings.Cut(p.Stdout, "eady to accept")
		if found := failurePattern.FindString(before); found != "" {
			t.Errorf("%q before it is ready: %s", found, p.Stdout)
		}
	}
}

// TestStartIsTold: the log of a start names the program, the configuration, the folder of the files and what was loaded, and
// then the addresses at which clients are served.
func TestStartIsTold(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	files := harness.MakeCertificates(t)
	folder, socket := t.TempDir(), testenv.SocketPath(t)
	port, tlsPort := testenv.FreePort(t), testenv.FreePort(t)
	conf := filepath.Join(folder, "cell.conf")
	content := fmt.Sprintf("dir %s\ntls-port %d\ntls-cert-file %s\ntls-key-file %s\ntls-auth-clients no\nunixsocket %s\nshards 1\n",
		folder, tlsPort, files.Certificate, files.Key, socket)
	if err := os.WriteFile(conf, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	p := harness.StartWithFile(t, conf, port)
	client := harness.GoRedis(t, p, func(o *redis.Options) { o.Network, o.Addr = "unix", socket })
	harness.Throttle(t, client, "k", 15, 1, 3600)
	p.Stop(syscall.SIGTERM)
	p = harness.StartWithFile(t, conf, port)
	p.Stop(syscall.SIGTERM)
	rest := p.Stdout
	for _, want := range []string{
		" # cellserver " + version.Number + ", Redis version=7.0.15, bits=64, commit=",
		fmt.Sprintf(" # Configuration loaded from %s and the command line\n", conf),
		fmt.Sprintf(" * Running mode=standalone, port=%d.\n", port),
		fmt.Sprintf(" * Persistence: dir=%s, dbfilename=dump.rdb, save=\"3600 1\", appendonly=yes, appenddirname=appendonlydir, appendfsync=everysec\n", folder),
		" * Limits: maxclients=10000, maxmemory=",
		fmt.Sprintf(", maxmemory-policy=%s, timeout=0\n", config.Default().MaxMemoryPolicy),
		" # Server initialized\n",
		" * DB loaded from the append only file: 1 keys (1 entries read, 0 CL.THROTTLE calls applied, 0 expired entries left out) in ",
		fmt.Sprintf(" * cellserver %s serves tcp 127.0.0.1:%d, tls 127.0.0.1:%d, unix %s (shards: 1)\n", version.Number, port, tlsPort, socket),
		" * Ready to accept connections\n",
		" * The server is now ready to accept connections at " + socket + "\n",
		" * Ready to accept connections tcp\n",
		" * Ready to accept connections tls\n",
		" * Ready to accept connections unix\n",
		" # Received SIGTERM scheduling shutdown...\n",
	} {
		_, after, found := strings.Cut(rest, want)
		if !found {
			t.Errorf("no %q, or not in its place, in\n%s", want, p.Stdout)
			continue
		}
		rest = after
	}
}

// TestVersionLine: tools find the version of Redis and ours.
func TestVersionLine(t *testing.T) {
	t.Parallel()
	_, line, _ := harness.ExitCode(t, "--version")
	for name, pattern := range map[string]string{
		"pytest-redis":          `^\D*(7\.0\.15)`, // the first number with dots
		"scripts with awk":      `^\S+ \S+ v=7\.0\.15 `,
		"scripts with patterns": `^Redis server v=7\.0\.15 sha=[0-9a-f]{8}:[01] malloc=\S+ bits=(32|64) build=[0-9a-f]+ `,
		"people":                ` cellserver=` + regexp.QuoteMeta(version.Number) + `\n$`,
	} {
		if !regexp.MustCompile(pattern).MatchString(line) {
			t.Errorf("%s look for %s: %q", name, pattern, line)
		}
	}
}
