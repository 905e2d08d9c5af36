package process_test

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/fstest"
	"time"

	"github.com/redis/rueidis"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/internal/restore"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/persistence"
)

// backupOf returns an RDB file with n strings of 100 bytes in each of the databases.
func backupOf(t *testing.T, n int, databases ...int) []byte {
	var file bytes.Buffer
	w := persistence.NewRDBWriter(&file, persistence.RDBHeader{ClockNanos: time.Now().UnixNano()})
	for _, db := range databases {
		var entries []byte
		for i := range n {
			entries = persistence.AppendStringEntry(entries, fmt.Append(nil, "key:", i), fmt.Appendf(nil, "%-100d", db), time.Now().Add(time.Hour).UnixMilli(), eviction.Unknown)
		}
		if err := w.Write(db, entries); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

func fileOf(t *testing.T, content []byte) string {
	path := filepath.Join(t.TempDir(), "dump.rdb")
	harness.WriteText(t, path, string(content))
	return path
}

// startRestore starts cellserver restore with a pipe as its standard input. The function that it returns
// closes the pipe, and checks the exit code and that the output has each of the texts.
func startRestore(t *testing.T, url string, files ...string) (stdin io.Writer, want func(code int, texts ...string)) {
	command := testenv.Command(harness.Binary(t, false), append([]string{"restore", "--url", url}, files...)...)
	var stdout, stderr strings.Builder
	command.Env, command.Stdout, command.Stderr = append(os.Environ(), "REDISCLI_AUTH="), &stdout, &stderr
	pipe, err := command.StdinPipe()
	if err != nil || command.Start() != nil {
		t.Fatal("cannot start the restore: ", err)
	}
	return pipe, func(code int, texts ...string) {
		t.Helper()
		pipe.Close()
		err, out := command.Wait(), stdout.String()+stderr.String()
		lacks := func(text string) bool { return !strings.Contains(out, text) }
		if command.ProcessState.ExitCode() != code || strings.Count(stderr.String(), "\n") != code || slices.ContainsFunc(texts, lacks) {
			t.Fatalf("%v:\n%swant code %d and %q", err, out, code, texts)
		}
	}
}

// wantRestore restores through a pipe.
func wantRestore(t *testing.T, url string, content []byte, code int, texts ...string) {
	t.Helper()
	stdin, want := startRestore(t, url, "-")
	_, _ = stdin.Write(content) // a restore that fails stops reading
	want(code, texts...)
}

func TestRestoreFiles(t *testing.T) {
	t.Parallel()
	n := harness.StartSingleStore(t, "--databases", "4")[0]
	sound := backupOf(t, 3000, 0)
	flipped := slices.Clone(sound)
	flipped[len(flipped)-20] ^= 1
	faulty := map[string][]byte{
		"offset 0: unexpected end": nil,
		"unexpected end of file":   sound[:len(sound)-1],
		"checksum":                 flipped,
		"not an RDB file":          []byte("id,plan\nacme,pro\n"),
		"more data follows":        slices.Concat(sound, sound),
	}
	for text, content := range faulty {
		_, want := startRestore(t, n.URL(), fileOf(t, sound), fileOf(t, content))
		want(1, "nothing was restored", text)
		stdin, want := startRestore(t, n.URL(), fileOf(t, sound), "-")
		_, _ = stdin.Write(content)
		want(1, "nothing was restored", text)
	}
	wantRestore(t, n.URL(), backupOf(t, 0), 1, "has no limits or strings")
	wantRestore(t, n.URL()+"/1", sound, 1, "must not name a database")
	if size := n.Do(t, "DBSIZE"); size != "0" {
		t.Fatalf("faulty files have left %s keys", size)
	}

	n.Do(t, "SET", "key:7", "newer")
	n.Do(t, "SET", "other", "stays")
	wantRestore(t, n.URL(), slices.Concat(sound, bytes.Repeat([]byte("f"), 40)), 0, "restored 3000 keys") // from redis-cli --rdb -
	if got := strings.TrimSpace(n.Do(t, "GET", "key:7")) + " " + n.Do(t, "GET", "other"); got != "0 stays" {
		t.Errorf("got %q", got)
	}
	wantRestore(t, n.URL(), backupOf(t, 5, 3, 0, 1), 0, "restored 15 keys")
	n.Await(t, "db3:keys=5,", "INFO", "keyspace")
	wantRestore(t, n.URL(), backupOf(t, 5, 4), 1, "cannot use database 4")
}

func TestRestoreRefusals(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	small, large := backupOf(t, 5, 0), backupOf(t, 50_000, 0)
	for policy, text := range map[string]string{"volatile-short": "OOM", "noeviction": "OOM", "volatile-ttl": "has reached maxmemory"} {
		n := harness.StartSingleStore(t, "--shards", "1", "--maxmemory-policy", policy)[0]
		n.Do(t, "CONFIG", "SET", "maxmemory", harness.InfoNumber(t, n.Client, "used_memory")+3<<20)
		wantRestore(t, n.URL(), large, 1, text)
	}

	n := harness.StartSingleStore(t, "--appendonly", "yes", "--dir", t.TempDir())[0]
	limitFiles(t, n.Process, fullDiskBytes)
	wantRestore(t, n.URL(), large, 1, "MISCONF")
	n.Kill()

	n = harness.StartSingleStore(t, "--limits-only", "yes")[0]
	wantRestore(t, n.URL(), small, 0, "left out: 5 plain strings", "restored 0 keys")
	wantRestore(t, "redis://nobody:wrong@"+n.Address, small, 1, "WRONGPASS")
	replica := harness.StartSingleStore(t, "--replicaof", fmt.Sprint("127.0.0.1 ", n.Port))[0]
	wantRestore(t, replica.URL(), small, 1, "give the URL of its master")
	wantRestore(t, harness.StartClusterNode(t, testenv.FreePort(t)).URL(), small, 1, "this node is in none")
}

// TestRestoreKeepsNoCopyOfAPipe also runs it where only the working directory can be written, as in a pod.
func TestRestoreKeepsNoCopyOfAPipe(t *testing.T) {
	t.Parallel()
	n, dir := harness.StartSingleStore(t)[0], t.TempDir()
	for _, row := range []struct{ temp, working, want string }{
		{dir, "/proc", "restored 5 keys"},
		{filepath.Join(dir, "missing"), dir, "restored 5 keys"},
		{filepath.Join(dir, "missing"), "/proc", "set TMPDIR"},
	} {
		command := testenv.Command(harness.Binary(t, false), "restore", "--url", n.URL(), "-")
		command.Env, command.Dir = append(os.Environ(), "REDISCLI_AUTH=", "TMPDIR="+row.temp), row.working
		command.Stdin = bytes.NewReader(backupOf(t, 5, 0))
		out, _ := command.CombinedOutput()
		if left, err := os.ReadDir(dir); err != nil || len(left) > 0 || !strings.Contains(string(out), row.want) {
			t.Errorf("%+v leaves %v (%v), and prints %s", row, left, err, out)
		}
	}
}

// An interruption is the output of a restore. It runs whenever the restore has sent a file.
type interruption func()

func (i interruption) Write(line []byte) (int, error) {
	i()
	return len(line), nil
}

// wantInterrupted restores a backup and then one more key, with an interruption between the two.
func wantInterrupted(t *testing.T, url string, backup []byte, interrupt func(), text string) {
	t.Helper()
	options, err := rueidis.ParseURL(url)
	if err != nil {
		t.Fatal(err)
	}
	options.DisableCache, options.PipelineMultiplex = true, -1 // one connection, which the last key opens again
	var files []*os.File
	for _, content := range [][]byte{backup, backupOf(t, 1, 0)} {
		file, err := os.Open(fileOf(t, content))
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		files = append(files, file)
	}
	connect := func(int) (rueidis.Client, error) { return rueidis.NewClient(options) }
	err = restore.Run(connect, files, interruption(sync.OnceFunc(interrupt)), fstest.MapFS{})
	if !strings.Contains(fmt.Sprint(err), text) {
		t.Fatalf("got %v, want %q", err, text)
	}
}

// TestRestoreAcrossRestart: every key gets an OK, but the server has forgotten the first ones.
func TestRestoreAcrossRestart(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	n, backup := harness.StartSingleStore(t)[0], backupOf(t, 1500, 0)
	restart := func() {
		n.Kill()
		n.Start(t)
	}
	wantInterrupted(t, n.URL(), backup, restart, "a master has changed or restarted")

	// While a pipe is being read, nothing has been sent that a restart could lose.
	stdin, want := startRestore(t, n.URL(), "-")
	_, _ = stdin.Write(backup[:len(backup)-1]) // more than a pipe holds, so the restore has connected
	restart()
	_, _ = stdin.Write(backup[len(backup)-1:])
	want(0, "restored 1500 keys")
}

// TestRestoreWaitsForReplicas: a failover right after a restore must not lose its keys.
func TestRestoreWaitsForReplicas(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	n := harness.StartSingleStore(t, "--repl-timeout", "3600")[0]
	replica := harness.StartSingleStore(t, "--replicaof", fmt.Sprint("127.0.0.1 ", n.Port))[0]
	n.Await(t, "state=online", "INFO", "replication")
	if err := replica.Command.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	defer replica.Kill()
	wantRestore(t, n.URL(), backupOf(t, 5, 0), 1, "only 0 of the 1 replicas")
}

// TestRestoreIntoCluster moves a single server's state to three masters, by way of a replica and a user with
// the rights that the manual lists.
func TestRestoreIntoCluster(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	dir := t.TempDir()
	policies := []string{"--policy-file", filepath.Join(dir, "policies.conf")}
	harness.WriteText(t, policies[1], "tokens n 10/29220d window\ntokens:pro n 5000/29220d window\n")
	old := harness.StartSingleStore(t, append(policies, "--dir", dir)...)[0]
	var s harness.Store
	_, rights, _ := strings.Cut(harness.DocSection(t, "operate/backup.md", "Restoring"), "`~* ")
	rights, _, _ = strings.Cut(rights, "`")
	for range harness.ClusterMasters + 1 {
		s = append(s, harness.StartClusterNode(t, testenv.FreePort(t), append(policies, strings.Fields("--user restore on >secret ~* "+rights)...)...))
	}
	s.FormCluster(t)
	replica := s[harness.ClusterMasters]
	s[0].Await(t, "state=online", "INFO", "replication")
	url := "redis://restore:secret@" + replica.Address

	ids := []string{harness.IdentityOn(0), harness.IdentityOn(1), harness.IdentityOn(2)}
	for _, id := range ids {
		old.Do(t, "CL.ASSIGN", id, "PLAN", "pro")
		old.Do(t, "CL.RESERVE", "ticket", 3_600_000, id, "tokens", 2000)
		old.Do(t, "CL.ACQUIRE", "{"+id+"}exports", 1, 3_600_000, "job")
	}
	old.Do(t, "SAVE")
	_, want := startRestore(t, url, filepath.Join(dir, "dump.rdb"))
	want(0, "restored "+old.Do(t, "DBSIZE")+" keys")
	if got := replica.Do(t, "CL.SCAN", 0, "PLAN", "pro", "COUNT", 100_000); !strings.Contains(got, ids[0]) {
		t.Errorf("CL.SCAN on the replica: %s", got)
	}

	backup := backupOf(t, 1500, 0)
	wantInterrupted(t, url, backup, func() {
		replica.Do(t, "CLUSTER", "FAILOVER")
		replica.Await(t, "role:master", "INFO", "replication")
	}, "keys may be missing")
	replica.Await(t, "state=online", "INFO", "replication")
	wantRestore(t, url, backup, 0, "restored 1500 keys")
	wantRestore(t, url, backupOf(t, 5, 0, 1), 1, "restored 5 keys, but not the 5 in other databases: a cluster's ordinary port has only database 0")

	for i, master := range []*harness.StoreNode{replica, s[1], s[2]} {
		if got := master.Do(t, "CL.RELEASE", "{"+ids[i]+"}exports", "job"); got != "1" {
			t.Errorf("CL.RELEASE: %s", got)
		}
		master.Do(t, "CL.SETTLE", "ticket", 60_000, 0, ids[i], "tokens", 750)
		if got := master.Do(t, "CL.USAGE", ids[i], "tokens"); !strings.Contains(got, "remaining:4250 ") {
			t.Errorf("after the settlement: %s", got)
		}
		if got, want := master.Do(t, "CL.RESET", ids[i]), old.Do(t, "CL.RESET", ids[i]); got != want || got == "0" {
			t.Errorf("CL.RESET: got %s, want %s", got, want)
		}
	}
	s[2].Kill()
	wantRestore(t, url, backup, 1, "nothing was restored")
}
