package limiter

import (
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestHealthyStoreDecidesEveryCallOfABurst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		f.latency = time.Millisecond
		l, _ := f.limiter(t, Config{DisableDenyCache: true})
		var allowed, failed atomic.Int64
		var calls sync.WaitGroup
		for range 12_000 {
			calls.Go(func() {
				d := l.Allow(t.Context(), daily)
				if d.Allowed {
					allowed.Add(1)
				}
				if d.Err != nil {
					failed.Add(1)
				}
			})
		}
		calls.Wait()
		if allowed.Load() != daily.Count || failed.Load() != 0 {
			t.Errorf("%d calls were allowed and %d failed", allowed.Load(), failed.Load())
		}
	})
}

func TestChargesAreKeptWhileConnectionsLeadNowhere(t *testing.T) {
	// Each gets the server's end of a connection whose handshake has arrived.
	for name, serve := range map[string]func(net.Conn){
		"a proxy closes":       func(net.Conn) {},
		"a proxy closes later": func(net.Conn) { time.Sleep(200 * time.Millisecond) },
		"a proxy is silent":    func(conn net.Conn) { io.Copy(io.Discard, conn) },
		"the server is full": func(conn net.Conn) {
			io.WriteString(conn, "-ERR max number of clients reached\r\n")
			conn.Read(make([]byte, 1024))
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f, r := newFakeStore(), &recorder{}
				var broken atomic.Bool
				config := Config{URL: "redis://" + fakeAddr, Logger: slog.New(slog.DiscardHandler), Observer: r}
				l, err := newLimiter(config, func(addr string) (net.Conn, error) {
					if !broken.Load() {
						return f.dial(addr)
					}
					client, server := net.Pipe()
					go func() {
						defer server.Close()
						server.Read(make([]byte, 1024))
						serve(server)
					}()
					return client, nil
				})
				if err != nil {
					t.Fatal(err)
				}
				defer time.Sleep(time.Minute) // a bubble's goroutines must have ended
				defer l.Close()

				broken.Store(true)
				f.set(f.cutConnections)
				synctest.Wait()
				for range 10 {
					l.Debit(t.Context(), costing(daily, 10))
					time.Sleep(50 * time.Millisecond)
				}
				broken.Store(false)
				time.Sleep(5 * time.Second)
				if used, dropped := f.used(daily), r.tokensDropped.Load(); used != 100 || dropped != 0 {
					t.Errorf("the store has %d tokens, want 100; %d are dropped", used, dropped)
				}
			})
		})
	}
}

func TestDeadConnectionIsReplacedBetweenRareCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		l, _ := f.limiter(t, Config{})
		f.stop(fakeAddr)
		wantDecision(t, l.Allow(t.Context(), hourly), "allowed by local, 4 left, error")
		var stuck chan struct{} // only the present connection stays silent
		f.set(func() { stuck = f.stopped[fakeAddr]; delete(f.stopped, fakeAddr) })
		defer close(stuck)
		time.Sleep(5 * time.Second)
		wantDecision(t, l.Allow(t.Context(), hourly), "allowed by store, 4 left")
	})
}

func TestRedirectionToAnUnknownEndpointIsNotFollowed(t *testing.T) {
	for _, code := range []string{"MOVED", "ASK"} {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeStore("a:1", "a:2")
			l, _ := f.limiter(t, Config{})
			f.answerAll("-" + code + " 1 ?:2")
			d := l.Allow(t.Context(), f.limitAt("a:1", hourly))
			if sent := f.received(); len(sent) != 1 || !strings.Contains(fmt.Sprint(d.Err), code) {
				t.Errorf("got %v after %q", d.Err, sent)
			}
		})
	}
}

func TestCallsFindTheMasterThatHasTakenOver(t *testing.T) {
	for _, quiet := range []time.Duration{0, 500 * time.Millisecond, 3 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeStore("b:1")
			l, r := f.limiter(t, Config{})
			f.set(func() { f.masters, f.latency = []string{"c:1"}, 3*time.Millisecond }) // so connecting outlasts the timeout
			if quiet == 0 {
				f.set(func() { f.gone = "b:1" })
			} else {
				f.stop("b:1") // the address of a deleted pod does not even refuse
			}
			f.set(f.cutConnections)
			synctest.Wait()
			time.Sleep(quiet)
			var calls sync.WaitGroup
			calls.Go(func() { wantDecision(t, l.Allow(t.Context(), hourly), "allowed by store, 4 left") })
			calls.Go(func() { wantDecision(t, l.Debit(t.Context(), daily), "allowed by store, 99 left") })
			calls.Wait()
			r.wantHealth(t)
		})
	}
}

func TestCallDoesNotWaitForAMasterThatNobodyReplaces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore("b:1")
		l, _ := f.limiter(t, Config{})
		f.set(func() { f.gone = "b:1"; f.cutConnections() })
		start := time.Now()
		wantDecision(t, l.Allow(t.Context(), hourly), "allowed by local, 4 left, error")
		if waited := time.Since(start); waited > 0 {
			t.Errorf("it has waited for %v", waited)
		}
	})
}
