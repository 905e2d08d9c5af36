package check

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/gate"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/gatetest"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/rules"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/settings"
)

// Each path selects the rule of its name.
const rulesByPath = `
domain: site
descriptors:
  - {key: address, rate_limit: &two {rule: 2/1000d}}
  - {key: user, rate_limit: *two}
  - {key: open, rate_limit: *two, metadata: {cellserver: {on_failure: open}}}
  - {key: shadow, shadow_mode: true, rate_limit: *two}
  - {key: policy, rate_limit: *two, metadata: {cellserver: {policy: web}}}
  - {key: team, descriptors: [{key: address, rate_limit: *two, metadata: {cellserver: {count_by: [team]}}}]}
check:
  exempt: 10.9.0.0/16
  descriptors:
    - {when: {path: /address}, entries: [{key: address, from: address}]}
    - {when: {path: [/user, /both]}, entries: [{key: user, header: X-User}]}
    - {when: {path: [/open, /both]}, entries: [{key: open, from: address}]}
    - {when: {path: /shadow}, entries: [{key: shadow, from: address}]}
    - {when: {path: /policy}, entries: [{key: policy, from: address}]}
    - {when: {path: /team}, entries: [{key: team, value: a}, {key: address, from: address}]}
    - {when: {path: /budget}, entries: [{key: address, from: address}], cost: response}
`

func TestUnlistedProxy(t *testing.T) {
	const proxy, visitor = "10.0.0.5", "203.0.113.7"
	refused, counted, passed := [3]int{503, 503, 503}, [3]int{200, 200, 429}, [3]int{200, 200, 200}
	for name, c := range map[string]struct {
		flag, peer, forwardedFor, path, user string
		want                                 [3]int
	}{
		"by address":           {"", proxy, visitor, "/address", "", refused},
		"by a policy":          {"", proxy, visitor, "/policy", "", refused},
		"for a missing header": {"", proxy, visitor, "/user", "", refused},
		"in an exempt range":   {"", "10.9.0.1", visitor, "/address", "", refused},
		"another header":       {"--proxy-headers=uri=X-Forwarded-Uri,address=X-Real-IP", proxy, visitor, "/address", "", counted},
		"not all fail open":    {"", proxy, visitor, "/both", "ada", refused},
		"fails open":           {"", proxy, visitor, "/open", "", passed},
		"in shadow mode":       {"", proxy, visitor, "/shadow", "", passed},
		"by user":              {"", proxy, visitor, "/user", "ada", counted},
		"by another entry":     {"", proxy, visitor, "/team", "", counted},
		"without the header":   {"", proxy, "", "/address", "", counted},
		"named in the header":  {"", proxy, proxy, "/address", "", counted},
		"public peer":          {"", "198.51.100.1", visitor, "/address", "", counted},
		"loopback":             {"", "127.0.0.1", visitor, "/address", "", counted},
		"no proxies":           {"--trusted-proxies=none", proxy, visitor, "/address", "", counted},
		"another list":         {"--trusted-proxies=127.0.0.1", proxy, visitor, "/address", "", counted},
	} {
		h := handlerWithFlags(t, strings.Fields(c.flag))
		var got [3]int
		for i := range got {
			w := send(h.ServeHTTP, c.peer, "X-Forwarded-For", c.forwardedFor, "X-Forwarded-Uri", c.path, "X-User", c.user)
			if got[i] = w.Code; w.Code == 503 && (!strings.Contains(w.Body.String(), "List it in --trusted-proxies.") || w.Header().Get(statusField) != "503") {
				t.Errorf("%s: got %v %s, want %s and the name of the flag", name, w.Header(), w.Body, statusField)
			}
		}
		if got != c.want {
			t.Errorf("%s: got the statuses %v, want %v", name, got, c.want)
		}
	}
}

func TestChargeThroughAnUnlistedProxy(t *testing.T) {
	h := handlerWithFlags(t, nil)
	w := send(h.Charge, "10.0.0.5", "X-Forwarded-For", "203.0.113.7", "X-Forwarded-Uri", "/budget", rules.CostHeader, "5")
	if w.Code != 503 || !strings.Contains(w.Body.String(), "--trusted-proxies") {
		t.Errorf("got %d %s, want 503 and the name of the flag", w.Code, w.Body)
	}
}

func handlerWithFlags(t *testing.T, flags []string) *Handler {
	s, err := settings.Load(append(flags, "--rules=unread"), nil)
	if err != nil {
		t.Fatal(err)
	}
	g := gatetest.New(t, gate.Config{}, rulesByPath)
	return &Handler{Gate: g.Gate, TrustedProxies: s.TrustedProxies, ProxiesListed: s.ProxiesListed, Headers: s.ProxyHeaders}
}

// send calls a handler from a peer, with those pairs of name and value as headers that have a value.
func send(handler http.HandlerFunc, peer string, headers ...string) *httptest.ResponseRecorder {
	r, w := httptest.NewRequest("POST", "/", nil), httptest.NewRecorder()
	r.RemoteAddr = peer + ":1234"
	for i := 0; i < len(headers); i += 2 {
		if headers[i+1] != "" {
			r.Header.Set(headers[i], headers[i+1])
		}
	}
	handler(w, r)
	return w
}
