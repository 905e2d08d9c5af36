//go:build linux

package faulttest

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

const rounds = 6 // of each seed

func TestFaults(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	for _, seed := range seeds(t) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			s := newSchedule(t, seed)
			for i := range rounds {
				s.step("--- seed %d, round %d", seed, i+1)
				s.round()
			}
		})
	}
}

func seeds(t *testing.T) (seeds []uint64) {
	list := cmp.Or(os.Getenv("CELLSERVER_FAULT_SEEDS"), testenv.Size("7", "4-8"))
	for part := range strings.SplitSeq(list, ",") {
		from, to, isRange := strings.Cut(part, "-")
		if !isRange {
			to = from
		}
		first, err1 := strconv.ParseUint(from, 10, 32)
		last, err2 := strconv.ParseUint(to, 10, 32)
		if err1 != nil || err2 != nil || last < first {
			t.Fatalf("CELLSERVER_FAULT_SEEDS: %q is neither a seed nor a range such as 1-100", part)
		}
		for seed := first; seed <= last; seed++ {
			seeds = append(seeds, seed)
		}
	}
	return seeds
}

// A schedule draws faults from a seed. What it draws never depends on the cluster's state.
type schedule struct {
	*cluster
	random *rand.Rand
	load   *load
}

func pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

func newSchedule(t *testing.T, seed uint64) *schedule {
	r := rand.New(rand.NewPCG(seed, 0))
	s := pick(r, settings{shards: 3, replicas: 1}, settings{shards: 2, replicas: 1}, settings{shards: 2, replicas: 2})
	s.appendfsync = []string{"", "always", "everysec"}[seed%3]
	s.hostnames, s.syncReplicas = pick(r, false, true), pick(r, false, false, true)
	c := startCluster(t, s)
	return &schedule{c, r, c.startLoad(stringKinds...)}
}

// round applies faults, ends them, and checks that the cluster recovers within the bound.
func (s *schedule) round() {
	faults := []func(){s.failNodes, s.failNodes, s.failDuringImport, s.wipeDisk, s.partition, s.tradeAddresses}
	if s.appendfsync != "" {
		faults = append(faults, s.restartAll, s.failShard)
	}
	fault := pick(s.random, faults...)
	if s.random.IntN(4) == 0 {
		finish := s.beginMigrate(s.move(0))
		s.load.verify() // the replicas now have the key's move too
		fault()
		s.settle()
		finish()
	} else {
		fault()
	}
	s.settle()
	s.load.verify()
}

// move draws a shard for one of the two slots that move. Each shard keeps its first slot with keys.
func (s *schedule) move(which int) (slot, to int) {
	slot = slotOf(s.tags(slotsPerShard)[s.shards+which])
	return slot, (s.nodes[0].owner(slot) + 1 + s.random.IntN(s.shards-1)) % s.shards
}

// victims draws nodes of different shards. It prefers masters and the leader.
func (s *schedule) victims(count int) (victims []*node) {
	first := s.random.IntN(s.shards)
	if s.random.IntN(3) == 0 {
		victims = append(victims, s.leader())
		first = victims[0].shard
	}
	for i := len(victims); i < count; i++ {
		victims = append(victims, pick(s.random, s.master, s.master, s.replica)((first+i)%s.shards))
	}
	return victims
}

// outage draws a duration that ends before, around or after a failover.
func (s *schedule) outage() time.Duration {
	return nodeTimeout * pick[time.Duration](s.random, 0, 4, 11, 18, 25) / 10
}

func (s *schedule) vacancy() vacancy { return pick(s.random, refusing, silent, blackhole) }

// fail applies a fault to one node, and returns what ends it.
func (s *schedule) fail(n *node) (end func()) {
	switch s.random.IntN(4) {
	case 0:
		kill(n)
		return n.start
	case 1:
		kill(n)
		return func() { s.startElsewhere(s.vacancy(), n) }
	case 2:
		n.signal(syscall.SIGSTOP)
		return func() { n.signal(syscall.SIGCONT) }
	default:
		s.isolate(pick(s.random, drop, reset), n)
		return s.heal
	}
}

func (s *schedule) failNodes() {
	var ends []func()
	for _, n := range s.victims(pick(s.random, 1, 2, 2)) {
		ends = append(ends, s.fail(n))
	}
	s.hold(s.outage())
	for _, end := range ends {
		end()
	}
}

// failShard fails a master and a replica of it, one after the other, and restores them in any order.
func (s *schedule) failShard() {
	shard := s.random.IntN(s.shards)
	nodes := []*node{s.master(shard), s.replica(shard)}
	var ends []func()
	for _, i := range s.random.Perm(2) {
		ends = append(ends, s.fail(nodes[i]))
		s.hold(s.outage() * 2 / 3)
	}
	first := s.random.IntN(2)
	ends[first]()
	s.hold(s.outage() / 2)
	ends[1-first]()
}

func (s *schedule) failDuringImport() {
	victim := s.victims(1)[0]
	finish := s.beginImport(s.move(1))
	s.hold(time.Duration(s.random.IntN(10)) * time.Millisecond)
	end := s.fail(victim)
	s.hold(s.outage())
	end()
	s.settle()
	finish()
}

// wipeDisk has a node lose its Raft directory or all its files.
func (s *schedule) wipeDisk() {
	n := s.victims(1)[0]
	oldID := n.id
	kill(n)
	if s.random.IntN(3) == 0 {
		n.removeRaftDir()
		s.hold(s.outage())
		n.start()
		return
	}
	n.wipe()
	s.hold(pick(s.random, 0, s.outage()))
	n.start()
	s.rejoin(n, oldID)
}

// partition splits the cluster in two. Sometimes one node stays in touch with both sides.
func (s *schedule) partition() {
	nodes := slices.Clone(s.nodes)
	s.random.Shuffle(len(nodes), reflect.Swapper(nodes))
	size, mode := 1+s.random.IntN(len(nodes)/2), pick(s.random, drop, drop, reset)
	left, right := nodes[:size], nodes[size+pick(s.random, 0, 0, 1):]
	s.step("cut %v from %v (%s)", left, right, mode)
	s.network.cut(mode, left, right)
	s.hold(nodeTimeout + s.outage())
	s.heal()
}

func (s *schedule) tradeAddresses() {
	victims := s.victims(pick(s.random, 2, s.shards))
	kill(victims...)
	s.hold(s.outage())
	startRotated(victims...)
}

func (s *schedule) restartAll() {
	nodes := slices.Clone(s.nodes)
	s.random.Shuffle(len(nodes), reflect.Swapper(nodes))
	stop(pick(s.random, syscall.SIGKILL, syscall.SIGKILL, syscall.SIGTERM), nodes...)
	if pick(s.random, false, true) {
		startRotated(nodes...)
		return
	}
	s.startElsewhere(s.vacancy(), nodes...)
	if !s.hostnames {
		nodes[0].meet(nodes[1:]...)
	}
}
