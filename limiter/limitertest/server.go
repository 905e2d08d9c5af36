package limitertest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/rueidis"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server"
	"github.com/cellserver/cellserver/limiter"
	"github.com/cellserver/cellserver/limiter/internal/testwatch"
	"github.com/cellserver/cellserver/resp"
)

const (
	timeout = time.Minute

	// portAttempts allows for another program that takes a port after it was found free.
	portAttempts = 5
)

// A Server is a cellserver that lasts until its test ends.
type Server struct {
	// Limiter uses the server, and is closed when the test ends.
	Limiter *limiter.Limiter

	// URL is for an application that makes its own Limiter. The test watches that one too if it is in this
	// process. Its timeouts are then a minute and it caches no refusal, whatever its Config says.
	URL string

	t      testing.TB
	client rueidis.Client
}

// Start starts a server with a policy file, or without policies if that is "". It ends the test if the
// file is faulty.
func Start(t testing.TB, policyFile string) *Server {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("limitertest: %v", err)
		}
	}
	running, address, err := listen(t.TempDir(), policyFile)
	check(err)
	served := make(chan error, 1)
	go func() { served <- running.Serve() }()
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		defer cancel()
		check(running.Shutdown(ctx))
		if err := <-served; !errors.Is(err, server.ErrServerClosed) {
			check(err)
		}
	})

	s := &Server{URL: "redis://" + address, t: t}
	s.client, err = rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{address}, ForceSingleClient: true, DisableCache: true})
	check(err)
	t.Cleanup(s.client.Close)
	for s.info("persistence").Int("loading") == 1 {
		time.Sleep(time.Millisecond)
	}

	watch, stop := testwatch.Start(address)
	t.Cleanup(stop)
	s.Limiter, err = limiter.New(limiter.Config{URL: s.URL, Logger: slog.New(slog.DiscardHandler)})
	check(err)
	t.Cleanup(func() {
		t.Helper()
		s.Limiter.Close()
		s.report(watch)
	})
	return s
}

func listen(dir, policyFile string) (running *server.Server, address string, err error) {
	config := config.Default()
	config.Bind, config.Shards, config.Dir, config.Save, config.LogLevel = []string{"127.0.0.1"}, 1, dir, nil, "nothing"
	config.TestMode, config.EnableDebugCommand = true, "local"
	if policyFile != "" {
		config.PolicyFile, err = filepath.Abs(policyFile)
		if err != nil {
			return nil, "", err
		}
	}
	for i := 0; i < portAttempts && running == nil; i++ {
		var free net.Listener
		if free, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
			break
		}
		address, config.Port = free.Addr().String(), free.Addr().(*net.TCPAddr).Port
		free.Close()
		running, err = server.New(config)
	}
	return running, address, err
}

// Do sends a command, and ends the test if that fails:
//
//	s.Do("CL.ASSIGN", "acme", "PLAN", "pro")
//
// The reply is nil, an int64, a string, a []any or a map[string]any.
func (s *Server) Do(command string, arguments ...any) any {
	s.t.Helper()
	words := []string{command}
	for _, argument := range arguments {
		words = append(words, fmt.Sprint(argument))
	}
	reply, err := s.send(words...).ToAny()
	if err != nil && !rueidis.IsRedisNil(err) {
		s.t.Fatalf("limitertest: %s: %v", command, err)
	}
	return reply
}

// StopClock makes time pass on the server only by Advance, so that no token comes back while a test counts
// calls. A call that waits for tokens then never gets them by itself.
func (s *Server) StopClock() {
	s.t.Helper()
	s.Do("DEBUG", "STOP-CLOCK")
}

// Advance lets time pass on the server at once, so that a test can see a ban or a month end. The clock of
// the test's process stays as it is. It ends the test if d is negative.
func (s *Server) Advance(d time.Duration) {
	s.t.Helper()
	if d < 0 {
		s.t.Fatalf("limitertest: the clock cannot advance by %v", d)
	}
	s.Do("DEBUG", "ADVANCE-CLOCK", (d + time.Millisecond - 1).Milliseconds())
}

func (s *Server) send(words ...string) rueidis.RedisResult {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return s.client.Do(ctx, s.client.B().Arbitrary(words...).Build())
}

func (s *Server) info(section string) resp.Info {
	return resp.ParseInfo(fmt.Sprint(s.Do("INFO", section)))
}

func (s *Server) report(watch *testwatch.Watch) {
	s.t.Helper()
	faults, plans := watch.Seen()
	if len(faults) == 0 { // but another client may have had some
		faults, _ = s.send("DEBUG", "REJECTED-CALLS").AsStrSlice() // the test may have changed the users
	}
	for _, fault := range faults {
		s.t.Errorf("limitertest: a call did not count on the server: %s", fault)
	}
	file, _ := s.Do("CL.POLICY", "LIST").(map[string]any)
	known, _ := file["plans"].([]any)
	plans = slices.DeleteFunc(plans, func(plan string) bool {
		return slices.ContainsFunc(known, func(name any) bool { return strings.EqualFold(fmt.Sprint(name), plan) })
	})
	for _, plan := range plans {
		s.t.Errorf("limitertest: unknown plan %q: the policy file has %q", plan, known)
	}
	if len(plans) == 0 && s.info("everything").Int("policy_unknown_plans") > 0 {
		s.t.Errorf("limitertest: another client has named an unknown plan: the policy file has %q", known)
	}
}
