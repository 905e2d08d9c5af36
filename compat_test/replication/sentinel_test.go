package replication_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/respclient"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// startSentinels starts three Sentinels and waits until they know the master's two replicas and one another.
// Unless heavy is set, they poll and announce more often than by default.
func startSentinels(t testing.TB, masterPort string) (addresses []string) {
	t.Helper()
	for range 3 {
		addresses = append(addresses, realredis.StartSentinel(t,
			fmt.Sprintf("sentinel monitor %s 127.0.0.1 %s 2", harness.Monitored, masterPort),
			fmt.Sprintf("sentinel down-after-milliseconds %s %d", harness.Monitored, harness.DownAfter.Milliseconds()),
			fmt.Sprintf("sentinel failover-timeout %s 10000", harness.Monitored),
		).Address)
	}
	if !harness.Heavy {
		for _, address := range addresses {
			shortenPeriods(t, address)
		}
	}
	for _, address := range addresses {
		sentinel := redis.NewSentinelClient(&redis.Options{Addr: address})
		defer sentinel.Close()
		harness.Eventually(t, "each Sentinel knows all servers", harness.FailoverPatience, func() bool {
			master, err := sentinel.Master(t.Context(), harness.Monitored).Result()
			return err == nil && master["num-slaves"] == "2" && master["num-other-sentinels"] == "2"
		})
	}
	return addresses
}

func shortenPeriods(t testing.TB, address string) {
	t.Helper()
	c, err := respclient.Dial(t.Context(), address)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if reply, err := c.Do("SENTINEL", "DEBUG", "info-period", "1000", "publish-period", "700", "tilt-period", "2000"); reply.Text != "OK" {
		t.Fatal(reply, err)
	}
}

// A member is one of the servers that the Sentinels monitor.
type member struct {
	port   string
	client *redis.Client
	kill   func() // without warning
	start  func() // on the same port and without data
}

// newCellserver starts a cellserver as a member.
func newCellserver(t testing.TB, arguments ...string) member {
	t.Helper()
	port := testenv.FreePort(t)
	running := harness.StartAs(t, false, port, arguments...)
	return member{
		port:   strconv.Itoa(port),
		client: harness.GoRedis(t, running, nil),
		kill:   func() { running.Kill() },
		start:  func() { running = harness.StartAs(t, false, port) },
	}
}

// newRedis starts a Redis without redis-cell as a member.
func newRedis(t testing.TB, arguments ...string) member {
	t.Helper()
	port := strconv.Itoa(testenv.FreePort(t))
	arguments = append(arguments, "--port", port, "--save", "", "--repl-diskless-sync-delay", "0")
	running := realredis.Start(t, arguments...)
	client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:" + port, ReadTimeout: harness.Patience})
	t.Cleanup(func() { client.Close() })
	return member{
		port:   port,
		client: client,
		kill: func() {
			if process, err := os.FindProcess(running.PID); err == nil {
				_ = process.Kill() // fails only where it has ended
			}
			<-running.Ended
		},
		start: func() { running = realredis.Start(t, "--port", port, "--save", "") },
	}
}

// replicationField returns a field of INFO replication, or "" if the server does not answer.
func (m member) replicationField(name string) string {
	return m.client.InfoMap(context.Background(), "replication").Item("Replication", name)
}

// follows waits until the server is a replica that has had a full copy, and its master is at that port.
func (m member) follows(t testing.TB, masterPort string) {
	t.Helper()
	harness.Eventually(t, m.port+" follows "+masterPort, harness.FailoverPatience, func() bool {
		return m.replicationField("role") == "slave" && m.replicationField("master_port") == masterPort &&
			m.replicationField("master_link_status") == "up"
	})
}

// TestSentinel: Sentinels replace a master when they are told to, and when it dies. The new master knows what the old one knew, the
// others follow it, the old one too when it is back, and clients that ask Sentinels go on by themselves.
func TestSentinel(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	t.Run("cellservers", func(t *testing.T) {
		t.Parallel()
		testSentinel(t, newCellserver)
	})
	t.Run("with a Redis", func(t *testing.T) {
		t.Parallel()
		testSentinel(t, newRedis)
	})
}

