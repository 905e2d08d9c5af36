package library_test

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

const (
	fullServerPolicies = "tokens month 1000/month\nlogin tries 5/15m log fail closed\n"

	fullServerRules = `domain: api
descriptors:
  - {key: tokens, metadata: {cellserver: {policy: tokens, overdraw: false}}}
  - {key: spender, metadata: {cellserver: {policy: tokens}}}
  - {key: login, metadata: {cellserver: {policy: login}}}
check:
  descriptors:
    - {when: {headers: {X-Tokens: "*"}}, entries: [{key: tokens, header: X-Tokens, hash: false}], cost: header}
    - {when: {headers: {X-Spender: "*"}}, entries: [{key: spender, header: X-Spender}], cost: response}
    - {when: {headers: {X-Login: "*"}}, entries: [{key: login, header: X-Login}]}
`

	// The made-up names between two real visits take longer than a circuit breaker needs to open.
	namesPerVisit = 100
	visitInterval = 110 * time.Millisecond
)

// An application uses the policies in three ways, each of which returns a status of HTTP.
type application struct {
	check    func(key, policy string, cost int64) int
	charge   func(key string, cost int64) int
	reserve  func(key string, cost int64) int // and settles at that cost, if it passes
	failures func() int                       // counts the calls that the server has not decided
}

func libraryApplication(do driver) application {
	failures := 0
	ask := func(step object) int {
		a := do(step)
		if a.Failed {
			failures++
		}
		return a.Status
	}
	return application{
		check: func(key, policy string, cost int64) int {
			return ask(object{"key": key, "check": []object{{"policy": policy, "cost": cost}}})
		},
		charge: func(key string, cost int64) int {
			return ask(object{"key": key, "charge": []object{{"policy": "tokens"}}, "tokens": cost})
		},
		reserve: func(key string, cost int64) int {
			status := ask(object{"key": key, "reserve": []object{{"policy": "tokens", "cost": 2 * cost}}, "as": "it"})
			if status == http.StatusOK {
				ask(object{"settle": "it", "cost": cost})
			}
			return status
		},
		failures: func() int { return failures },
	}
}

// gateApplication has a check and a charge in place of a reservation, as a proxy does.
func gateApplication(t *testing.T, g *harness.Gate) application {
	ask := func(path, header, key string, cost int64) int {
		request, _ := http.NewRequest(http.MethodPost, "http://"+g.HTTP+path, nil) // the URL is valid
		request.Header.Set(header, key)
		request.Header.Set("X-Cellgate-Cost", fmt.Sprint(cost))
		response, err := harness.GateHTTP.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
		if response.StatusCode == http.StatusNoContent {
			return http.StatusOK
		}
		return response.StatusCode
	}
	return application{
		check:  func(key, policy string, cost int64) int { return ask("/check", "X-"+policy, key, cost) },
		charge: func(key string, cost int64) int { return ask("/charge", "X-Spender", key, cost) },
		reserve: func(key string, cost int64) int {
			if status := ask("/check", "X-Spender", key, 0); status != http.StatusOK {
				return status
			}
			return ask("/charge", "X-Spender", key, cost)
		},
		failures: func() int { return int(g.Metric(`ratelimit_service_should_rate_limit_error{err_type="redis_error"`)) },
	}
}

// startFullServer returns a server that knows the callers "customer" and "used-up", and has no room for more.
func startFullServer(t *testing.T) *harness.StoreNode {
	path := filepath.Join(t.TempDir(), "policies.conf")
	harness.WriteText(t, path, fullServerPolicies)
	n := harness.StartSingleStore(t, "--policy-file", path, "--maxmemory", "4mb", "--shards", "4")[0]
	n.Do(t, "CL.CHECK", "customer", "tokens", 1)
	n.Do(t, "CL.CHECK", "used-up", "tokens", 1000)
	names := 0
	harness.WaitFor(t, "the server is full", func() bool {
		pipeline := n.Client.Pipeline()
		for range 10_000 {
			names++
			pipeline.Do(t.Context(), "CL.CHECK", fmt.Sprint("filler", names), "tokens", 1)
		}
		_, err := pipeline.Exec(t.Context())
		return strings.Contains(fmt.Sprint(err), "OOM")
	})
	return n
}

