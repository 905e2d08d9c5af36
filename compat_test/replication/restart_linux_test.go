package replication_test

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// A restartable is a server that comes back with the same port and directory.
type restartable struct {
	member
	t       *testing.T
	dir     string
	options []string
	process *harness.Process
}

func newRestartable(t *testing.T, options ...string) *restartable {
	t.Helper()
	r := &restartable{t: t, dir: t.TempDir(), options: options}
	port := testenv.FreePort(t)
	r.port = strconv.Itoa(port)
	r.kill = func() { r.process.Kill() }
	r.start = func() {
		r.process = harness.StartAs(t, false, port, append([]string{"--dir", r.dir, "--shards", "2"}, r.options...)...)
		r.client = harness.GoRedis(t, r.process, func(o *redis.Options) { o.MaxRetries = -1 })
		r.process.Logs("Ready to accept connections")
	}
	r.start()
	return r
}

func (r *restartable) crash() {
	r.kill()
	r.start()
}

func (r *restartable) do(words ...any) {
	r.t.Helper()
	if err := r.client.Do(r.t.Context(), words...).Err(); err != nil {
		r.t.Fatal(words, err)
	}
}

func (r *restartable) awaitRewrite() {
	r.t.Helper()
	r.process.Logs("Background AOF rewrite finished successfully")
}

// admitsPerKey waits until the server accepts writes, and makes so many calls on each of several keys
// with a limit of 100: plainly, in a script and in a transaction. Each key must admit want calls.
func admitsPerKey(t *testing.T, client *redis.Client, calls, want int) {
	t.Helper()
	ctx := t.Context()
	harness.WaitFor(t, "writes are accepted", func() bool { return client.Del(ctx, "none").Err() == nil })
	for i := range 6 {
		key, pipe := fmt.Sprint("quota", i), client.Pipeline()
		words := []any{"CL.THROTTLE", key, 99, 1, 3600}
		switch i % 3 {
		case 1:
			words = []any{"EVAL", "return redis.call('CL.THROTTLE', KEYS[1], 99, 1, 3600)", 1, key}
		case 2:
			pipe = client.TxPipeline()
		}
		for range calls {
			pipe.Do(ctx, words...)
		}
		replies, err := pipe.Exec(ctx)
		if err != nil {
			t.Fatal(err)
		}
		admitted := 0
		for _, reply := range replies {
			if reply.(*redis.Cmd).Val().([]any)[0] == int64(0) {
				admitted++
			}
		}
		if admitted != want {
			t.Fatalf("%s admits %d of %d calls, want %d", key, admitted, calls, want)
		}
	}
}

// A master whose files are complete serves again by itself, and has forgotten nothing.
func TestRestartKeepsCalls(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	const withAOF = "--sync-replicas 1 --appendonly yes"
	crash := (*restartable).crash
	clean := func(r *restartable) {
		r.process.Stop(syscall.SIGTERM)
		r.options = append(r.options, "--sync-replicas", "1")
		r.start()
	}
	for name, test := range map[string]struct {
		options         string
		before, restart func(*restartable)
		redisReplica    bool
	}{
		"everysec":         {options: withAOF, restart: crash},
		"no":               {options: withAOF + " --appendfsync no", restart: crash},
		"always":           {options: withAOF + " --appendfsync always", restart: crash},
		"Redis replica":    {options: withAOF, restart: crash, redisReplica: true},
		"twice":            {options: withAOF, restart: func(r *restartable) { r.crash(); r.crash() }},
		"during a rewrite": {options: withAOF, restart: func(r *restartable) { r.do("BGREWRITEAOF"); r.crash() }},
		"after a rewrite":  {options: withAOF, restart: func(r *restartable) { r.do("BGREWRITEAOF"); r.awaitRewrite(); r.crash() }},
		"CONFIG SET": {options: "--appendonly no", restart: crash, before: func(r *restartable) {
			r.do("CONFIG", "SET", "appendonly", "yes")
			r.awaitRewrite()
			r.do("CONFIG", "SET", "sync-replicas", 1)
			r.options = strings.Fields(withAOF)
		}},
		"clean with RDB": {options: "--appendonly no", restart: clean},
		"clean with AOF": {options: "--appendonly yes", restart: clean},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			master, newReplica := newRestartable(t, strings.Fields(test.options)...), newCellserver
			if test.redisReplica {
				newReplica = newRedis
			}
			newReplica(t, "--replicaof", "127.0.0.1 "+master.port).follows(t, master.port)
			if test.before != nil {
				test.before(master)
			}
			admitsPerKey(t, master.client, 60, 60)
			test.restart(master)
			admitsPerKey(t, master.client, 100, 40)
			test.restart(master)
			admitsPerKey(t, master.client, 100, 0)
		})
	}
}

