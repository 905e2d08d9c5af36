package clients_test

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// This file runs the applications of examples_linux_test.go, and sends them requests.

// An application is one running instance of an example.
type application struct {
	url    string
	output string // the file with its standard output and error
	ended  chan struct{}
}

// A launch is how one instance of an example is started.
type launch struct {
	host     string   // the loopback address on which it listens
	port     int      // set by startApplication
	settings []string // each NAME=VALUE, for the environment or for the file that the example reads
}

func usualLaunch() launch {
	return launch{host: "127.0.0.1", settings: []string{"CELLSERVER_PASSWORD=app-secret"}}
}

func (l launch) address() string { return net.JoinHostPort(l.host, strconv.Itoa(l.port)) }

// exporting returns a command that has the settings in its environment.
func (l launch) exporting(words ...string) []string {
	return slices.Concat([]string{"env"}, l.settings, words)
}

// A launcher returns the command that serves an example.
type launcher func(launch) []string

// exampleSetting matches the variables that an example must not inherit from whoever runs the tests.
var exampleSetting = regexp.MustCompile(`^(CELLSERVER_(ADDRESS|NODES|USER|PASSWORD)|SPRING_\w+|TRUSTED_PROXIES)=`)

// startApplication does not wait until it answers.
func startApplication(t *testing.T, commandFor launcher, l launch) *application {
	l.port = testenv.FreePort(t)
	a := &application{url: "http://" + l.address(), output: filepath.Join(t.TempDir(), "output"), ended: make(chan struct{})}
	output, err := os.Create(a.output)
	if err != nil {
		t.Fatal(err)
	}
	defer output.Close()
	words := commandFor(l)
	command := testenv.Command(words[0], words[1:]...)
	command.Env = slices.DeleteFunc(os.Environ(), exampleSetting.MatchString)
	command.Stdout, command.Stderr = output, output
	testenv.EndWithTest(t, command)
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		_ = command.Wait() // the output says why it has ended
		close(a.ended)
	}()
	t.Cleanup(func() {
		if text := harness.ReadText(t, a.output); t.Failed() {
			t.Logf("the output of %s ends with:\n%s", a.url, text[max(0, len(text)-4000):])
		}
	})
	return a
}

func (a *application) hasEnded() bool {
	select {
	case <-a.ended:
		return true
	default:
		return false
	}
}

// awaitAnswer sends the first request, which also loads the application's code, so its time says nothing.
func (a *application) awaitAnswer(t *testing.T, caller string) {
	t.Helper()
	harness.Eventually(t, "the application answers", clientPatience, func() bool {
		if a.hasEnded() {
			t.Fatal("the application has ended")
		}
		return a.get(caller).status != 0
	})
}

// logged returns how often the application has printed a text.
func (a *application) logged(t *testing.T, text string) int {
	return strings.Count(harness.ReadText(t, a.output), text)
}

// newCaller returns an unused client address.
func newCaller() string { return newLoopbackIP() }

var loopbackCount atomic.Uint32

// newLoopbackIP returns an unused address. On Linux, all of 127.0.0.0/8 is loopback.
func newLoopbackIP() string {
	n := loopbackCount.Add(1)
	return net.IPv4(127, 1+byte(n>>16), byte(n>>8), byte(n)).String()
}

// An answer is an application's response. Without one, status is 0 and err says why.
type answer struct {
	status     int
	retryAfter string
	wait       time.Duration
	err        error
}

// get sends a request from the caller's address.
func (a *application) get(caller string) answer { return a.getWith(caller, nil) }

func (a *application) getWith(caller string, header http.Header) answer {
	request, err := http.NewRequest(http.MethodGet, a.url, nil)
	if err != nil {
		return answer{err: err}
	}
	maps.Copy(request.Header, header)
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(caller)}}
	client := http.Client{Timeout: recoveryTime, Transport: &http.Transport{DialContext: dialer.DialContext, DisableKeepAlives: true}}
	began := time.Now()
	response, err := client.Do(request)
	if err != nil {
		return answer{wait: time.Since(began), err: err}
	}
	defer response.Body.Close()
	_, err = io.Copy(io.Discard, response.Body)
	return answer{response.StatusCode, response.Header.Get("Retry-After"), time.Since(began), err}
}

// awaitRefusals waits until the limit works for a caller who is over it.
func (a *application) awaitRefusals(t *testing.T, caller string) {
	t.Helper()
	began, streak, missed := time.Now(), 0, 0
	harness.Eventually(t, a.url+" refuses a caller who is over the limit", recoveryTime, func() bool {
		for streak < recoveredAfter && a.get(caller).status == http.StatusTooManyRequests {
			streak++
		}
		if streak < recoveredAfter {
			streak, missed = 0, missed+1
		}
		return streak > 0
	})
	if missed > 0 {
		t.Logf("%s: the limit worked again after %d requests and %v", a.url, missed, time.Since(began).Round(time.Millisecond))
	}
}

// traffic is steady requests of two kinds. An application that lets requests pass after an error shows
// the error only to a caller who is over the limit. A call that counts twice shows only for one who is not.
type traffic struct {
	stop    func()
	refused atomic.Int64 // requests of the blocked caller since the last one that was not refused

	mu          sync.Mutex // for the fields below, until stop has returned
	requests    int
	longestWait time.Duration
	wrong       []answer
	passed      map[string]int // by caller, for those within the limit
}

// startTraffic returns once the requests are being decided.
func startTraffic(t *testing.T, a *application, blocked string) *traffic {
	ctx, cancel := context.WithCancel(t.Context())
	var sending sync.WaitGroup
	l := &traffic{stop: func() { cancel(); sending.Wait() }, passed: map[string]int{}}
	t.Cleanup(l.stop)
	sending.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(callPause) {
			if l.send(a, blocked, http.StatusTooManyRequests) {
				l.refused.Add(1)
			} else {
				l.refused.Store(0)
			}
		}
	})
	sending.Go(func() {
		for ctx.Err() == nil {
			// Half of the burst leaves room for calls that count twice.
			for caller, i := newCaller(), 0; i < exampleBurst/2 && ctx.Err() == nil; i++ {
				l.send(a, caller, http.StatusOK)
				time.Sleep(callPause)
			}
		}
	})
	l.awaitDecisions(t)
	return l
}

// send reports whether the request got the wanted status.
func (l *traffic) send(a *application, caller string, want int) bool {
	got := a.get(caller)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.requests, l.longestWait = l.requests+1, max(l.longestWait, got.wait)
	if got.status != want {
		l.wrong = append(l.wrong, got)
	} else if want == http.StatusOK {
		l.passed[caller]++
	}
	return got.status == want
}

// awaitDecisions waits until the server has decided further requests.
func (l *traffic) awaitDecisions(t *testing.T) {
	t.Helper()
	l.refused.Store(0)
	harness.Eventually(t, "the limit works under traffic", recoveryTime, func() bool { return l.refused.Load() >= recoveredAfter })
}

// faults compares the stopped traffic with the tokens that the server has counted for each caller.
func (l *traffic) faults(used func(caller string) int) (faults []string) {
	if len(l.wrong) > 0 {
		faults = append(faults, fmt.Sprintf("%d requests got the wrong status, first %+v", len(l.wrong), l.wrong[0]))
	}
	for caller, passed := range l.passed {
		if counted := used(caller); counted != passed {
			faults = append(faults, fmt.Sprintf("%d requests of %s have passed, and the server has counted %d", passed, caller, counted))
		}
	}
	return faults
}