// TestKnownCallersStayExactInAFlood: made-up names on a monthly limit shut out only new callers, whose
// costs arrive once the server has room.
func TestKnownCallersStayExactInAFlood(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	for _, language := range languages {
		t.Run(language, func(t *testing.T) {
			t.Parallel()
			n := startFullServer(t)
			visitInAFlood(t, n, libraryApplication(startDriver(t, language, n.URL(), harness.Patience)))
		})
	}
	t.Run("cellgate", func(t *testing.T) {
		t.Parallel()
		n := startFullServer(t)
		g := harness.StartCellgate(t, "--rules", harness.WriteGateRules(t, fullServerRules), "--store", n.URL(), harness.LongStoreTimeout)
		visitInAFlood(t, n, gateApplication(t, g))
		if lines := strings.Count(g.Log(), "OOM"); lines == 0 || lines > 10 {
			t.Errorf("the log has %d lines about OOM, want a few", lines)
		}
	})
}

func visitInAFlood(t *testing.T, n *harness.StoreNode, app application) {
	const cost = 3
	used, names := int64(1), 0
	visits := []struct {
		what   string
		do     func() int
		status int
		tokens int64 // that the customer uses
	}{
		{"a customer's check", func() int { return app.check("customer", "tokens", cost) }, 200, cost},
		{"a used-up caller's check", func() int { return app.check("used-up", "tokens", cost) }, 429, 0},
		{"an honest login", func() int { return app.check(fmt.Sprint("user", names), "login", 1) }, 200, 0},
		{"a customer's charge", func() int { return app.charge("customer", cost) }, 200, cost},
		{"a customer's reservation", func() int { return app.reserve("customer", cost) }, 200, cost},
		{"a used-up caller's reservation", func() int { return app.reserve("used-up", cost) }, 429, 0},
	}
	floods := []struct {
		what   string
		do     func(key string, cost int64) int
		isKept bool
	}{
		{"checks", func(key string, cost int64) int { return app.check(key, "tokens", cost) }, false},
		{"charges", app.charge, true},
		{"reservations", app.reserve, true},
	}
	app.check("customer", "tokens", cost) // so that the process knows the policy's limits
	used += cost

	var owing []string
	for _, flood := range floods {
		before, rounds := app.failures(), testenv.Size(1, 4)*len(visits)
		for round := range rounds {
			pause := time.After(visitInterval)
			for range namesPerVisit {
				names++
				name := fmt.Sprint("made-up", names)
				if flood.do(name, cost) == http.StatusOK && flood.isKept {
					owing = append(owing, name)
				}
				if names%namesPerVisit == namesPerVisit/2 {
					<-pause
				}
			}
			visit, failures := visits[round%len(visits)], app.failures()
			status := visit.do()
			used += visit.tokens
			if got, failed := n.Used(t, "customer tokens"), app.failures() > failures; status != visit.status || failed || got != used {
				t.Errorf("among %s, %s gets %d (by a failure mode: %t), want %d; the customer has used %d, want %d",
					flood.what, visit.what, status, failed, visit.status, got, used)
			}
		}
		if refused, all := app.failures()-before, rounds*namesPerVisit; refused < all/2 {
			t.Errorf("only %d of %d made-up %s are refused", refused, all, flood.what)
		}
	}

	n.Do(t, "CONFIG", "SET", "maxmemory", "64mb")
	for _, name := range owing {
		harness.WaitFor(t, name+" is charged exactly", func() bool { return n.Used(t, name+" tokens") == cost })
	}
	if got, usedUp := n.Used(t, "customer tokens"), n.Used(t, "used-up tokens"); got != used || usedUp != 1000 {
		t.Errorf("in the end the callers have used %d and %d, want %d and 1000", got, usedUp, used)
	}
}
