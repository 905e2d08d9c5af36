package library_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/limiter"
	"github.com/cellserver/cellserver/limiter/httplimit"
)

const (
	streamedRequests = 200
	streamBudget     = 1000 // that of the policy tokens
	streamEstimate   = 10
)

// A streamService is four instances of an application that reserves tokens for a streamed response,
// and settles when it ends.
type streamService struct {
	t         *testing.T
	store     harness.Store
	byPolicy  bool
	byTicket  bool // it uses Config.Reserve, and not Limiter.Settle
	instances []*harness.WatchedLimiter
	urls      []string

	finish   chan struct{} // closed when the responses may end
	handlers sync.WaitGroup
	clients  sync.WaitGroup
	admitted atomic.Int64
	costs    atomic.Int64 // of the admitted requests
}

func startStreamService(t *testing.T, byPolicy, byTicket bool, config limiter.Config) *streamService {
	s := &streamService{t: t, byPolicy: byPolicy, byTicket: byTicket, finish: make(chan struct{})}
	s.store = harness.StartSingleStore(t, limiterPolicyArguments(t)...)
	config.URL = s.store.URL()
	rule := harness.LongLimit(limiter.Window, "tokens", "", streamBudget)
	rule.Cost, rule.OnFailure = streamEstimate, limiter.FailLocal
	limits := httplimit.Config{Reserve: byTicket, Key: func(r *http.Request) string { return r.FormValue("customer") }}
	if byPolicy {
		limits.Policies = []limiter.Policy{{Name: "tokens", Cost: streamEstimate, Fallback: []limiter.Limit{rule}}}
	} else {
		limits.Limits = []limiter.Limit{rule}
	}
	for range 4 {
		l := harness.OpenLimiter(t, config)
		l.AwaitStore(t)
		limit, err := httplimit.New(l.Limiter, limits)
		if err != nil {
			t.Fatal(err)
		}
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			s.handlers.Add(1)
			defer s.handlers.Done()
			limit(s.handler(l)).ServeHTTP(w, r)
		}))
		t.Cleanup(server.Close)
		s.instances, s.urls = append(s.instances, l), append(s.urls, server.URL)
	}
	return s
}

func (s *streamService) handler(l *harness.WatchedLimiter) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		cost, _ := strconv.ParseInt(r.FormValue("cost"), 10, 64)
		s.admitted.Add(1)
		s.costs.Add(cost)
		if d, _ := httplimit.FromContext(r.Context(), "tokens"); !s.byTicket {
			defer l.Settle(r.Context(), d, "tokens", cost) // after an error the Limiter keeps the charge
		} else if err := httplimit.ReservationFromContext(r.Context()).Add(cost); err != nil {
			s.t.Error(err)
		}

		fmt.Fprintln(w, "the first token")
		w.(http.Flusher).Flush()
		<-s.finish
		switch r.FormValue("end") {
		case "panic":
			panic(http.ErrAbortHandler)
		case "hangup":
			<-r.Context().Done()
		}
	}
}

// begin sends the requests from first to before last at once, and returns when each is refused or has
// its first bytes.
func (s *streamService) begin(first, last int, describe func(i int) (customer string, cost int64)) {
	var begun sync.WaitGroup
	for i := first; i < last; i++ {
		begun.Add(1)
		s.clients.Go(func() {
			customer, cost := describe(i)
			end := []string{"done", "panic", "hangup"}[i%3]
			response, err := http.Get(fmt.Sprintf("%s?customer=%s&cost=%d&end=%s", s.urls[i%len(s.urls)], customer, cost, end))
			if begun.Done(); err != nil {
				s.t.Error(err)
				return
			}
			defer response.Body.Close()
			if end != "hangup" {
				_, _ = io.Copy(io.Discard, response.Body) // a panic cuts it short
			}
		})
	}
	begun.Wait()
}

// end returns when all requests are settled.
func (s *streamService) end() {
	close(s.finish)
	s.clients.Wait()
	s.handlers.Wait()
}

func (s *streamService) usage(customer string) int64 {
	if !s.byPolicy {
		return s.store.Charged(s.t, harness.LongLimit(limiter.Window, "tokens", customer, streamBudget))[0]
	}
	reply, err := s.store[0].Client.Do(s.t.Context(), "CL.CHECK", customer, "tokens", 0).Slice()
	if err != nil {
		s.t.Fatal(err)
	}
	const remaining = 7 // its index in a limit
	return streamBudget - reply[3].([]any)[0].([]any)[remaining].(int64)
}

func (s *streamService) dropped() (tokens int64) {
	for _, l := range s.instances {
		tokens += l.ChargesDropped.Load()
	}
	return tokens
}

func forRulesAndPolicies(t *testing.T, test func(t *testing.T, byPolicy bool)) {
	for name, byPolicy := range map[string]bool{"rule": false, "policy": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, byPolicy)
		})
	}
}

