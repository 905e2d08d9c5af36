package main

import (
	"os"
	"strings"
	"testing"
)

const example = `domain: api
descriptors:
  - key: user
    rate_limit: {name: basic, unit: minute, requests_per_unit: 100}
    metadata: {cellserver: {burst: 20, on_failure: closed, limits: [{count: 1000, period: 1d}]}}
  - key: staff
    rate_limit: {unlimited: true, replaces: [{name: basic}]}
  - key: ip
    shadow_mode: true
    rate_limit: {unit: hour, requests_per_unit: 5}
check:
  exempt: 10.0.0.0/8
  descriptors:
    - when: {path: /login}
      entries: [{key: ip, from: address}]
    - entries: [{key: staff, header: X-Staff}]
`

func TestCommands(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, folder := range []string{"empty", "root", "root/config"} {
		if err := os.Mkdir(folder, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	for name, text := range map[string]string{
		"r.yaml": example, "root/config/r": example, "more.yaml": "domain: api\nshadow_mode: true\ndescriptors: [{key: other}]\n",
		"month.yaml": "domain: x\ndescriptors: [{key: k, rate_limit: {unit: month, requests_per_unit: 9}}]\n",
		"bad.yaml":   "domain: x\ndescriptors:\n  - key: k\n    rate_limit: {unit: hours}\n",
	} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	const warned = "warning: more.yaml:2: shadow_mode has no effect in the file\n"
	for _, c := range []struct{ command, environ, out, fault string }{
		{"validate r.yaml", "", "ok: 3 rules in 1 domain\n", ""},
		{"validate", "RUNTIME_ROOT=root", "ok: 3 rules in 1 domain\n", ""},
		{"validate r.yaml more.yaml --merge-domains", "", warned + "ok: 3 rules in 1 domain\n", ""},
		{"validate --strict more.yaml", "", warned, "there are warnings"},
		{"validate r.yaml more.yaml", "", "", `more.yaml:1: the domain "api" is in r.yaml too`},
		{"validate bad.yaml", "", "", "bad.yaml:4: unit must be"},
		{"validate empty", "", "", "there are no files in empty"},
		{"validate missing.yaml", "", "", "missing.yaml"},
		{"validate", "", "", "no rule files are named"},
		{"--rules bad.yaml", "", "", "bad.yaml:4: unit must be"},
		{"explain --help", "", explainUsage, ""},
		{"explain --rules r.yaml user=ada a=,b=\x1b", "CACHE_KEY_PREFIX=p/", `user=ada
  rule   api.user at r.yaml:3
  limit  basic: 100 per 1m, gcra, burst 20, fails closed
  key    p/{api:user=ada}:100/1m
  limit  basic/1d: 1000 per 1d, window, fails closed
  key    p/{api:user=ada}:w/1d
a="",b="\x1b"
  rule   none, so it passes
`, ""},
		{"explain --rules r.yaml user=ada staff=1", "", `user=ada
  rule   api.user at r.yaml:3
  limit  none: another rule of this request replaces it
staff=1
  rule   api.staff at r.yaml:6
  limit  none: the rule is unlimited
`, ""},
		{"explain --rules r.yaml --url https://example.com/login?x --address 2001:db8::1", "", `ip=2001:db8::/64
  rule   api.ip at r.yaml:8
  mode   shadow: it counts, and never refuses
  limit  ip: 5 per 1h, window
  key    gate:shadow:{api:ip=2001:db8::/64}:w/1h
`, ""},
		{`explain --rules r.yaml --json {"domain":"api","descriptors":[{"entries":[{"key":"k"}],"hitsAddend":7,"limit":{"unit":"DAY","requestsPerUnit":9}}]}`, "", `k=""
  rule   the descriptor's own limit
  limit  k: 9 per 1d, window
  key    gate:{api:k=}:w/1d
  hits   7, charged even if they do not fit
`, ""},
		{"explain --rules month.yaml k=v", "USE_CALENDAR_MONTH_RATE_LIMIT=true", `k=v
  rule   x.k at month.yaml:2
  limit  k: 9 per calendar month, window
  key    gate:{x:k=v}:w/month
`, ""},
		{"explain --rules r.yaml --header x-staff:1", "", "staff=1\n  rule   api.staff at r.yaml:6\n  limit  none: the rule is unlimited\n", ""},
		{"explain --rules r.yaml --url /login --address 10.0.0.1", "", "The address is exempt, so the request passes.\n", ""},
		{"explain --rules r.yaml --url /LOGIN;%zz --address 64:ff9b::203.0.113.7", "", `ip=203.0.113.7
  rule   api.ip at r.yaml:8
  mode   shadow: it counts, and never refuses
  limit  ip: 5 per 1h, window
  key    gate:shadow:{api:ip=203.0.113.7}:w/1h
  note   it applies because an application may read the request in this way
`, ""},
		{"explain --rules r.yaml --url /", "", "No descriptor of the check section applies, so the request passes.\n", ""},
		{"explain --rules r.yaml --domain shop user=ada", "", "There is no domain shop, so the request passes.\n", ""},
		{"explain --rules r.yaml --usage user=ada", "", "", "--usage needs CELLGATE_STORE"},
		{"explain --rules r.yaml --store redis:///0 user=ada", "", "", "URL: want one host[:port]"},
		{"explain --rules r.yaml user", "", "", `"user" is not KEY=VALUE`},
		{"explain --rules r.yaml --url login", "", "", "--url must be a path"},
		{"explain --rules r.yaml --url / user=ada", "", "", "give descriptors, or"},
	} {
		var out strings.Builder
		err := run(strings.Fields(c.command), strings.Fields(c.environ), &out)
		if out.String() != c.out || (err == nil) != (c.fault == "") || err != nil && !strings.Contains(err.Error(), c.fault) {
			t.Errorf("cellgate %s: got %v and\n%s", c.command, err, &out)
		}
	}
}
