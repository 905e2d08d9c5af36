package server

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/internal/server/lifecycle"
	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// idsOf returns the IDs of nodes.
func idsOf(nodes []*Server) (ids []string) {
	for _, s := range nodes {
		_, id := s.member.Map()
		ids = append(ids, id)
	}
	return ids
}

// beginJob has a target import ranges of slots, such as "0 19". It returns when the source knows of the job too.
func beginJob(t *testing.T, source, target *Server, ranges string) {
	t.Helper()
	reply := dial(t, target).run("CLUSTER MIGRATION IMPORT " + ranges)
	if len(reply) != 42 {
		t.Fatalf("importing %s: got %s, want an ID in quotes", ranges, reply)
	}
	eventually(t, "the source knows of the job", func() bool {
		current, _ := source.member.Map()
		return current.Job(strings.Trim(reply, `"`)) != nil
	})
}

// beginJobInMap is beginJob for the slots up to last, and for a target that has yielded, which answers no command.
func beginJobInMap(t *testing.T, source, target *Server, last int) {
	t.Helper()
	ids := idsOf([]*Server{source, target})
	job := cluster.Job{ID: "job", From: ids[0], To: ids[1], Slots: []cluster.Range{{Last: last}}}
	if err := source.member.Change(&cluster.Change{Action: cluster.Begin, Jobs: []cluster.Job{job}}); err != nil {
		t.Fatal(err)
	}
}

// TestSlotJobsRefused: Redis's refusals in its words.
func TestSlotJobsRefused(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		nodes := startCluster(t, 3, 1, nil)
		ids := idsOf(nodes)
		a, b, d := dial(t, nodes[0]), dial(t, nodes[1]), dial(t, nodes[3])
		dialogue{
			{"CLUSTER MIGRATION IMPORT 1", "-ERR wrong number of arguments for 'cluster|migration' command"},
			{"CLUSTER MIGRATION IMPORT 200 100", "-ERR start slot number 200 is greater than end slot number 100"},
			{"CLUSTER MIGRATION IMPORT 5000 6000", "-ERR slots belong to different source nodes"},
			{"CLUSTER MIGRATION IMPORT 1 2", "-ERR this node is already the owner of the slot range"},
			{"CLUSTER MIGRATION LIST x", "-ERR unknown argument"},
			{"CLUSTER MIGRATION STATUS ID", "-ERR wrong number of arguments for 'cluster|migration' command"},
			{"CLUSTER MIGRATION STATUS ALL", "[]"},
			{"CLUSTER MIGRATION CANCEL ID x", "0"},
			{"CLUSTER SETSLOT 0 MIGRATING " + ids[1], "OK"},
		}.run(t, a)
		b.expect("CLUSTER MIGRATION IMPORT 0 5", "-ERR Slot 0 is already on its way")
		d.expect("CLUSTER MIGRATION IMPORT 6000 6000", "-ERR slot migration not allowed on replica.")
		a.expect("CLUSTER SETSLOT 0 STABLE", "OK")
		a.expect("CLUSTER DELSLOTS 0", "OK")
		eventually(t, "b knows it", func() bool { return b.run("CLUSTER MIGRATION IMPORT 0 0") == "-ERR slot has no owner: 0" })
	})
}

// TestMoveSlotsUnderLoad moves slots back and forth while clients call. No call fails, is forgotten or
// counted twice, not even one on several keys.
func TestMoveSlotsUnderLoad(t *testing.T) {
	parallel(t)
	const callers, keysEach = 4, 20
	var tags []string // whose slots move
	for i := 0; len(tags) < callers*keysEach; i++ {
		if tag := fmt.Sprintf("{%d}", i); slot.Of([]byte(tag)) < 20 || slot.Of([]byte(tag))/12 == 8172/12 {
			tags = append(tags, tag)
		}
	}
	for _, shards := range testenv.Sizes([]int{4}, []int{1, 4}, []int{1, 4}) {
		nodes := startCluster(t, 2, 0, func(c *Config) { c.Shards = shards })
		ids := idsOf(nodes)
		ctx, cancel := context.WithCancel(t.Context())
		var calls atomic.Int64
		var working sync.WaitGroup
		for caller := range callers {
			client := clusterClient(t, nodes[0])
			working.Go(func() {
				for n := 0; ctx.Err() == nil; n++ {
					key := tags[caller*keysEach+n%keysEach]
					got, err := client.Do(t.Context(), "CL.MTHROTTLE", key, 1_000_000, 1, 1_000, 1, key+"2", 1_000_000, 1, 1_000, 1).Slice()
					if err != nil {
						t.Errorf("call %d on %s: %v", n, key, err)
						return
					}
					for _, each := range got[3].([]any) {
						if left := each.([]any)[2]; left != int64(1_000_000-n/keysEach) {
							t.Errorf("call %d on %s: %v are left", n, key, left)
							return
						}
					}
					calls.Add(1)
				}
			})
		}
		await := func(what string) {
			before := calls.Load()
			eventually(t, what, func() bool {
				current, _ := nodes[0].member.Map()
				return t.Failed() || current.NextJob(ids[0]) == nil && current.NextJob(ids[1]) == nil && calls.Load() > before+100
			})
		}
		beginJob(t, nodes[0], nodes[1], "0 19")
		beginJob(t, nodes[0], nodes[1], "8172 8183")
		await("a has given slots away")
		const latest = `[["id" "*" "slots" "8172-8183" "source" "%s" "dest" "%s" "operation" "migrate" "state" "completed" "last_error" "" *"write_pause_ms" 0] [*]]`
		dialogue{{"CLUSTER MIGRATION STATUS ALL", fmt.Sprintf(latest, ids[0], ids[1])}}.run(t, dial(t, nodes[0]))
		beginJob(t, nodes[1], nodes[0], "0 19")
		await("a has them back")
		cancel()
		working.Wait()
		current, _ := nodes[0].member.Map()
		if got := fmt.Sprint(current.Slots(ids[0]), current.Slots(ids[1])); got != "[{0 8171} {8184 8191}] [{8172 8183} {8192 16383}]" {
			t.Errorf("the slots: %s", got)
		}
		expectOwnKeys(t, nodes)
	}
}

