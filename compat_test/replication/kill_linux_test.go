package replication_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

const (
	// killedBurst is more than all calls of the test, and killedPeriod is longer than the test: so no token comes back, and
	// CL.PROBE's answer for a key shows how many calls it had.
	killedBurst, killedPeriod = 1_000_000_000, 360_000
)

// killedKeys has the keys of each client, which throttles them one call at a time. Some clients have several keys in each call:
// those with the same tag belong to one shard.
var killedKeys = [][]string{{"key0"}, {"key1"}, {"key2"}, {"{tag}0", "{tag}1", "{tag}2"}, {"several0", "several1", "several2"}}

// A killedClient remembers the answers that it got.
type killedClient struct {
	keys          []string
	sent, allowed int64
	confirmed     int64       // calls that WAIT or WAITAOF has reported safe
	times         []time.Time // when the calls were answered, since the last kill
	killed        time.Time   // when the server gave its last answer to any client
}

// TestKill kills the server without warning under load, again and again, and restarts it on the same folder. Under any policy, no
// answered call is forgotten, for any of its keys. And no call appears that no
// client has made. All the while new keys push out others, but never those of the clients, whose limits are full again last.
func TestKill(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	for policy, rounds := range map[string]int{"always": testenv.Size(2, 20), "everysec": testenv.Size(2, 20), "no": testenv.Size(1, 5)} {
		t.Run(policy, func(t *testing.T) { killUnderLoad(t, policy, rounds) })
	}
}

// killUnderLoad kills the server once in each round.
func killUnderLoad(t testing.TB, policy string, rounds int) {
	arguments := []string{"--appendonly", "yes", "--appendfsync", policy, "--dir", t.TempDir(), "--shards", "2",
		"--auto-aof-rewrite-min-size", "10kb", "--maxmemory", "3mb", "--maxmemory-policy", "volatile-ttl"}
	clients := newKilledClients()
	p := harness.Start(t, arguments...)
	client := harness.GoRedis(t, p, nil)
	for range rounds {
		confirmCalls(t, p, clients, "PING")
		go makeKeys(p.Dial())
		harness.WaitFor(t, "new keys push out others", func() bool { return harness.InfoNumber(t, client, "evicted_keys") > 0 })
		throttleUntilKilled(t, p, clients, time.Duration(50+rand.IntN(300))*time.Millisecond)
		p = harness.Start(t, arguments...)
		client = harness.GoRedis(t, p, nil)
		for _, c := range clients {
			c.verify(t, client, policy, true)
		}
	}
}

func newKilledClients() (clients []*killedClient) {
	for _, keys := range killedKeys {
		clients = append(clients, &killedClient{keys: keys})
	}
	return clients
}

// confirmCalls has each client make a call, and sends a command that waits until these are safe.
func confirmCalls(t testing.TB, p *harness.Process, clients []*killedClient, wait ...any) {
	t.Helper()
	client := harness.GoRedis(t, p, func(o *redis.Options) { o.PoolSize, o.MaxRetries = 1, -1 })
	for _, c := range clients {
		harness.WaitFor(t, "a call is answered", func() bool { return c.throttle(t, client) == nil })
		c.confirmed = c.allowed
	}
	if err := client.Do(t.Context(), wait...).Err(); err != nil {
		t.Fatal(err)
	}
}

// makeKeys throttles a new key with each call until the connection ends.
func makeKeys(nc net.Conn) {
	go io.Copy(io.Discard, nc)
	for out := bufio.NewWriter(nc); ; {
		if _, err := out.WriteString(harness.Encode("CL.THROTTLE", fmt.Sprint("new", rand.Uint64()), "15", "1", "3600")); err != nil {
			return
		}
	}
}

// throttleUntilKilled has all clients call until the server is killed.
func throttleUntilKilled(t testing.TB, p *harness.Process, clients []*killedClient, lasting time.Duration) {
	var all sync.WaitGroup
	for _, c := range clients {
		client := redis.NewClient(&redis.Options{Addr: p.Address, MaxRetries: -1, ReadTimeout: harness.Patience})
		all.Go(func() {
			defer client.Close()
			for c.throttle(t, client) == nil {
			}
		})
	}
	time.Sleep(lasting)
	p.Kill()
	all.Wait()
	noteKill(clients)
}

// noteKill takes the last answer to any client as the moment when the server died.
func noteKill(clients []*killedClient) {
	var killed time.Time
	for _, c := range clients {
		if n := len(c.times); n > 0 && c.times[n-1].After(killed) {
			killed = c.times[n-1]
		}
	}
	for _, c := range clients {
		c.killed = killed
	}
}

// throttle makes one call. It returns the error of a call that got no answer, or was refused for another reason than its limit.
func (c *killedClient) throttle(t testing.TB, client *redis.Client) error {
	c.sent++
	reply, err := client.Do(context.Background(), c.call()...).Slice()
	if err != nil {
		return err
	}
	if reply[0] != int64(0) {
		t.Errorf("%s is limited: %v", c.keys, reply)
	}
	c.allowed++
	c.times = append(c.times, time.Now())
	return nil
}

// call takes a token from each of the client's keys.
func (c *killedClient) call() (words []any) {
	words = append(words, "CL.THROTTLE")
	if len(c.keys) > 1 {
		words[0] = "CL.MTHROTTLE"
	}
	for _, key := range c.keys {
		words = append(words, key, killedBurst, 1, killedPeriod, 1)
	}
	return words
}

// verify compares what the server remembers with the answers that the client got, and continues from there. Answers may be forgotten
// unless they are confirmed or allSafe is set. It returns how long before the kill the first forgotten one came.
func (c *killedClient) verify(t testing.TB, client *redis.Client, what string, allSafe bool) (forgot time.Duration) {
	t.Helper()
	promised := c.confirmed
	if allSafe {
		promised = c.allowed
	}
	least, most := c.sent, promised // a call without an answer may be remembered by some keys only
	for _, key := range c.keys {
		reply, err := client.Do(context.Background(), "CL.PROBE", key, killedBurst, 1, killedPeriod, 0).Int64Slice()
		if err != nil {
			t.Fatal(err)
		}
		calls := reply[1] - reply[2]
		if calls < promised || calls > c.sent {
			t.Errorf("%s, %s: the server remembers %d calls; it has answered %d, of which %d must be safe, and was sent %d",
				what, key, calls, c.allowed, promised, c.sent)
		}
		least, most = min(least, calls), max(most, calls)
	}
	if lost := min(int(c.allowed-least), len(c.times)); lost > 0 {
		forgot = c.killed.Sub(c.times[len(c.times)-lost])
	}
	c.sent, c.allowed, c.times = most, least, nil
	return forgot
}
