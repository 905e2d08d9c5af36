package replication_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/slot"
)

// slowPolicies give no token back during a test. The policy api has limits that get used up, and
// meter counts calls.
const slowPolicies = `
api      bucket   1/100h burst 10
api      window   100/10000d window
api      sliding  100/10000d sliding
api      log      100/100h log
api:pro  bucket   1/50h burst 60
api:pro  window   20/10000d window
meter    bucket   1/1h burst 800000
meter    window   1000000/10000d window
meter    sliding  1000000/10000d sliding
login    tries    1/100h log  ban 100h
`

// withSlowPolicies returns the arguments for a server with these policies and several shards.
func withSlowPolicies(t testing.TB, more ...string) []string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "policies.conf")
	if err := os.WriteFile(path, []byte(slowPolicies), 0o600); err != nil {
		t.Fatal(err)
	}
	return append([]string{"--policy-file", path, "--shards", "3"}, more...)
}

// accountKinds are sets of assignments, with the number of calls that api then admits.
var accountKinds = []struct {
	limit   int64
	assigns [][]any
}{
	{10, nil},
	{20, [][]any{{"PLAN", "pro"}}},
	{20, [][]any{{"PLAN", "pro", "EX", 86400}}},
	{7, [][]any{{"LIMIT", "api", "log", "7/100h log"}}},
	{25, [][]any{{"PLAN", "pro"}, {"LIMIT", "api", "window", "25/10000d window", "EX", 86400}}},
	{15, [][]any{{"LIMIT", "api", "bucket", "1/100h burst 12"}, {"LIMIT", "api", "bucket", "1/100h burst 15", "EX", 86400}}},
	{0, [][]any{{"BLOCK"}}},
	{26, [][]any{{"PLAN", "pro"}, {"CYCLE", "31@Europe/Berlin"}, {"EXTRA", "api", "window", 6, "EX", 86400}}},
	{60, [][]any{{"PLAN", "pro"}, {"LIMIT", "api", "window", "unlimited/10000d window"}}},
	{0, [][]any{{"LIMIT", "api", "sliding", "0/10000d sliding"}}},
}

// accountSlots is how many slots, the first of all, have the accounts.
const accountSlots = 10

// awkwardIdentities meet all rules for slots, hash tags and stored keys, and include the longest.
var awkwardIdentities = sync.OnceValue(func() (ids []string) {
	for _, shape := range []string{
		"user%d", "{tag%d}user", "open{%d", "close}%d", "{}%d", "cl:{%d}:api", "\x00\xff\r\n %d", "%0300d",
	} {
		for n, enough := 0, len(ids)+2; len(ids) < enough; n++ {
			if id := fmt.Sprintf(shape, n); slot.Of([]byte(id)) < accountSlots {
				ids = append(ids, id)
			}
		}
	}
	tag := "{" + ids[0] + "}"
	return append(ids, "", tag, tag+strings.Repeat("x", 65_535-len(tag)))
})

// An account is an identity, and what its callers have been told.
type account struct {
	id          string
	limit       int64
	assignments string       // as CL.USAGE first described them
	admitted    atomic.Int64 // calls of api
	metered     atomic.Int64 // calls of meter
	unanswered  int64        // calls of meter that may have been counted besides
}

type accounts []*account

// A doer is any client of go-redis.
type doer interface {
	Do(ctx context.Context, words ...any) *redis.Cmd
}

// openAccounts gives the identities all kinds of assignments in turn. Each is banned from login and
// has made three calls of api.
func openAccounts(t testing.TB, client doer) (all accounts) {
	t.Helper()
	for i, id := range awkwardIdentities() {
		kind := accountKinds[(i+1)%len(accountKinds)]
		a := &account{id: id, limit: kind.limit}
		a.mustCheck(t, client, "login", 2)
		for _, words := range kind.assigns {
			if err := client.Do(t.Context(), append([]any{"CL.ASSIGN", id}, words...)...).Err(); err != nil {
				t.Fatal(err)
			}
		}
		a.assignments = describeAssignments(a.usage(t, client))
		for range 3 {
			a.mustCheck(t, client, "api", 1)
		}
		all = append(all, a)
	}
	return all
}

// check makes a call, and notes it if it is allowed.
func (a *account) check(client doer, policy string, quantity int) (allowed bool, err error) {
	reply, err := client.Do(context.Background(), "CL.CHECK", a.id, policy, quantity).Slice()
	if err != nil || reply[0] != int64(0) {
		return false, err
	}
	switch policy {
	case "api":
		a.admitted.Add(1)
	case "meter":
		a.metered.Add(1)
	}
	return true, nil
}

