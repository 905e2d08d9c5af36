package replication_test

import (
	"context"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

const (
	// cutFor is how long the old master and its clients are alone in the benchmark.
	cutFor = 5 * time.Second
	// guardedFor is how long a master that needs a replica may go on without: max-lag is a second, and it looks once a second.
	guardedFor = 3 * time.Second

	// The limit that clients on both sides use up: a bucket of so many tokens, and so many more a second.
	partitionedBucket, partitionedRate = 10, 100
)

var needsReplica = []string{"--min-replicas-to-write", "1", "--min-replicas-max-lag", "1"}

// TestPartition cuts a master off from its replicas and the Sentinels, but not from some of its
// clients. Each side keeps the limit by itself, so together they admit more, unless
// min-replicas-to-write stops the old master. That becomes a replica when the partition heals.
func TestPartition(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	t.Run("both masters decide", func(t *testing.T) {
		t.Parallel()
		partition(t, newCellserver, nil, func(old, moved *redis.Client) {
			for _, client := range []*redis.Client{old, moved} {
				for limited := range int64(2) {
					if got := harness.Throttle(t, client, "once", 0, 1, 3600); got[0] != limited {
						t.Errorf("call %d at %v: %v", limited, client, got)
					}
				}
			}
		})
	})
	t.Run("the old master needs a replica", func(t *testing.T) {
		t.Parallel()
		partition(t, newCellserver, needsReplica, func(old, _ *redis.Client) {
			harness.WaitFor(t, "the old master refuses", func() bool {
				return redis.HasErrorPrefix(old.Do(t.Context(), "CL.THROTTLE", "once", 0, 1, 3600).Err(), "NOREPLICAS")
			})
		})
	})
}

// BenchmarkPartition counts what both masters admit beyond the limit. With REDIS_CELL_SO, Redis with
// redis-cell goes through the same.
func BenchmarkPartition(b *testing.B) {
	servers := map[string]func(testing.TB, ...string) member{"cellserver": newCellserver}
	if module := os.Getenv("REDIS_CELL_SO"); module != "" {
		servers["redis-cell"] = func(t testing.TB, arguments ...string) member {
			return newRedis(t, append(arguments, "--loadmodule", module)...)
		}
	}
	for name, newServer := range servers {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				extra, alone := partition(b, newServer, nil, nil)
				testenv.Report(b, float64(extra), admittedIn(alone), "extra-calls")
			}
		})
		b.Run(name+" that needs a replica", func(b *testing.B) {
			for b.Loop() {
				extra, _ := partition(b, newServer, needsReplica, nil)
				testenv.Report(b, float64(extra), admittedIn(guardedFor), "extra-calls")
			}
		})
	}
}

// admittedIn returns the most calls that one master may admit in a span of time.
func admittedIn(span time.Duration) float64 {
	return partitionedBucket + partitionedRate*span.Seconds()
}

// partition returns how many more calls pass than the limit allows, and for how long there were two
// masters at the most. It calls meanwhile once there are two; without it, the cut lasts for cutFor.
func partition(t testing.TB, newServer func(testing.TB, ...string) member, options []string, meanwhile func(old, moved *redis.Client)) (extra int, alone time.Duration) {
	t.Helper()
	old := newServer(t, options...)
	network := linkTo(t, "127.0.0.1:"+old.port, 0)
	if err := old.client.ConfigSet(t.Context(), "replica-announce-port", network.port).Err(); err != nil {
		t.Fatal(err)
	}
	var replicas [2]member
	for i := range replicas {
		replicas[i] = newServer(t, append(options, "--replicaof", "127.0.0.1 "+network.port)...)
		replicas[i].follows(t, network.port)
	}
	moving := redis.NewFailoverClient(&redis.FailoverOptions{MasterName: harness.Monitored, SentinelAddrs: startSentinels(t, network.port)})
	defer moving.Close()

	began := time.Now()
	calling, stop := context.WithCancel(t.Context())
	defer stop()
	done := calling.Done()
	var staying, moved usage
	var callers sync.WaitGroup
	callers.Go(func() { staying.useUp(old.client, done) })
	callers.Go(func() { moved.useUp(moving, done) })
	time.Sleep(time.Second)
	cut := time.Now()
	network.cut()
	if meanwhile == nil {
		time.Sleep(cutFor)
	} else {
		promoted := -1
		harness.Eventually(t, "a replica is promoted", harness.FailoverPatience, func() bool {
			promoted = slices.IndexFunc(replicas[:], func(m member) bool { return m.replicationField("role") == "master" })
			return promoted >= 0
		})
		meanwhile(old.client, replicas[promoted].client)
	}
	network.heal()
	healed := time.Now()
	harness.Eventually(t, "the old master is a replica", harness.FailoverPatience, func() bool { return old.replicationField("role") == "slave" })
	demoted := time.Now()
	stop()
	callers.Wait()
	extra = beyondLimit(append(staying.allowed, moved.allowed...))
	t.Logf("%d calls too many; the old master was demoted %v after the cut had ended; the clients with it were without an answer for %v, the others for %v",
		extra, demoted.Sub(healed), staying.longest, moved.longest)
	if admitted, most := len(staying.allowed)+len(moved.allowed), admittedIn(time.Since(began))+admittedIn(demoted.Sub(cut)); float64(admitted) > most {
		t.Errorf("%d calls are admitted; two masters may admit %.0f", admitted, most)
	}
	return extra, demoted.Sub(cut)
}

// beyondLimit returns by how much the calls that were allowed exceed the limit, in the time in which they do so most.
func beyondLimit(allowed []time.Time) (extra int) {
	slices.SortFunc(allowed, time.Time.Compare)
	var taken float64 // from the bucket
	for i, at := range allowed {
		if i > 0 {
			taken = max(0, taken-partitionedRate*at.Sub(allowed[i-1]).Seconds())
		}
		taken++
		extra = max(extra, int(taken)-partitionedBucket)
	}
	return extra
}

// usage is what a client gets that asks for all of the limit.
type usage struct {
	allowed []time.Time
	longest time.Duration // without an answer
}

func (u *usage) useUp(client *redis.Client, done <-chan struct{}) {
	answered := time.Now()
	for {
		select {
		case <-done:
			u.longest = max(u.longest, time.Since(answered))
			return
		default:
		}
		reply, err := client.Do(context.Background(), "CL.THROTTLE", "shared", partitionedBucket-1, partitionedRate, 1).Int64Slice()
		if err == nil {
			u.longest = max(u.longest, time.Since(answered))
			answered = time.Now()
		}
		if err == nil && reply[0] == 0 {
			u.allowed = append(u.allowed, time.Now())
			continue
		}
		time.Sleep(time.Second / partitionedRate)
	}
}
