package clients_test

import (
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
)

// This file has the steps of examples_linux_test.go that look for a limit which is off while the servers are healthy.

// ignoreHeaders wants a caller who is over the limit to be refused, whatever address it claims to have.
func (r *exampleRun) ignoreHeaders(t *testing.T) {
	for _, header := range []http.Header{
		{"Forwarded": {"for=203.0.113.8"}},
		{"Client-Ip": {"203.0.113.9"}},
		{"X-Real-Ip": {"203.0.113.10"}},
	} {
		if got := r.busy.getWith(r.blocked, header); got.status != http.StatusTooManyRequests {
			t.Errorf("over the limit, with %v: got %+v, want 429", header, got)
		}
	}
}

func trustedProxies(network string) []string { return []string{"TRUSTED_PROXIES=" + network} }

func forwardedFor(hops string) http.Header { return http.Header{"X-Forwarded-For": {hops}} }

// rejectUnlistedProxy wants an error for that request alone, which takes no token.
func (r *exampleRun) rejectUnlistedProxy(t *testing.T) {
	proxy := newCaller()
	if got := r.busy.getWith(proxy, forwardedFor("203.0.113.7")); got.status < http.StatusInternalServerError {
		t.Errorf("through an unlisted proxy: got %+v, want an error", got)
	}
	harness.WaitFor(t, "the application logs "+r.proxySetting, func() bool { return r.busy.logged(t, r.proxySetting) > 0 })
	if got := r.busy.get(proxy); got.status != http.StatusOK || r.used(t, proxy, 0) != 1 {
		t.Errorf("without the header: got %+v with %d tokens used, want 200 with 1", got, r.used(t, proxy, 0))
	}
}

// trustListedProxy wants the header to count only as far as listed proxies have written it.
func (r *exampleRun) trustListedProxy(t *testing.T) {
	proxy := newCaller()
	for network, wantBehindProxy := range map[string]int{proxy + "/32": http.StatusTooManyRequests, "": http.StatusOK} {
		a := r.startWith(t, append(usualLaunch().settings, r.listProxies(network)...)...)
		a.awaitAnswer(t, r.blocked)
		a.awaitRefusals(t, r.blocked)
		if got := a.getWith(proxy, forwardedFor("203.0.113.7, "+r.blocked)); got.status != wantBehindProxy {
			t.Errorf("trusting %q, a caller over the limit behind %s: got %+v, want %d", network, proxy, got, wantBehindProxy)
		}
		if got := a.getWith(r.blocked, forwardedFor("203.0.113.7")); got.status != http.StatusTooManyRequests {
			t.Errorf("trusting %q, a caller over the limit who claims another address: got %+v, want 429", network, got)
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

func (r *exampleRun) rejectLogins(t *testing.T) {
	for name, settings := range map[string][]string{"wrong": {wrongPassword}, "empty": {"CELLSERVER_PASSWORD="}, "unset": nil} {
		t.Run(name, func(t *testing.T) { r.startWith(t, settings...).wantMistake(t, loginMistake) })
	}
}

// rejectWrongServers points the example at servers that answer, but can never decide.
func (r *exampleRun) rejectWrongServers(t *testing.T) {
	web := httptest.NewServer(http.NotFoundHandler())
	defer web.Close()
	for name, server := range map[string]struct{ address, cause string }{
		"Redis":      {realredis.Start(t).Address, `(?i)unknown (Redis )?command|cluster support disabled`},
		"web server": {web.Listener.Addr().String(), `(?i)protocol|parse`},
	} {
		t.Run(name, func(t *testing.T) {
			l := usualLaunch()
			l.settings = []string{r.addressSetting + "=" + server.address}
			if _, port, _ := net.SplitHostPort(server.address); r.plainSetting != nil {
				l.settings = []string{r.plainSetting(port)}
			}
			startApplication(t, r.program, l).wantMistake(t, regexp.MustCompile(server.cause))
		})
	}
}

// wantMistake wants an instance to end or to answer errors, from its first request on, and to say why.
func (a *application) wantMistake(t *testing.T, cause *regexp.Regexp) {
	t.Helper()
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
	if !cause.MatchString(harness.ReadText(t, a.output)) {
		t.Errorf("the application's output does not match %v", cause)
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