// Wherever a kill falls among calls and rewrites, the replica is not ahead of the AOF.
func TestRestartUnderLoad(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	master := newRestartable(t, "--sync-replicas", "1", "--appendonly", "yes", "--auto-aof-rewrite-min-size", "10kb")
	newCellserver(t, "--replicaof", "127.0.0.1 "+master.port)
	clients := newKilledClients()
	admitsPerKey(t, master.client, 101, 100)
	for round := range testenv.Size(3, 40) {
		throttleUntilKilled(t, master.process, clients, time.Duration(200+7*round)*time.Millisecond)
		master.start()
		admitsPerKey(t, master.client, 1, 0)
		for _, c := range clients {
			c.verify(t, master.client, "sync-replicas", true)
		}
	}
}

// A promoted replica that is killed at once still has what it acknowledged.
func TestRestartAfterPromotion(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	master := newRestartable(t, "--sync-replicas", "2")
	heir, other := newRestartable(t, "--sync-replicas", "1", "--appendonly", "yes"), newRestartable(t)
	heir.do("REPLICAOF", "127.0.0.1", master.port)
	other.do("REPLICAOF", "127.0.0.1", master.port)
	heir.awaitRewrite()
	admitsPerKey(t, master.client, 60, 60)
	master.kill()
	harness.WaitFor(t, "both replicas have read all", func() bool {
		return heir.replicationField("master_link_status") == "down" && other.replicationField("master_link_status") == "down"
	})
	heir.do("REPLICAOF", "NO", "ONE")
	heir.crash()
	other.do("REPLICAOF", "127.0.0.1", heir.port)
	admitsPerKey(t, heir.client, 100, 40)
}

// A master whose files lack acknowledged calls leaves its replica alone, which can then be promoted.
func TestRestartRefusesRollback(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	for name, test := range map[string]struct {
		appendOnly string
		damage     func(dir string) error
	}{
		"old RDB": {"no", func(string) error { return nil }},
		"wiped directory": {"yes", func(dir string) error {
			if err := os.RemoveAll(dir); err != nil {
				return err
			}
			return os.Mkdir(dir, 0o700)
		}},
		"lost AOF tail": {"yes", func(dir string) error {
			path := filepath.Join(dir, "appendonlydir", "appendonly.aof.1.incr.aof")
			info, err := os.Stat(path)
			if err != nil {
				return err
			}
			return os.Truncate(path, info.Size()*3/4) // in any format, calls take most of the file
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			web := strconv.Itoa(testenv.FreePort(t))
			master := newRestartable(t, "--sync-replicas", "1", "--appendonly", test.appendOnly, "--metrics-port", web, "--metrics-bind", "127.0.0.1")
			replica := newRestartable(t, "--sync-replicas", "1", "--replicaof", "127.0.0.1 "+master.port)
			admitsPerKey(t, master.client, 30, 30)
			master.do("SAVE")
			admitsPerKey(t, master.client, 30, 30)
			master.kill()
			if err := test.damage(master.dir); err != nil {
				t.Fatal(err)
			}
			master.start()
			master.refusesRollback()
			master.process.Stop(syscall.SIGTERM) // saving the old keys must not make them look current
			master.start()
			master.refusesRollback()

			response, err := http.Get("http://127.0.0.1:" + web + "/readyz")
			if err != nil {
				t.Fatal(err)
			}
			defer response.Body.Close()
			if body, _ := io.ReadAll(response.Body); response.StatusCode != http.StatusServiceUnavailable || !strings.Contains(string(body), "older data") {
				t.Errorf("/readyz: %s: %s", response.Status, body)
			}

			replica.do("REPLICAOF", "NO", "ONE")
			master.do("REPLICAOF", "127.0.0.1", replica.port)
			admitsPerKey(t, replica.client, 100, 40)
			replica.do("FAILOVER")
			admitsPerKey(t, master.client, 100, 0)
		})
	}
}