// testSentinel has two cellservers and a third server, which is the first to be promoted.
func testSentinel(t *testing.T, newThird func(testing.TB, ...string) member) {
	first := newCellserver(t)
	members := []member{
		first,
		newCellserver(t, "--replicaof", "127.0.0.1 "+first.port),
		newThird(t, "--replicaof", "127.0.0.1 "+first.port, "--replica-priority", "1"),
	}
	third := members[2]
	for _, replica := range members[1:] {
		replica.follows(t, first.port)
	}
	sentinels := startSentinels(t, first.port)
	client := redis.NewFailoverClient(&redis.FailoverOptions{MasterName: harness.Monitored, SentinelAddrs: sentinels, ReadTimeout: harness.Patience})
	t.Cleanup(func() { client.Close() })
	spent := spend(t, client)
	var python *sentinelProgram
	t.Run("redis-py", func(t *testing.T) { python = startSentinelProgram(t, sentinels) })

	sentinel := redis.NewSentinelClient(&redis.Options{Addr: sentinels[0]})
	t.Cleanup(func() { sentinel.Close() })
	harness.WaitFor(t, "the Sentinel knows the replicas' priorities", func() bool {
		return slices.ContainsFunc(sentinel.Replicas(t.Context(), harness.Monitored).Val(), func(replica map[string]string) bool {
			return replica["slave-priority"] == "1" && replica["flags"] == "slave"
		})
	})
	if err := sentinel.Failover(t.Context(), harness.Monitored).Err(); err != nil {
		t.Fatal(err)
	}
	first.follows(t, third.port)
	members[1].follows(t, third.port)
	goesOn(t, client, spent)

	third.kill()
	killed := time.Now()
	goesOn(t, client, spent)
	t.Logf("go-redis was without an answer for %v", time.Since(killed))
	if python != nil {
		python.goesOn(t)
	}
	third.start()
	var last string
	harness.Eventually(t, "the Sentinel names the new master", harness.FailoverPatience, func() bool {
		address, err := sentinel.GetMasterAddrByName(t.Context(), harness.Monitored).Result()
		if err == nil {
			last = address[1]
		}
		return err == nil && last != third.port
	})
	for _, m := range members {
		if m.port != last {
			m.follows(t, last)
		}
	}
	for _, m := range members {
		if tat := m.client.Get(t.Context(), "spent").Val(); tat != spent {
			t.Errorf("in the end, %s has the TAT %s, not %s", m.port, tat, spent)
		}
	}
	if reply := harness.Throttle(t, client, "spent", 0, 1, 3600); reply[0] != 1 {
		t.Errorf("the last master answers %v for a limit that was spent", reply)
	}
}

// spend uses up a limit, waits until both replicas know, and returns the key's TAT.
func spend(t *testing.T, client *redis.Client) string {
	t.Helper()
	connection := client.Conn() // WAIT is about the changes of its own connection
	defer connection.Close()
	if reply, err := connection.Do(t.Context(), "CL.THROTTLE", "spent", 0, 1, 3600).Int64Slice(); err != nil || reply[0] != 0 {
		t.Fatalf("the first call is answered %v, %v", reply, err)
	}
	if confirmed, err := connection.Wait(t.Context(), 2, harness.Patience).Result(); err != nil || confirmed != 2 {
		t.Fatalf("%d replicas know of the call, %v", confirmed, err)
	}
	return client.Get(t.Context(), "spent").Val()
}

// goesOn waits until the client can write again, and verifies that the limit is as it was.
func goesOn(t *testing.T, client *redis.Client, spent string) {
	t.Helper()
	harness.Eventually(t, "the client is answered again", harness.FailoverPatience, func() bool {
		return client.Del(t.Context(), "none").Err() == nil
	})
	if tat, err := client.Get(t.Context(), "spent").Result(); err != nil || tat != spent {
		t.Errorf("the new master has the TAT %s, not %s, %v", tat, spent, err)
	}
}

// A sentinelProgram is clients/python/sentinel.py at work.
type sentinelProgram struct {
	command *exec.Cmd
	stdin   io.Writer
	answers *bufio.Scanner
}

// startSentinelProgram starts it and waits for its first answer. It outlives the subtest that starts it.
func startSentinelProgram(t *testing.T, sentinels []string) *sentinelProgram {
	t.Helper()
	installed, err := harness.InstalledClients()
	if err != nil {
		realredis.Missing(t, err)
	}
	installed = filepath.Join(installed, "python")
	harness.NeedInstalled(t, installed, "requirements.txt")
	arguments := []string{"../clients/python/sentinel.py", harness.Monitored}
	for _, address := range sentinels {
		_, port, _ := net.SplitHostPort(address)
		arguments = append(arguments, port)
	}
	p := &sentinelProgram{command: testenv.Command(filepath.Join(installed, "bin", "python"), arguments...)}
	p.command.Stderr = os.Stderr
	if p.stdin, err = p.command.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	stdout, err := p.command.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := p.command.Start(); err != nil {
		t.Fatal(err)
	}
	p.answers = bufio.NewScanner(stdout)
	p.remains(t, 5)
	return p
}

// goesOn has it call until it is answered, by a server that knows of its first call.
func (p *sentinelProgram) goesOn(t *testing.T) {
	t.Helper()
	if _, err := io.WriteString(p.stdin, "\n"); err != nil {
		t.Error(err)
	}
	p.remains(t, 0)
	if err := p.command.Wait(); err != nil {
		t.Error(err)
	}
}

func (p *sentinelProgram) remains(t *testing.T, want int) {
	t.Helper()
	if !p.answers.Scan() || p.answers.Text() != strconv.Itoa(want) {
		t.Errorf("redis-py is told that %q tokens remain, want %d", p.answers.Text(), want)
	}
}
