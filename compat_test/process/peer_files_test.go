package process_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestFilesOfPeer lets the redis-server on PATH, of any version or Valkey, write its configuration
// and its users. cellserver starts on those files with the same values and rights, and again after
// it has rewritten them.
func TestFilesOfPeer(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	for _, withACLFile := range []bool{false, true} {
		t.Run(fmt.Sprint("aclfile=", withACLFile), func(t *testing.T) {
			t.Parallel()
			peer, conf := startPeerWithFiles(t, withACLFile)
			configurePeer(t, peer)
			want := settingsAndRights(t, peer)
			writeOwnFiles(t, peer, withACLFile)
			// This writes the directives that have their default value too.
			mustDo(t, peer, "DEBUG CONFIG-REWRITE-FORCE-ALL")
			for range 2 {
				p := startOnFilesOfPeer(t, conf)
				if err := harness.GoRedis(t, p, nil).Ping(t.Context()).Err(); err == nil || !strings.HasPrefix(err.Error(), "NOAUTH") {
					t.Errorf("without the password: %v", err)
				}
				ours := harness.GoRedis(t, p, func(o *redis.Options) { o.Password = peerPassword })
				for i, got := range settingsAndRights(t, ours) {
					if got != want[i] {
						t.Errorf("got %s, want %s", got, want[i])
					}
				}
				writeOwnFiles(t, ours, withACLFile)
				p.Stop(syscall.SIGTERM)
			}

			if peer.Do(t.Context(), "ACL", "SETUSER", "app", "db=1").Err() != nil {
				return // only Valkey restricts databases
			}
			writeOwnFiles(t, peer, withACLFile)
			// If the rule were accepted, the server would still end, because the peer has its port.
			if code, _, stderr := harness.ExitCode(t, conf); code != 1 || !strings.Contains(stderr, "'db=1': cellserver cannot restrict") {
				t.Errorf("exit code %d, %s", code, stderr)
			}
		})
	}
}

const peerPassword = "a #b\u00a0\"c\""

func startOnFilesOfPeer(t *testing.T, conf string) *harness.Process {
	t.Helper()
	port := testenv.FreePort(t)
	return harness.Launch(t, false, port, []string{conf, "--port", fmt.Sprint(port), "--dir", t.TempDir(), "--pidfile", ""})
}

// startPeerWithFiles returns a connection to a redis-server, and the path of its configuration file.
func startPeerWithFiles(t *testing.T, withACLFile bool) (*redis.Client, string) {
	t.Helper()
	folder, port := t.TempDir(), testenv.FreePort(t)
	conf, users := filepath.Join(folder, "redis.conf"), filepath.Join(folder, "users.acl")
	lines := fmt.Sprintf("bind 127.0.0.1\nport %d\ndir %q\nenable-debug-command yes\n", port, folder)
	if withACLFile {
		lines += fmt.Sprintf("aclfile %q\n", users)
	}
	for path, content := range map[string]string{conf: lines, users: ""} {
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	command := testenv.Command(realredis.Tool(t, "redis-server"), conf)
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = command.Process.Kill() // fails only if it has ended
		_ = command.Wait()         // says that it was killed
	})
	// The default user takes any password until it has one.
	client := redis.NewClient(&redis.Options{Addr: testenv.Address(port), Username: "default", Password: peerPassword, ReadTimeout: harness.Patience})
	t.Cleanup(func() { client.Close() })
	harness.WaitFor(t, "the peer answers", func() bool { return client.Ping(t.Context()).Err() == nil })
	return client, conf
}

func mustDo(t *testing.T, client *redis.Client, line string) {
	t.Helper()
	if err := client.Do(t.Context(), asAny(strings.Fields(line))...).Err(); err != nil {
		t.Fatalf("%s: %v", line, err)
	}
}

func writeOwnFiles(t *testing.T, client *redis.Client, withACLFile bool) {
	t.Helper()
	mustDo(t, client, "CONFIG REWRITE")
	if withACLFile {
		mustDo(t, client, "ACL SAVE")
	}
}

// configurePeer changes directives and makes users, two of whom name every command and category that the peer has.
func configurePeer(t *testing.T, peer *redis.Client) {
	t.Helper()
	ctx := t.Context()
	if err := peer.ConfigSet(ctx, "requirepass", peerPassword).Err(); err != nil {
		t.Fatal(err)
	}
	mustDo(t, peer, "CONFIG SET timeout 300 maxmemory 1gb maxmemory-policy volatile-ttl slowlog-max-len 7 masterauth x")
	for name, value := range map[string]string{
		"availability-zone": "eu-1a", "repl-diskless-load": "flushdb", "slot-migration-max-failover-repl-bytes": "-1",
		"commandlog-reply-larger-than": "-1", "set-max-listpack-entries": "9", "cluster-slot-stats-enabled": "yes",
	} {
		_ = peer.ConfigSet(ctx, name, value).Err() // each peer has some of them
	}
	mustDo(t, peer, "ACL SETUSER app on >x ~app:* %R~shared:* &news.* +@read +set -keys +config|get +select|0 (~other:* +del)")
	mustDo(t, peer, "ACL SETUSER operator on >y allkeys allchannels +@all -@dangerous +info -client|setname")
	commands, err := peer.CommandList(ctx, nil).Result()
	if err != nil {
		t.Fatal(err)
	}
	categories, err := peer.ACLCat(ctx).Result()
	if err != nil {
		t.Fatal(err)
	}
	slices.Sort(commands)
	mustDo(t, peer, "ACL SETUSER each on ~* +@"+strings.Join(categories, " +@")+" -@write +"+strings.Join(commands, " +")+" -get")
	mustDo(t, peer, "ACL SETUSER none on ~* +@all -@"+strings.Join(categories, " -@")+" +@read -"+strings.Join(commands, " -")+" +get")
}

// settingsAndRights returns lines that are equal for servers that understand the files alike.
func settingsAndRights(t *testing.T, client *redis.Client) (lines []string) {
	t.Helper()
	for _, name := range []string{"requirepass", "timeout", "maxmemory", "maxmemory-policy", "slowlog-max-len", "masterauth", "save"} {
		value, err := client.ConfigGet(t.Context(), name).Result()
		if err != nil {
			t.Fatal(err)
		}
		lines = append(lines, fmt.Sprintf("%s %q", name, value[name]))
	}
	for _, user := range []string{"default", "app", "operator", "each", "none"} {
		for _, command := range []string{
			"GET app:1", "GET shared:1", "SET shared:1 1", "SET app:1 1", "DEL other:1", "DEL app:1", "KEYS *", "FLUSHALL", "INFO",
			"CONFIG GET x", "CONFIG SET x y", "SELECT 0", "SELECT 1", "CLIENT SETNAME x", "CLIENT ID", "PUBLISH news.1 x",
		} {
			answer, err := client.ACLDryRun(t.Context(), user, asAny(strings.Fields(command))...).Result()
			if err != nil {
				t.Fatal(user, command, err)
			}
			lines = append(lines, fmt.Sprintf("%s may %s: %v", user, command, answer == "OK"))
		}
	}
	return lines
}