func (r *restartable) refusesRollback() {
	r.t.Helper()
	harness.WaitFor(r.t, "the master notices that it is behind", func() bool {
		err := r.client.Del(r.t.Context(), "none").Err()
		if err == nil || !strings.HasPrefix(err.Error(), "NOREPLICAS") {
			r.t.Fatalf("a write gets %v, want NOREPLICAS", err)
		}
		return strings.Contains(err.Error(), "older data")
	})
	r.process.Logs("Refusing to roll back replica")
}

// A Redis replica is protected too, until the operator accepts the loss. A new replica changes nothing.
func TestRestartAcceptingLoss(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	master := newRestartable(t, "--sync-replicas", "1", "--save", "")
	replica := newRedis(t, "--replicaof", "127.0.0.1 "+master.port)
	admitsPerKey(t, master.client, 101, 100)
	master.crash()
	master.refusesRollback()
	newRestartable(t, "--replicaof", "127.0.0.1 "+master.port).process.Logs("older data")
	if keys := replica.client.DBSize(t.Context()).Val(); keys != 6 {
		t.Errorf("the replica has %d keys, want 6", keys)
	}
	master.do("CONFIG", "SET", "sync-replicas", 0)
	master.do("DEL", "none")
	master.do("CONFIG", "SET", "sync-replicas", 2)
	admitsPerKey(t, master.client, 101, 100)
}

// A server with keys of its own can be the first replica, and so can a Redis with a history of its own.
func TestFirstReplicaWithOwnKeys(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	master := newRestartable(t, "--sync-replicas", "2")
	standalone, formerMaster := newCellserver(t), newRedis(t)
	newCellserver(t, "--replicaof", "127.0.0.1 "+formerMaster.port).follows(t, formerMaster.port)
	admitsPerKey(t, standalone.client, 10, 10)
	if err := formerMaster.client.Set(t.Context(), "own", 1, 0).Err(); err != nil {
		t.Fatal(err)
	}
	for _, m := range []member{standalone, formerMaster} {
		if err := m.client.Do(t.Context(), "REPLICAOF", "127.0.0.1", master.port).Err(); err != nil {
			t.Fatal(err)
		}
	}
	admitsPerKey(t, master.client, 101, 100)
}

// Sentinel replaces a master that is back at once without its keys, and makes it a replica.
func TestRestartUnderSentinel(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	master := newRestartable(t, "--sync-replicas", "1", "--save", "")
	for range 2 {
		newCellserver(t, "--sync-replicas", "1", "--replicaof", "127.0.0.1 "+master.port).follows(t, master.port)
	}
	sentinels := startSentinels(t, master.port)
	client := redis.NewFailoverClient(&redis.FailoverOptions{MasterName: harness.Monitored, SentinelAddrs: sentinels, ReadTimeout: harness.Patience})
	t.Cleanup(func() { client.Close() })
	admitsPerKey(t, client, 60, 60)
	master.crash()
	harness.Eventually(t, "the old master is a healthy replica", harness.FailoverPatience, func() bool {
		return master.replicationField("master_link_status") == "up" && master.client.Ping(t.Context()).Err() == nil
	})
	admitsPerKey(t, client, 100, 40)
}

// A replica that is killed along with its master has what it acknowledged in its AOF.
func TestRestartBeforePromotion(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	master, replica := newRestartable(t, "--sync-replicas", "1"), newRestartable(t, "--appendonly", "yes")
	replica.do("REPLICAOF", "127.0.0.1", master.port)
	replica.awaitRewrite()
	admitsPerKey(t, master.client, 60, 60)
	master.kill()
	replica.crash()
	admitsPerKey(t, replica.client, 100, 40)
}
