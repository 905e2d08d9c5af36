package guest_test

import (
	"context"
	"crypto/rand"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/limiter"
)

const (
	ledgerLimit = 1_000_000 // also that of the shipped policy tokens
	callTimeout = 3 * time.Second
)

// A caller takes a token from a key, and returns how many remain.
type caller func(key string) (remaining int64, err error)

// plainCaller is a stock client that repeats no call.
func plainCaller(t *testing.T, options redis.Options) caller {
	options.MaxRetries, options.DialerRetries, options.DialTimeout, options.ReadTimeout = -1, 1, callTimeout, callTimeout
	client := redis.NewClient(&options)
	t.Cleanup(func() { client.Close() })
	return func(key string) (int64, error) {
		reply, err := client.Do(context.Background(), "CL.THROTTLE", key, "WINDOW", ledgerLimit, 36500*86400).Int64Slice()
		if err != nil {
			return 0, err
		}
		return reply[2], nil
	}
}

// libraryCaller is package limiter, on a policy.
func libraryCaller(t *testing.T, config limiter.Config) caller {
	config.Timeout = callTimeout
	l := harness.OpenLimiterAsIs(t, config)
	return func(key string) (int64, error) {
		decision := l.Check(context.Background(), key, limiter.Policy{Name: "tokens"})
		if decision.Err != nil {
			return 0, decision.Err
		}
		return decision.Limits[0].Remaining, nil
	}
}

// A ledger makes a few calls a second until its test ends, and fails the test if a count is lost or doubled.
type ledger struct {
	t         *testing.T
	name, key string

	sync.Mutex // held during a call
	call       caller
	made, used int64
	answered   int64
	lastAnswer time.Time
	lastError  error

	failed       int // since the last report
	longestPause time.Duration
}

func keepLedger(t *testing.T, name string, call caller) *ledger {
	l := &ledger{t: t, name: name, key: rand.Text(), call: call, lastAnswer: time.Now()}
	var running sync.WaitGroup
	running.Go(func() {
		for ; t.Context().Err() == nil; time.Sleep(250 * time.Millisecond) {
			l.enter()
		}
	})
	t.Cleanup(running.Wait)
	l.awaitAnswers(t)
	return l
}

func (l *ledger) enter() {
	l.Lock()
	defer l.Unlock()
	l.made++
	remaining, err := l.call(l.key)
	if err != nil {
		l.failed++
		l.lastError = err
		return
	}
	used := ledgerLimit - remaining
	if isLost, isDoubled := used <= l.used, used > l.made; isLost || isDoubled {
		l.t.Errorf("%s: the count went from %d to %d at call %d", l.name, l.used, used, l.made)
	}
	l.used, l.lastAnswer, l.longestPause = used, time.Now(), max(l.longestPause, time.Since(l.lastAnswer))
	l.answered++
}

// use goes on with another client, as an application does after a restart.
func (l *ledger) use(call caller) {
	l.Lock()
	defer l.Unlock()
	l.call = call
}

// hold makes no calls until its result is called. A test crashes a master meanwhile, once the replicas are in sync,
// since a crash may lose a call that is on its way to them.
func (l *ledger) hold() (release func()) {
	l.Lock()
	return func() {
		l.lastAnswer = time.Now()
		l.Unlock()
	}
}

// awaitAnswers waits until further calls have been answered, and reports how the calls have fared since the last time.
func (l *ledger) awaitAnswers(t *testing.T) {
	t.Helper()
	l.Lock()
	defer l.Unlock()
	for wanted, began := l.answered+4, time.Now(); l.answered < wanted; {
		if time.Since(began) > patience {
			t.Fatalf("%s gets no answers: %v", l.name, l.lastError)
		}
		l.Unlock()
		time.Sleep(250 * time.Millisecond)
		l.Lock()
	}
	t.Logf("%s: count %d, failed calls %d, longest pause %.1f s", l.name, l.used, l.failed, l.longestPause.Seconds())
	l.failed, l.longestPause = 0, 0
}
