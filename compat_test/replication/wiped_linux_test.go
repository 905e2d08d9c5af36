package replication_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/oldrelease"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// newDurablePair returns a master and its replica, on whose keys 60 of 100 calls are spent.
func newDurablePair(t *testing.T) (master, replica *restartable) {
	master = newRestartable(t, "--appendonly", "yes")
	return master, newDurableReplica(t, master.member)
}

func newDurableReplica(t *testing.T, master member) *restartable {
	replica := newRestartable(t, "--appendonly", "yes", "--replicaof", "127.0.0.1 "+master.port)
	replica.follows(t, master.port)
	admitsPerKey(t, master.client, 60, 60)
	replica.catchesUp(t, master)
	return replica
}

func (m member) catchesUp(t *testing.T, master member) {
	t.Helper()
	harness.WaitFor(t, "the replica has all changes", func() bool {
		return m.replicationField("master_replid") == master.replicationField("master_replid") &&
			m.replicationField("slave_repl_offset") == master.replicationField("master_repl_offset")
	})
}

func (r *restartable) loseDisk() {
	r.kill()
	r.dir = r.t.TempDir()
	r.start()
}

// statusSays waits until cellserver status has a text, and returns its output in one line.
func (m member) statusSays(t *testing.T, text string) (output string) {
	t.Helper()
	harness.WaitFor(t, "status says: "+text, func() bool {
		_, output, _ = harness.ExitCode(t, "status", "--url", "redis://127.0.0.1:"+m.port)
		output = strings.Join(strings.Fields(output), " ")
		return strings.Contains(output, text)
	})
	return output
}

// obey sends the commands of the sentences that lie between two texts of a remedy.
func obey(t *testing.T, output, from, to string, master, replica member) {
	t.Helper()
	_, output, _ = strings.Cut(output, from)
	output, _, _ = strings.Cut(output, to)
	steps := regexp.MustCompile(`send the (master|replica) (REPLICAOF) (\S+) (\w+)`).FindAllStringSubmatch(output, -1)
	if len(steps) == 0 {
		t.Fatalf("the remedy has no command: %s", output)
	}
	for _, step := range steps {
		client := map[string]member{"master": master, "replica": replica}[step[1]].client
		if reply, err := client.Do(t.Context(), step[2], step[3], step[4]).Text(); reply != "OK" {
			t.Fatalf("%s: %s %v", step[0], reply, err)
		}
	}
}

func (r *restartable) wantKeys(want int64) {
	r.t.Helper()
	if got, err := r.client.DBSize(r.t.Context()).Result(); got != want || err != nil {
		r.t.Fatalf("the server has %d keys, want %d: %v", got, want, err)
	}
}

func TestWipedMaster(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	wipe := func(t *testing.T) (master, replica *restartable) {
		t.Parallel()
		master, replica = newDurablePair(t)
		replica.awaitRewrite()
		replica.process.Stop(syscall.SIGTERM)
		master.loseDisk()
		master.do("SET", "later", 1)
		master.crash()
		replica.start()
		replica.process.Logs("started without data")
		replica.crash()
		return master, replica
	}
	t.Run("keeping the keys", func(t *testing.T) {
		master, replica := wipe(t)
		obey(t, master.statusSays(t, "started without data"), "To keep", "To give", master.member, replica.member)
		master.catchesUp(t, replica.member)
		admitsPerKey(t, replica.client, 100, 40)
		replica.statusSays(t, "All is well")
	})
	t.Run("giving them up, and bringing them back", func(t *testing.T) {
		master, replica := wipe(t)
		obey(t, replica.statusSays(t, "which started without data"), "To give", "See ", master.member, replica.member)
		replica.catchesUp(t, master.member)
		replica.wantKeys(1)
		file := filepath.Join(replica.dir, "dump.rdb.diverged")
		master.statusSays(t, file)
		if code, _, stderr := harness.ExitCode(t, "restore", "--url", "redis://127.0.0.1:"+master.port, file); code != 0 {
			t.Fatal(stderr)
		}
		admitsPerKey(t, master.client, 100, 40)
	})
}

