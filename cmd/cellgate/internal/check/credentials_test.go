package check

import (
	"fmt"
	"net/netip"
	"net/textproto"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/gate"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/rules"
)

// hashOfABC is in stored keys, so it must not change.
const hashOfABC = "ungWv48Bz-pBQUDeXa4iI7AD"

func compiled(t *testing.T, texts ...string) *rules.Set {
	t.Helper()
	var files []*rules.File
	for _, text := range texts {
		file, err := rules.Parse("rules.yaml", []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}
	set, err := rules.Compile(files, false)
	if err != nil {
		t.Fatal(err)
	}
	return set
}

// fileOf returns a file with one rule, and a descriptor for each entry.
func fileOf(domain, rule string, entries ...string) string {
	text := fmt.Sprintf("domain: %s\ndescriptors: [{%s, rate_limit: {rule: 1/1h window}}]\n", domain, rule)
	if len(entries) > 0 {
		text += "check: {descriptors: [{entries: [{" + strings.Join(entries, "}]}, {entries: [{") + "}]}]}"
	}
	return text
}

// checked plans a request to /check in the domain d.
func checked(t *testing.T, set *rules.Set, header textproto.MIMEHeader) []gate.Status {
	t.Helper()
	req := Request(set.Domain("d"), &rules.HTTPRequest{Address: netip.MustParseAddr("192.0.2.1"), Header: header}, nil)
	statuses, err := req.Plan(set, gate.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return statuses
}

// storedKeys returns the keys of the domain d without their common parts, and with # for the hash of abc.
func storedKeys(statuses []gate.Status) string {
	var keys []string
	for _, s := range statuses {
		keys = append(keys, s.Uses[0].Key)
	}
	return strings.NewReplacer("{d:", "", "}:w/1h", "", hashOfABC, "#").Replace(strings.Join(keys, " "))
}

func TestWhichHeadersAreHashed(t *testing.T) {
	for want, names := range map[string]string{
		"u=#": `Authorization Proxy-Authorization Cookie X-Api-Key x-AUTH-user Private-Token Apikey X-Client-Secret
			X-Session-Id X-Password X-Hub-Signature-256 X-Forwarded-Cookie`,
		"u=abc": "X-Customer X-User X-Tenant-Id User-Agent X-Aut-H",
	} {
		for name := range strings.FieldsSeq(names) {
			header := textproto.MIMEHeader{}
			header.Set(name, "abc")
			for _, c := range []struct{ rule, entry, want string }{
				{"", "", want},
				{"", ", hash: true", "u=#"},
				{"", ", hash: false", "u=abc"},
				{", hash: false", "", "u=abc"},
				{", metadata: {cellserver: {hash: false}}", "", "u=abc"},
				{", hash: false", ", hash: true", "u=#"},
				{", hash: true", ", hash: false", "u=#"},
			} {
				file := fileOf("d", "key: u"+c.rule, "key: u, header: "+name+c.entry)
				if got := storedKeys(checked(t, compiled(t, file), header)); got != c.want {
					t.Errorf("got %s, want %s, from\n%s", got, c.want, file)
				}
			}
		}
	}
}

func TestHashingReachesNoOtherCounter(t *testing.T) {
	const token, customer = "key: u, header: X-Auth-Token", "key: u, header: X-Customer"
	header := textproto.MIMEHeader{"X-Auth-Token": {"abc"}, "X-Auth-User": {"abc"}, "X-Customer": {"abc"}, "Cookie": {"abc"}}
	for _, c := range []struct {
		files            []string
		key              string
		check, fromEnvoy string // the stored keys; no check without a check section
	}{
		{[]string{fileOf("d", "key: u", token)}, "u", "u=#", "u=#"},
		{[]string{fileOf("d", "key: u", token, customer, "key: u, from: address")}, "u", "u=# u=abc u=192.0.2.1", "u=#"},
		{[]string{fileOf("d", "key: u", token, "key: u, header: X-Auth-User, hash: false")}, "u", "u=# u=abc", "u=#"},
		{[]string{fileOf("d", "key: u", "key: u, header: X-Token")}, "u", "u=192.0.2.1", "u=#"},
		{[]string{fileOf("d", "key: u", "key: u, header: X-Token, default: none")}, "u", "u=none", "u=#"},
		{[]string{fileOf("d", "key: key", "key: key, header: X-Customer")}, "key", "key=abc", "key=abc"},
		{[]string{fileOf("d", "key: u", customer), fileOf("other", "key: u", token)}, "u", "u=abc", "u=abc"},
		{[]string{fileOf("d", "key: u", token), fileOf("other", "key: u, hash: false")}, "u", "u=#", "u=#"},

		// These reach further, and their stored keys must stay.
		{[]string{fileOf("d", "key: u", "key: u, header: Cookie", customer)}, "u", "u=# u=#", "u=#"},
		{[]string{fileOf("d", "key: cookie", "key: cookie, header: X-Customer")}, "cookie", "cookie=#", "cookie=#"},
		{[]string{fileOf("d", "key: u", customer), fileOf("other", "key: u", "key: u, header: Cookie")}, "u", "u=#", "u=#"},
		{[]string{fileOf("d", "key: u", customer), fileOf("other", "key: u, hash: true")}, "u", "u=#", "u=#"},

		{[]string{fileOf("d", "key: api_key")}, "api_key", "", "api_key=#"},
		{[]string{fileOf("d", "key: SessionID")}, "SessionID", "", "SessionID=#"},
		{[]string{fileOf("d", "key: api_key, hash: false")}, "api_key", "", "api_key=abc"},
		{[]string{fileOf("d", "key: generic_key")}, "generic_key", "", "generic_key=abc"},
		{[]string{fileOf("d", "key: llm_tokens")}, "llm_tokens", "", "llm_tokens=abc"},
		{[]string{fileOf("d", "key: token")}, "token", "", "token=#"},
		{[]string{fileOf("d", "key: user")}, "user", "", "user=abc"},
	} {
		set := compiled(t, c.files...)
		if c.check != "" {
			if got := storedKeys(checked(t, set, header)); got != c.check {
				t.Errorf("/check: got %s, want %s, from\n%s", got, c.check, strings.Join(c.files, "\n"))
			}
		}
		if got := storedKeys(sent(t, set, c.key, "abc")); got != c.fromEnvoy {
			t.Errorf("Envoy: got %s, want %s, from\n%s", got, c.fromEnvoy, strings.Join(c.files, "\n"))
		}
	}
}

// sent plans a descriptor from Envoy in the domain d.
func sent(t *testing.T, set *rules.Set, key, value string) []gate.Status {
	t.Helper()
	req := gate.Request{Domain: "d", Descriptors: []gate.Descriptor{{Entries: []rules.Entry{{Key: key, Value: value}}}}}
	statuses, err := gate.Plan(set, gate.Options{}, &req)
	if err != nil {
		t.Fatal(err)
	}
	return statuses
}

func TestRouteOfEnvoyGatewayIsNoCredential(t *testing.T) {
	const route = "httproute/default/auth/rule/0"
	statuses := sent(t, compiled(t, fileOf("d", "key: "+route+", value: "+route)), route, route)
	if got, path := storedKeys(statuses), statuses[0].Rule.Path; got != route || path != "d."+route+"_"+route {
		t.Errorf("got the key %s and the rule %s, want no hash in either", got, path)
	}
}

func TestRuleNamesACredentialByItsValueOrItsHash(t *testing.T) {
	for _, value := range []string{"abc", hashOfABC} {
		set := compiled(t, fileOf("d", "key: u, value: "+value, "key: u, header: X-Auth-Token"))
		statuses := checked(t, set, textproto.MIMEHeader{"X-Auth-Token": {"abc"}})
		if got, path := storedKeys(statuses), statuses[0].Rule.Path; got != "u=#" || strings.Contains(path, "abc") {
			t.Errorf("value: %s: got the key %s and the rule %s, want hashes", value, got, path)
		}
	}
}

func TestPlanIsNeverHashed(t *testing.T) {
	set := compiled(t, `
domain: d
descriptors: [{key: plan, descriptors: [{key: u, metadata: {cellserver: {policy: api, plan_from: plan}}}]}]
check: {descriptors: [{entries: [{key: plan, header: X-Auth-Plan}, {key: u, header: X-Auth-Token}]}]}`)
	call := checked(t, set, textproto.MIMEHeader{"X-Auth-Plan": {"pro"}, "X-Auth-Token": {"abc"}})[0].Call
	if call.ID != hashOfABC || call.Policy.Plan != "pro" {
		t.Errorf("got the caller %s on the plan %s, want the hash on pro", call.ID, call.Policy.Plan)
	}
}

func TestFaultsOfRulesShowNoCredential(t *testing.T) {
	file, err := rules.Parse("rules.yaml", []byte("domain: d\ndescriptors: [{key: token, value: abc}, {key: token, value: abc}]"))
	if err == nil {
		_, err = rules.Compile([]*rules.File{file}, false)
	}
	if err == nil || strings.Contains(err.Error(), "abc") {
		t.Errorf("a repeated descriptor: got %v, want an error without the value", err)
	}
	warnings := compiled(t, fileOf("d", "key: u")+
		"check: {descriptors: [{unless: {headers: {X-Secret: 'abc '}}, entries: [{key: u, from: address}]}]}").Warnings
	if len(warnings) != 1 || strings.Contains(warnings[0], "abc") {
		t.Errorf("a value with a space: got %q, want a warning without the value", warnings)
	}
}
