package replication_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

const (
	// linkDelay makes replicas so late that a master which does not wait for them forgets something.
	linkDelay = 5 * time.Millisecond
	// replicationLag is how old a master's answers must be for a replica to know them. On a busy machine, processes wait for their turns.
	replicationLag = 500 * time.Millisecond
)

// A trio is a master and two replicas of it, which are killed and replaced.
type trio struct {
	t        testing.TB
	options  []string
	master   *harness.Process
	replicas []*harness.Process
	link     *link // by which the replicas reach the master
}

func startTrio(t testing.TB, options ...string) *trio {
	t.Helper()
	s := &trio{t: t, options: options}
	s.leads(harness.Start(t, options...))
	s.replicas = []*harness.Process{s.startReplica(), s.startReplica()}
	return s
}

// leads makes a server the master, as far as the test is concerned.
func (s *trio) leads(master *harness.Process) {
	s.master, s.link = master, linkTo(s.t, master.Address, linkDelay)
}

// startReplica starts a replica of the master, without data, and waits until it has a copy.
func (s *trio) startReplica() *harness.Process {
	s.t.Helper()
	replica := harness.Start(s.t, append(slices.Clone(s.options), "--replicaof", "127.0.0.1 "+s.link.port)...)
	s.member(replica).follows(s.t, s.link.port)
	return replica
}

func (s *trio) member(p *harness.Process) member { return member{client: harness.GoRedis(s.t, p, nil)} }

// replaceReplica kills a replica and starts another.
func (s *trio) replaceReplica(i int) {
	s.t.Helper()
	s.replicas[i].Kill()
	s.replicas[i] = s.startReplica()
}

// killMaster loses what is under way to the replicas.
func (s *trio) killMaster() {
	s.link.cut()
	s.master.Kill()
}

// promote does what Sentinel does when the master is dead: the replica with the highest offset takes its place, and the other one
// follows that. A new one comes in the place of the dead.
func (s *trio) promote() {
	s.t.Helper()
	first, second := s.member(s.replicas[0]), s.member(s.replicas[1])
	if first.offset(s.t) < second.offset(s.t) {
		first, second = second, first
		slices.Reverse(s.replicas)
	}
	if err := first.client.ReplicaOf(s.t.Context(), "NO", "ONE").Err(); err != nil {
		s.t.Fatal(err)
	}
	s.link.heal() // what was under way comes too late
	s.leads(s.replicas[0])
	if err := second.client.ReplicaOf(s.t.Context(), "127.0.0.1", s.link.port).Err(); err != nil {
		s.t.Fatal(err)
	}
	second.follows(s.t, s.link.port)
	s.replicas[0] = s.startReplica()
}

// offset returns how much a replica knows of its master's stream.
func (m member) offset(t testing.TB) int {
	t.Helper()
	offset, err := strconv.Atoi(m.replicationField("slave_repl_offset"))
	if err != nil {
		t.Fatal(err)
	}
	return offset
}

// TestPromotionAfterKill kills masters and replicas without warning under load, again and again, and promotes a replica each time. It knows
// all calls that WAIT confirmed, and with sync-replicas it knows all. No call appears that no client has made.
func TestPromotionAfterKill(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	for syncReplicas := range 2 {
		t.Run(fmt.Sprint("sync-replicas ", syncReplicas), func(t *testing.T) { promoteAfterKills(t, syncReplicas) })
	}
}

// BenchmarkPromotionAfterKill measures how old the answers are that a promoted replica lacks.
func BenchmarkPromotionAfterKill(b *testing.B) {
	for b.Loop() {
		testenv.Report(b, harness.Millis(promoteAfterKills(b, 0)), harness.Millis(replicationLag), "ms-forgotten")
	}
}

// promoteAfterKills returns the age of the oldest answer that was forgotten.
func promoteAfterKills(t testing.TB, syncReplicas int) (forgot time.Duration) {
	seed := testenv.Seed()
	t.Log("seed", seed)
	random := rand.New(rand.NewPCG(seed, 0))
	servers := startTrio(t, "--shards", "2", "--sync-replicas", fmt.Sprint(syncReplicas), "--min-replicas-max-lag", "1")
	clients := newKilledClients()
	for range testenv.Size(3, 10) {
		confirmCalls(t, servers.master, clients, "WAIT", 2, 0)
		throttleUntilPromoted(t, servers, clients, random)
		client := harness.GoRedis(t, servers.master, nil)
		for _, c := range clients {
			forgot = max(forgot, c.verify(t, client, t.Name(), syncReplicas > 0))
		}
	}
	return forgot
}

// throttleUntilPromoted has all clients call while a replica may be killed, and until the master is.
func throttleUntilPromoted(t testing.TB, servers *trio, clients []*killedClient, random *rand.Rand) {
	t.Helper()
	killed := make(chan struct{})
	var calling sync.WaitGroup
	for _, c := range clients {
		client := redis.NewClient(&redis.Options{Addr: servers.master.Address, MaxRetries: -1, ReadTimeout: harness.Patience})
		calling.Go(func() {
			defer client.Close()
			for {
				select {
				case <-killed:
					return
				default:
					if err := c.throttle(t, client); err != nil && !mayBeDone(err) {
						c.sent--
					}
				}
			}
		})
	}
	pause := func() { time.Sleep(time.Duration(random.IntN(200)) * time.Millisecond) }
	pause()
	if random.IntN(2) == 0 {
		servers.replaceReplica(random.IntN(2))
		pause()
	}
	servers.killMaster()
	close(killed)
	calling.Wait()
	noteKill(clients)
	servers.promote()
}

// mayBeDone reports whether a server may have carried out a call that got this error.
func mayBeDone(err error) bool {
	var refused redis.Error
	var network *net.OpError
	return !errors.As(err, &refused) && !(errors.As(err, &network) && network.Op == "dial")
}