// Sentinel replaces a master that is back at once without its keys, and makes it a replica.
func TestWipedMasterUnderSentinel(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	master, _ := newDurablePair(t)
	other := newRestartable(t, "--appendonly", "yes", "--replicaof", "127.0.0.1 "+master.port)
	other.catchesUp(t, master.member)
	address := realredis.StartSentinel(t, "sentinel monitor "+harness.Monitored+" 127.0.0.1 "+master.port+" 1",
		"sentinel down-after-milliseconds "+harness.Monitored+" 3000").Address
	shortenPeriods(t, address)
	sentinel := redis.NewSentinelClient(&redis.Options{Addr: address})
	t.Cleanup(func() { sentinel.Close() })
	harness.WaitFor(t, "Sentinel knows the replicas", func() bool { return len(sentinel.Replicas(t.Context(), harness.Monitored).Val()) == 2 })
	sentinel.Set(t.Context(), harness.Monitored, "quorum", "2") // no failover, however long the restart takes
	master.loseDisk()
	master.statusSays(t, "started without data, and refuses calls")
	sentinel.Set(t.Context(), harness.Monitored, "quorum", "1")

	harness.Eventually(t, "Sentinel names a new master", harness.FailoverPatience, func() bool {
		named := sentinel.GetMasterAddrByName(t.Context(), harness.Monitored).Val()
		return len(named) == 2 && named[1] != master.port
	})
	client := redis.NewFailoverClient(&redis.FailoverOptions{MasterName: harness.Monitored, SentinelAddrs: []string{address}, ReadTimeout: harness.Patience})
	t.Cleanup(func() { client.Close() })
	admitsPerKey(t, client, 100, 40)
	harness.Eventually(t, "the old master is a healthy replica", harness.FailoverPatience, func() bool {
		return master.replicationField("master_link_status") == "up" && master.client.Ping(t.Context()).Err() == nil
	})
	master.wantKeys(6)
}

// newWithoutOrigins starts a release that records no origin as a member. Its start brings it back with an empty directory.
func newWithoutOrigins(t testing.TB, arguments ...string) member {
	port := testenv.FreePort(t)
	m := member{port: strconv.Itoa(port)}
	var running *harness.Process
	m.start = func() {
		arguments := append([]string{"--bind", "127.0.0.1", "--port", m.port, "--dir", t.TempDir()}, arguments...)
		running = harness.LaunchCommand(t, testenv.Command(oldrelease.Server(t, oldrelease.NoOrigins), arguments...), port)
	}
	m.kill = func() { running.Kill() }
	m.start()
	m.client = harness.GoRedis(t, running, nil)
	return m
}

// Such a master does not say how it started. The replica holds out if the copy is empty, and else saves its keys.
func TestWipedMasterOfAnotherKind(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	for name, newMaster := range map[string]func(testing.TB, ...string) member{"Redis": newRedis, "an earlier release": newWithoutOrigins} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			master := newMaster(t)
			set := func(key string) {
				harness.WaitFor(t, "the master takes a key", func() bool { return master.client.Set(t.Context(), key, 1, 0).Err() == nil })
			}
			set("first")
			set("second")
			replica := newRestartable(t, "--appendonly", "yes", "--replicaof", "127.0.0.1 "+master.port)
			replica.catchesUp(t, master)
			master.kill()
			master.start()
			replica.process.Logs("started without data")
			set("later")
			output := replica.statusSays(t, "which started without data")
			replica.wantKeys(2)
			obey(t, output, "To give", "See ", master, replica.member)
			replica.catchesUp(t, master)
			replica.wantKeys(1)

			replica.process.Stop(syscall.SIGTERM)
			master.kill()
			master.start()
			set("latest")
			replica.start()
			replica.catchesUp(t, master)
			for file, key := range map[string]string{"dump.rdb.diverged": "later", "dump.rdb.diverged.2": "second"} {
				if content, err := os.ReadFile(filepath.Join(replica.dir, file)); !strings.Contains(string(content), key) {
					t.Errorf("%s lacks the key %s: %v", file, key, err)
				}
			}
		})
	}
}

// The last release opens a replica's files and follows today's master, and its own files then need no operator.
func TestReplicaGoesBackAndForth(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	master, replica := newDurablePair(t)
	runLastRelease := func() {
		replica.process.Stop(syscall.SIGTERM)
		port, _ := strconv.Atoi(replica.port)
		arguments := append([]string{"--bind", "127.0.0.1", "--port", replica.port, "--dir", replica.dir}, replica.options...)
		old := harness.LaunchCommand(t, testenv.Command(oldrelease.Server(t, oldrelease.Last), arguments...), port)
		old.Logs("6 keys")
		replica.catchesUp(t, master.member)
		old.Stop(syscall.SIGTERM)
	}
	runLastRelease()
	replica.start()
	replica.catchesUp(t, master.member)

	runLastRelease()
	master.loseDisk()
	master.do("SET", "later", 1)
	for range 2 {
		replica.start()
		replica.statusSays(t, "which started without data")
		replica.wantKeys(6)
		replica.process.Stop(syscall.SIGTERM)
	}
}