// movedSlots is how many slots the jobs below move: several batches, so that something can happen in between.
const movedSlots = 160

// owe has each of some keys of these slots owe a token, and returns a function that expects just that of them all.
func owe(t *testing.T, s *Server) (expect func(by *Server)) {
	var keys []string
	for i := 0; len(keys) < 200; i++ {
		if key := fmt.Sprint(i); slot.Of([]byte(key)) < movedSlots {
			keys = append(keys, key)
		}
	}
	throttle := func(by *Server, left int64) {
		t.Helper()
		client := clusterClient(t, by)
		for _, key := range keys {
			if got, err := client.Do(t.Context(), "CL.THROTTLE", key, 9, 1, 3600).Int64Slice(); err != nil || got[2] != left {
				t.Fatalf("%s: %v, %v; want %d left", key, got, err, left)
			}
		}
	}
	throttle(s, 9)
	return func(by *Server) { t.Helper(); throttle(by, 8) }
}

// halfway has the first count slots move from a to b, and returns when some have.
func halfway(t *testing.T, a, b *Server, count int) {
	t.Helper()
	_, to := b.member.Map()
	beginJob(t, a, b, fmt.Sprint("0 ", count-1))
	eventually(t, "some slots have moved", func() bool {
		current, _ := b.member.Map()
		return current.Owner(movedSlots/10).ID == to
	})
}

// awaitJob waits for the success of the only job as long as that makes progress.
func awaitJob(t *testing.T, s *Server) {
	t.Helper()
	var job cluster.Job
	for left := slot.Count; job.State == cluster.Running; {
		eventually(t, "the job goes on", func() bool {
			current, _ := s.member.Map()
			job = current.Jobs()[0]
			before := left
			left = len(cluster.SlotsOf(current.NextBatch(&job, slot.Count)))
			return left < before || job.State != cluster.Running
		})
	}
	if job.State != cluster.Done {
		t.Fatalf("the job has ended: %+v", job)
	}
}

// TestSlotJobCancelled: what has moved stays moved, the rest stays where it is, and nobody has keys of the other.
func TestSlotJobCancelled(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		nodes := startCluster(t, 2, 0, nil)
		a, b := dial(t, nodes[0]), dial(t, nodes[1])
		expect := owe(t, nodes[0])
		const count = 8000 // far more than move before the cancellation arrives
		halfway(t, nodes[0], nodes[1], count)
		a.expect("CLUSTER MIGRATION CANCEL ALL", "1")
		for c, want := range map[*client]string{a: `*"state" "canceled"*`, b: `*"operation" "import"*"state" "canceled"*`} {
			eventually(t, "both know it", func() bool { return fits(want, c.run("CLUSTER MIGRATION STATUS ALL")) })
		}
		if current, self := nodes[0].member.Map(); current.Owner(count-1).ID != self {
			t.Error("all have moved")
		}
		expectOwnKeys(t, nodes)
		expect(nodes[0])
	})
}

// expectOwnKeys waits until no master has keys of another.
func expectOwnKeys(t *testing.T, nodes []*Server) {
	t.Helper()
	for _, s := range nodes {
		c := dial(t, s)
		eventually(t, "keys of other masters are forgotten", func() bool {
			current, self := s.member.Map()
			for _, key := range strings.Fields(strings.Trim(c.run("KEYS *"), "[]")) {
				if current.Owner(slot.Of([]byte(strings.Trim(key, `"`)))).ID != self {
					return false
				}
			}
			return true
		})
	}
}

