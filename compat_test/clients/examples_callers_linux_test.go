package clients_test

import (
	"net/http"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
)

// This file has the steps of examples_linux_test.go that look for a limit which is off while the servers are healthy.

// ignoreHeaders wants a caller who is over the limit to be refused, whatever address it claims to have.
func (r *exampleRun) ignoreHeaders(t *testing.T) {
	for _, header := range []http.Header{
		{"X-Forwarded-For": {"203.0.113.7"}},
		{"Forwarded": {"for=203.0.113.8"}},
		{"Client-Ip": {"203.0.113.9"}},
		{"X-Real-Ip": {"203.0.113.10"}},
	} {
		if got := r.busy.getWith(r.blocked, header); got.status != http.StatusTooManyRequests {
			t.Errorf("over the limit, with %v: got %+v, want 429", header, got)
		}
	}
}

// countIPv6 looks at the key, because loopback has only one IPv6 address.
func (r *exampleRun) countIPv6(t *testing.T) {
	l := usualLaunch()
	l.host = "::1"
	a := startApplication(t, r.command, l)
	a.awaitAnswer(t, "::1")
	var keys []string
	harness.Eventually(t, "the server counts ::1", recoveryTime, func() bool {
		a.get("::1")
		keys = r.cluster.master(t).Client.Keys(t.Context(), "api:*:*").Val()
		return len(keys) > 0
	})
	// Languages differ in how they write an address.
	got, _ := netip.ParsePrefix(strings.TrimPrefix(keys[0], "api:"))
	if want := netip.MustParsePrefix("::/64"); len(keys) != 1 || got != want {
		t.Errorf("requests from ::1 have the keys %q, want one for %v", keys, want)
	}
}

// countMappedIPv4 uses an IPv6 socket, to which every IPv4 client comes from the same /64.
func (r *exampleRun) countMappedIPv4(t *testing.T) {
	l := usualLaunch()
	l.host = "::ffff:127.0.0.1"
	a := startApplication(t, r.command, l)
	a.awaitAnswer(t, r.blocked)
	a.awaitRefusals(t, r.blocked)
	if got := a.get(newCaller()); got.status != http.StatusOK {
		t.Errorf("another IPv4 caller: got %+v, want 200", got)
	}
}

const wrongPassword = "CELLSERVER_PASSWORD=wrong"

// loginMistake matches the server's errors for a rejected login, and a complaint about the missing setting.
var loginMistake = regexp.MustCompile(`WRONGPASS|NOAUTH|CELLSERVER_PASSWORD`)

func (r *exampleRun) startWith(t *testing.T, settings ...string) *application {
	l := usualLaunch()
	l.settings = settings
	return startApplication(t, r.command, l)
}

// rejectLogins wants an instance with a bad password to end or to answer errors, from its first request on, and to say why.
func (r *exampleRun) rejectLogins(t *testing.T) {
	for name, settings := range map[string][]string{"wrong": {wrongPassword}, "empty": {"CELLSERVER_PASSWORD="}, "unset": nil} {
		t.Run(name, func(t *testing.T) {
			a := r.startWith(t, settings...)
			var statuses []int
			harness.Eventually(t, "the application ends or answers", clientPatience, func() bool {
				if got := a.get(newCaller()); got.status != 0 {
					statuses = append(statuses, got.status)
				}
				return a.hasEnded() || len(statuses) == 2*exampleBurst
			})
			if slices.ContainsFunc(statuses, func(status int) bool { return status < http.StatusInternalServerError }) {
				t.Errorf("got the statuses %v, want only errors", statuses)
			}
			if !loginMistake.MatchString(harness.ReadText(t, a.output)) {
				t.Errorf("the application's output does not match %v", loginMistake)
			}
		})
	}
}

// denyCommand lets the user log in, but not send the command.
func (r *exampleRun) denyCommand(t *testing.T) {
	master := r.cluster.master(t)
	master.Do(t, "ACL", "SETUSER", "app", "-cl.throttle")
	defer master.Do(t, "ACL", "SETUSER", "app", "+cl.throttle")
	if got := r.busy.get(newCaller()); got.status < http.StatusInternalServerError {
		t.Errorf("without permission for CL.THROTTLE: got %+v, want an error", got)
	}
}