// reserveAndSettle makes a call of meter under a ticket, and repeats both commands.
func (a *account) reserveAndSettle(client doer) error {
	ticket := fmt.Sprint(rand.Uint64())
	reserve, settle := []any{"CL.RESERVE", ticket, 3_600_000, a.id, "meter", 3}, []any{"CL.SETTLE", ticket, 3_600_000, 0, a.id, "meter", 1}
	for i, words := range [][]any{reserve, reserve, settle, reserve, settle} {
		if reply, err := client.Do(context.Background(), words...).Slice(); err != nil || i == 0 && reply[0] != int64(0) {
			return err
		}
	}
	a.metered.Add(1)
	return nil
}

func (a *account) mustCheck(t testing.TB, client doer, policy string, quantity int) (allowed bool) {
	t.Helper()
	allowed, err := a.check(client, policy, quantity)
	if err != nil {
		t.Fatalf("%.30q: %v", a.id, err)
	}
	return allowed
}

func (a *account) usage(t testing.TB, client doer) map[any]any {
	t.Helper()
	reply, err := client.Do(t.Context(), "CL.USAGE", a.id).Result()
	if err != nil {
		t.Fatalf("%.30q: %v", a.id, err)
	}
	return reply.(map[any]any)
}

func describeAssignments(usage map[any]any) string {
	list := harness.MapsIn(usage, "assignments")
	for _, each := range list {
		delete(each, "ends_in_ms")
	}
	return fmt.Sprint(list)
}

// wantAssignments verifies that no account's assignments have changed.
func (all accounts) wantAssignments(t testing.TB, client doer) {
	t.Helper()
	for _, a := range all {
		if got := describeAssignments(a.usage(t, client)); got != a.assignments {
			t.Errorf("%.30q has the assignments %s, not %s", a.id, got, a.assignments)
		}
	}
}

// wantKept verifies that the server has every assignment and ban, and that each counter has exactly
// the calls that were allowed.
func (all accounts) wantKept(t testing.TB, client doer) {
	t.Helper()
	all.wantAssignments(t, client)
	for _, a := range all {
		for _, p := range harness.MapsIn(a.usage(t, client), "policies") {
			least, most := a.admitted.Load(), a.admitted.Load()
			switch p["policy"] {
			case "meter":
				least, most = a.metered.Load(), a.metered.Load()+a.unanswered
			case "login":
				if least, most = 0, 0; p["ban_ends_in_ms"] == nil {
					t.Errorf("%.30q has lost its ban", a.id)
				}
			}
			for _, l := range harness.MapsIn(p, "limits") {
				if used := l["used"].(int64); used < least || used > most {
					t.Errorf("%.30q has used %d of %s %s, want %d to %d", a.id, used, p["policy"], l["name"], least, most)
				}
			}
		}
	}
}

// wantExact uses up what is left of api, and verifies that each account has got exactly its limit.
func (all accounts) wantExact(t testing.TB, client doer) {
	t.Helper()
	all.wantKept(t, client)
	for _, a := range all {
		for a.mustCheck(t, client, "api", 1) && a.admitted.Load() <= a.limit {
		}
		if a.admitted.Load() != a.limit {
			t.Errorf("%.30q was admitted %d times, not %d", a.id, a.admitted.Load(), a.limit)
		}
	}
}

// callDuring keeps calling on all accounts, from several goroutines, until change has returned. No call
// may fail.
func (all accounts) callDuring(t testing.TB, client doer, change func()) {
	t.Helper()
	var changed atomic.Bool
	var calling sync.WaitGroup
	defer calling.Wait()
	defer changed.Store(true)
	for range 3 {
		calling.Go(func() {
			for round := 0; !changed.Load(); round++ {
				for i, a := range all {
					policy := "meter"
					if (round+i)%16 == 0 { // so that api is not used up before anything has changed
						policy = "api"
					}
					_, err := a.check(client, policy, 1)
					if err == nil && (round+i)%4 == 1 {
						err = a.reserveAndSettle(client)
					}
					if err != nil {
						t.Errorf("%.30q: %v", a.id, err)
						return
					}
				}
			}
		})
	}
	before := all[0].metered.Load()
	harness.WaitFor(t, "calls are answered", func() bool { return all[0].metered.Load() > before || t.Failed() })
	change()
}