// TestSlotJobOutlivesFailover: whichever end dies, its replica goes on, and no key forgets what it owes.
func TestSlotJobOutlivesFailover(t *testing.T) {
	parallel(t)
	testenv.DefaultCases(t, "source")
	for end, name := range []string{"source", "target"} {
		testenv.Run(t, name, func(t *testing.T) {
			inFakeTime(t, func(t *testing.T) {
				nodes := startCluster(t, 2, 2, quickFailover)
				expect := owe(t, nodes[0])
				dial(t, nodes[0]).expect("WAIT 1 0", "1")
				halfway(t, nodes[0], nodes[1], movedSlots)
				nodes[end].notify(lifecycle.RequestShutdown{Options: lifecycle.Options{Now: true}})
				if err := nodes[end].Shutdown(t.Context()); err != nil {
					t.Fatal(err)
				}
				heir := nodes[2+end]
				eventually(t, "the replica takes over", func() bool { return !heir.isReplica() })
				awaitJob(t, heir)
				expect(heir)
			})
		})
	}
}

// TestSlotJobWaitsForFailover: a target that has stopped for its replica takes nothing in, for the replica may take over without it.
func TestSlotJobWaitsForFailover(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		nodes := startCluster(t, 2, 0, nil)
		expect := owe(t, nodes[0])
		if _, err := nodes[1].yield(t.Context()); err != nil {
			t.Fatal(err)
		}
		beginJobInMap(t, nodes[0], nodes[1], movedSlots-1)
		job := func() *cluster.Job {
			current, _ := nodes[0].member.Map()
			return &current.Jobs()[0]
		}
		eventually(t, "the job says why it waits", func() bool { return job().Why == errYields.Error() })
		nodes[1].resume()
		awaitJob(t, nodes[0])
		expect(nodes[0])
	})
}

// TestSlotJobTargetIsLost: the source goes on deciding on what it has not handed over, and the job says why it has failed.
func TestSlotJobTargetIsLost(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		nodes := startCluster(t, 3, 0, func(c *Config) {
			c.ClusterRequireFullCoverage, c.ClusterLease = false, "loose" // a short lease may end in any pause
			quickFailover(c)
		})
		a := dial(t, nodes[0])
		a.expect("CL.THROTTLE bar 1 1 3600", "[0 2 1 -1 3600]") // slot 5061
		// A target that has yielded takes nothing in, so the job cannot end before the target does.
		if _, err := nodes[2].yield(t.Context()); err != nil {
			t.Fatal(err)
		}
		beginJobInMap(t, nodes[0], nodes[2], 5061)
		nodes[2].notify(lifecycle.RequestShutdown{Options: lifecycle.Options{Now: true}})
		if err := nodes[2].Shutdown(t.Context()); err != nil {
			t.Fatal(err)
		}
		eventually(t, "the job has failed", func() bool {
			return fits(`*"state" "failed" "last_error" "The target has failed"*`, a.run("CLUSTER MIGRATION STATUS ALL"))
		})
		dialogue{{"CL.THROTTLE bar 1 1 3600", "[0 2 0 -1 *]"}}.run(t, a)
	})
}

// TestSlotJobWaitsForSafeEnds: no slot moves while an end is loading its keys, or the target lacks the
// replicas that sync-replicas requires.
func TestSlotJobWaitsForSafeEnds(t *testing.T) {
	parallel(t)
	for name, row := range map[string]struct {
		end int
		why argv.ReplyError
	}{"source loads": {1, errLoading}, "target loads": {0, errLoading}, "target lacks replicas": {0, errNoReplicas}} {
		t.Run(name, func(t *testing.T) {
			inFakeTime(t, func(t *testing.T) {
				nodes := startCluster(t, 2, 0, nil)
				end, target := nodes[row.end], dial(t, nodes[0])
				hinder := func(level int) {
					if row.why == errLoading {
						end.store.SetLoading(level > 0)
					} else {
						target.expect(fmt.Sprint("CONFIG SET sync-replicas ", level), "OK")
					}
				}
				dialogue{{"CL.THROTTLE foo 9 1 3600", "[0 10 9 -1 *]"}}.run(t, dial(t, nodes[1]))
				hinder(1)
				if row.why == errLoading && end.vacates(0) {
					t.Error("a node that is loading says that a slot is empty")
				}
				target.run("CLUSTER MIGRATION IMPORT 12182 12182")
				job := func() cluster.Job { return nodes[0].view.Load().Jobs()[0] }
				eventually(t, "the job is held up", func() bool { return job().Why == row.why.Error() })
				hinder(0)
				eventually(t, "the job is done", func() bool { return job().State == cluster.Done })
				dialogue{{"CL.THROTTLE foo 9 1 3600", "[0 10 8 -1 *]"}}.run(t, target)
			})
		})
	}
}