func TestReservationsNeverOverdraw(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	forRulesAndPolicies(t, func(t *testing.T, byPolicy bool) {
		s := startStreamService(t, byPolicy, true, limiter.Config{})
		s.begin(0, streamedRequests, func(i int) (string, int64) { return "acme", int64(i % (streamEstimate + 1)) })
		if n := s.admitted.Load(); n != streamBudget/streamEstimate {
			t.Errorf("%d requests are in flight, want as many as the budget has estimates", n)
		}
		s.end()
		if used := s.usage("acme"); used != s.costs.Load() || s.dropped() != 0 {
			t.Errorf("%d tokens are used and %d dropped, and the costs were %d", used, s.dropped(), s.costs.Load())
		}
	})
}

// Half of the requests begin before the store is stopped, and all end before it goes on. Each has its
// own customer, so that one's missing charge cannot hide another's double one.
func TestReservationsOutlastAStoppedStore(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	describe := func(i int) (string, int64) { return fmt.Sprint("customer", i), int64(1 + i%(2*streamEstimate)) }
	for name, repliesAreLost := range map[string]bool{"late replies": false, "lost replies": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			forRulesAndPolicies(t, func(t *testing.T, byPolicy bool) {
				config := limiter.Config{Timeout: 100 * time.Millisecond}
				if repliesAreLost {
					config.ConnectTimeout = time.Second // the default, which gives a connection up after 3 s
				}
				s := startStreamService(t, byPolicy, false, config)
				s.begin(0, streamedRequests/2, describe)
				s.store[0].Suspend(t)
				s.begin(streamedRequests/2, streamedRequests, describe)
				s.end()
				if repliesAreLost {
					harness.WaitFor(t, "a connection is given up", func() bool { return s.dropped() > 0 })
				}
				s.store[0].Resume(t)
				for _, l := range s.instances {
					l.AwaitStore(t)
					l.Close()
				}

				var missing int64
				for i := range streamedRequests {
					customer, cost := describe(i)
					used := s.usage(customer)
					if used > max(cost, streamEstimate) || !repliesAreLost && used != cost {
						t.Errorf("%s is charged %d tokens for a cost of %d", customer, used, cost)
					}
					missing += max(cost-used, 0)
				}
				t.Logf("of %d tokens, %d are missing and %d dropped", s.costs.Load(), missing, s.dropped())
				if missing > s.dropped() || !repliesAreLost && s.dropped() != 0 {
					t.Error("the dropped tokens do not account for the missing ones")
				}
			})
		})
	}
}

// With tickets nothing is dropped, although no reply comes in time.
func TestTicketsOutlastAStoppedStore(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	describe := func(i int) (string, int64) { return fmt.Sprint("customer", i), int64(i % (2 * streamEstimate)) }
	forRulesAndPolicies(t, func(t *testing.T, byPolicy bool) {
		s := startStreamService(t, byPolicy, true, limiter.Config{Timeout: 100 * time.Millisecond})
		s.begin(0, streamedRequests/2, describe)
		s.store[0].Suspend(t)
		s.begin(streamedRequests/2, streamedRequests, describe)
		s.end()
		s.store[0].Resume(t)
		for i := range streamedRequests {
			customer, cost := describe(i)
			harness.WaitFor(t, fmt.Sprint(customer, " is charged ", cost), func() bool { return s.usage(customer) == cost })
		}
		if s.dropped() != 0 {
			t.Errorf("%d tokens are dropped", s.dropped())
		}
	})
}

// The store takes the estimate when it goes on, in a later window than that of the call.
func TestStallAcrossAWindowsEndLosesNoRefund(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	for _, mode := range []limiter.FailureMode{limiter.FailLocal, limiter.FailClosed} {
		n := harness.StartSingleStore(t)[0]
		l := harness.OpenLimiter(t, limiter.Config{URL: n.URL(), Timeout: 200 * time.Millisecond})
		l.AwaitStore(t)
		// A window's tokens would be gone before a busy machine has looked. In a sliding counter they count on.
		lim := limiter.Limit{Name: "t", Count: 1000, Period: 2 * time.Second, Algorithm: limiter.Sliding, Cost: 900, OnFailure: mode}
		n.Suspend(t)
		r := l.Reserve(t.Context(), "acme", lim)
		time.Sleep(time.Until(time.Now().Truncate(lim.Period).Add(lim.Period + 50*time.Millisecond)))
		n.Resume(t)
		if err := r.Add(10); err != nil || r.Allowed != (mode == limiter.FailLocal) {
			t.Fatalf("%v: %s, %v", mode, harness.VerdictOf(r.Decision), err)
		}
		_ = r.Settle() // it may be kept
		l.AwaitStore(t)
		l.Close()
		if used := n.Used(t, "rl:{acme}:t:s/2s 1000/2s sliding"); used > 10 || len(l.DroppedByName()) > 0 {
			t.Errorf("%v: %d tokens are used, and %v dropped", mode, used, l.DroppedByName())
		}
	}
}
