package replication_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// A flooder makes calls on identities that nobody has used before.
type flooder struct {
	t      *testing.T
	client *redis.Client
	made   int
}

// floodedID is long, so that few fill the memory.
func floodedID(n int) string { return fmt.Sprintf("%0200d", n) }

// send makes a hundred calls with these words after the identity, and returns the identities of those
// that were not refused for lack of memory.
func (f *flooder) send(command string, words ...any) (accepted []string, isFull bool) {
	f.t.Helper()
	replies, _ := f.client.Pipelined(f.t.Context(), func(p redis.Pipeliner) error { // each reply has its error
		for range 100 {
			f.made++
			p.Do(f.t.Context(), append([]any{command, floodedID(f.made)}, words...)...)
		}
		return nil
	})
	for _, reply := range replies {
		if err := reply.Err(); err == nil {
			accepted = append(accepted, reply.Args()[1].(string))
		} else if !redis.HasErrorPrefix(err, "OOM") {
			f.t.Fatal(err)
		}
	}
	return accepted, len(accepted) < len(replies)
}

// TestPoliciesAtMaxMemory: a flood of bans and counters evicts no assignment, lasting or temporary.
// Unless eviction is random, neither flood frees a caller who has used up a limit, and the counters lift
// no ban. Assignments that fill the memory are refused with OOM, and can still be removed.
func TestPoliciesAtMaxMemory(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	const roomBytes, roomKeys = 600 << 10, 3000 // more of the flood's keys than fit
	for _, eviction := range []string{"allkeys-lru", "allkeys-random", "volatile-ttl", "volatile-random", "noeviction"} {
		t.Run(eviction, func(t *testing.T) {
			t.Parallel()
			client := harness.GoRedis(t, harness.Start(t, withSlowPolicies(t, "--save", "", "--maxmemory-policy", eviction)...), nil)
			all, f := openAccounts(t, client), &flooder{t: t, client: client}
			all.wantExact(t, client)
			if err := client.ConfigSet(t.Context(), "maxmemory", fmt.Sprint(harness.InfoNumber(t, client, "used_memory")+roomBytes)).Err(); err != nil {
				t.Fatal(err)
			}
			evicts, keepsCallers := eviction != "noeviction", !strings.HasSuffix(eviction, "random")
			for flood, words := range [][]any{{"api", 1}, {"login", 2}} { // the second stores nothing but bans
				for evicts && harness.InfoNumber(t, client, "evicted_keys") < 2*roomKeys*(flood+1) {
					if _, isFull := f.send("CL.CHECK", words...); isFull {
						t.Fatalf("the flood of %s is refused after %d calls", words[0], f.made)
					}
				}
				for i := 0; keepsCallers && i < len(all); i++ {
					if all[i].mustCheck(t, client, "api", 1) {
						t.Errorf("the flood of %s has refilled the limit of %.30q", words[0], all[i].id)
					}
					if words[0] == "api" && all[i].mustCheck(t, client, "login", 1) {
						t.Errorf("%.30q has lost its ban", all[i].id)
					}
				}
			}
			all.wantAssignments(t, client)

			var assigned []string
			for isFull := false; !isFull; {
				if len(assigned) > 10*roomKeys {
					t.Fatal("assignments are accepted without end")
				}
				for _, words := range [][]any{{"PLAN", "pro"}, {"PLAN", "pro", "EX", 86400}} {
					var more []string
					more, isFull = f.send("CL.ASSIGN", words...)
					assigned = append(assigned, more...)
				}
			}
			all.wantAssignments(t, client)
			replies, err := client.Pipelined(t.Context(), func(p redis.Pipeliner) error {
				for _, id := range assigned {
					p.Do(t.Context(), "CL.UNASSIGN", id, "PLAN")
				}
				return nil
			})
			if err != nil {
				t.Fatal(err)
			}
			for i, reply := range replies {
				if reply.(*redis.Cmd).Val() != int64(1) {
					t.Fatalf("assignment %d of %d was lost", i, len(assigned))
				}
			}
			harness.WaitFor(t, "there is room again", func() bool {
				_, isFull := f.send("CL.CHECK", "api", 1)
				return !isFull
			})
		})
	}
}
