package deploy_test

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/oldrelease"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

const ledgerLimit = 1_000_000_000

// A ledger makes one kind of call again and again, at each node in turn, so that it finds a second master.
// Each reply must go on from the one before.
type ledger struct {
	call     []any
	answered atomic.Int64
}

func (l *ledger) run(ctx context.Context, t *testing.T, nodes []*redis.Client) {
	var used, unanswered int64
	for i := 0; ctx.Err() == nil; i++ {
		time.Sleep(time.Millisecond)
		reply, err := nodes[i%len(nodes)].Do(ctx, l.call...).Slice()
		if err != nil {
			if _, isReply := errors.AsType[redis.Error](err); !isReply && !errors.Is(err, syscall.ECONNREFUSED) {
				unanswered++
			}
			continue
		}
		remaining := reply[2]
		if limits, isCheck := reply[3].([]any); isCheck {
			remaining = limits[0].([]any)[7]
		}
		now := ledgerLimit - remaining.(int64)
		if now <= used || now > used+1+unanswered {
			t.Errorf("%v: usage is %d after %d and %d calls without a reply", l.call, now, used, unanswered)
		}
		used, unanswered = now, 0
		l.answered.Add(1)
	}
}

// TestGoingBack takes the last release's chart to this build, back, and forward again, under load.
func TestGoingBack(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	for _, values := range []string{"single=true", "masters=1", "masters=2,replicas=1"} {
		t.Run(strings.Split(values, ",")[0], func(t *testing.T) {
			t.Parallel()
			testGoingBack(t, values)
		})
	}
}

func testGoingBack(t *testing.T, values string) {
	policies := filepath.Join(t.TempDir(), "policies.conf")
	harness.WriteText(t, policies, fmt.Sprintf("api n 1/36500d window\napi:pro n %d/36500d window\n", ledgerLimit))
	arguments := []string{"--set=" + values, "--set-file=policies=" + policies, "--set=config=strict-load yes"}
	oldChart := renderRelease(t, "cellserver", oldrelease.Source(t, oldrelease.Last)+"/deploy/chart", arguments...)
	newChart, oldServer := renderChart(t, arguments...), oldrelease.Server(t, oldrelease.Last)
	r := oldChart.schedule()
	var clients []*redis.Client
	for _, pod := range r.pods {
		pod.program = oldServer
		options := &redis.Options{
			Addr: testenv.Address(pod.port), Password: r.password, MaxRetries: -1, DialerRetries: 1, ReadTimeout: harness.Patience,
		}
		if values == "masters=1" {
			options.Addr, options.DB = testenv.Address(pod.standalonePort), 2
		}
		client := redis.NewClient(options)
		defer client.Close()
		clients = append(clients, client)
	}
	r.start(r.pods...)

	var ledgers []*ledger
	var running sync.WaitGroup
	defer running.Wait()
	ctx, endLoad := context.WithCancel(t.Context())
	defer endLoad()
	// use adds a caller and a script, and waits until all callers have been served.
	use := func() {
		id, turn := fmt.Sprint("caller", len(ledgers)), 0
		harness.WaitFor(t, "the plan is assigned", func() bool {
			turn++
			return clients[turn%len(clients)].Do(ctx, "CL.ASSIGN", id, "PLAN", "pro").Err() == nil
		})
		for _, pod := range r.pods {
			pod.do("SCRIPT", "LOAD", "return 1 --"+id+strings.Repeat("x", 70_000))
		}
		l := &ledger{call: []any{"CL.CHECK", id, "api", 1}}
		if len(ledgers)%3 == 1 {
			l.call = []any{"CL.THROTTLE", id, "WINDOW", ledgerLimit, 36500 * 86400}
		}
		ledgers = append(ledgers, l)
		running.Go(func() { l.run(ctx, t, clients) })
		for _, l := range ledgers {
			want := l.answered.Load() + 10
			harness.WaitFor(t, "calls are answered", func() bool { return l.answered.Load() >= want })
		}
	}
	use()
	for _, program := range []string{"", oldServer, ""} {
		r.apply(map[string]*chart{"": newChart, oldServer: oldChart}[program])
		for _, pod := range r.pods {
			pod.Stop(syscall.SIGTERM)
			for _, text := range []string{"Left out", "aside", "discards"} {
				if pod.HasLogged(text) {
					t.Errorf("%s has logged %q", pod.Address, text)
				}
			}
			pod.program = program
			r.start(pod)
			use()
		}
	}
}
