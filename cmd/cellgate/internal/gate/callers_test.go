package gate_test

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/gate"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/gatetest"
)

// The hashes of "abc" and "def". Stored keys have them, so they must not change.
const hashOfABC, hashOfDEF = "ungWv48Bz-pBQUDeXa4iI7AD", "y4N5rCCYqhZQKeOTilHaC87P"

const callers = `
domain: shop
descriptors:
  - {key: remote_address, rate_limit: &one {rule: 1/1h window}}
  - {key: remote_address, value: "2001:db8::1", rate_limit: *one}
  - {key: remote_address, value: "2001:db8:1::/64", rate_limit: *one}
  - {key: remote_address, value: "2001:db8:1:*", rate_limit: *one}
  - {key: remote_address, value: 192.0.2.1, rate_limit: *one}
  - {key: client, rate_limit: *one}
  - {key: key, hash: true, detailed_metric: true, rate_limit: *one}
  - {key: key, value: abc, rate_limit: *one}
  - {key: key, value: "d*", rate_limit: *one}
  - {key: key, value: "trial*", share_threshold: true, rate_limit: *one}
  - {key: path, descriptors: [{key: key, rate_limit: *one}]}
  - key: xds
    metadata: {cellserver: {hash: true}}
    descriptors: [{key: client, rate_limit: *one}]
  - {key: named, rate_limit: *one, metadata: {cellserver: {hash: true, on_failure: open}}}
  - {key: named, value: ` + hashOfDEF + `, rate_limit: {unlimited: true}}
  - {key: authorization, rate_limit: *one}
  - {key: session, value: abc, descriptors: [{key: client, value_to_metric: true, rate_limit: *one}]}
  - {key: session, metadata: {cellserver: {policy: api}}}
  - {key: trial, shadow_mode: true, rate_limit: *one}
check:
  descriptors: [{entries: [{key: session, header: cookie}]}]
`

// planned returns the path of the rule that a descriptor meets, and its key or identity.
func planned(t *testing.T, g gatetest.Gate, options gate.Options, descriptor string) string {
	t.Helper()
	statuses, err := gate.Plan(g.Rules(), options, request(descriptor))
	if err != nil {
		t.Fatal(err)
	}
	switch s := statuses[0]; {
	case s.Call != nil:
		return s.Rule.Path + " " + s.Call.ID
	case s.Unlimited:
		return "unlimited"
	case s.Rule == nil:
		return s.Uses[0].Key
	default:
		return s.Rule.Path + " " + s.Uses[0].Key
	}
}

func TestWhatIsStoredOfACaller(t *testing.T) {
	g := gatetest.New(t, gate.Config{}, callers)
	hashes := strings.NewReplacer("#abc", hashOfABC, "#def", hashOfDEF)
	for descriptor, want := range map[string]string{
		"remote_address=192.0.2.9":          "shop.remote_address {shop:remote_address=192.0.2.9}:w/1h",
		"remote_address=2001:DB8:0::2%eth0": "shop.remote_address {shop:remote_address=2001:db8::/64}:w/1h",
		"remote_address=2001:db8::1":        "shop.remote_address_2001:db8::1 {shop:remote_address=2001:db8::1}:w/1h",
		"remote_address=2001:db8:1::5":      "shop.remote_address_2001:db8:1::/64 {shop:remote_address=2001:db8:1::/64}:w/1h",
		"remote_address=2001:db8:1:2::5":    "shop.remote_address_2001:db8:1:* {shop:remote_address=2001:db8:1:2::/64}:w/1h",
		"remote_address=::ffff:192.0.2.1":   "shop.remote_address_192.0.2.1 {shop:remote_address=192.0.2.1}:w/1h",
		"remote_address=64:ff9b::192.0.2.9": "shop.remote_address {shop:remote_address=192.0.2.9}:w/1h",
		"remote_address=::1":                "shop.remote_address {shop:remote_address=::/64}:w/1h",
		"client=fd00::1":                    "shop.client {shop:client=fd00::/64}:w/1h",
		"client=fe80::1":                    "shop.client {shop:client=fe80::/64}:w/1h",
		"client=12::34":                     "shop.client {shop:client=12::34}:w/1h",
		"client=abc":                        "shop.client {shop:client=abc}:w/1h",

		"key=":              "shop.key {shop:key=}:w/1h",
		"key=abc":           "shop.key_#abc {shop:key=#abc}:w/1h",
		"key=def":           "shop.key_d* {shop:key=#def}:w/1h",
		"key=trial7":        "shop.key_trial* {shop:key=trial*}:w/1h",
		"path=a,key=def":    "shop.path.key {shop:path=a,key=#def}:w/1h",
		"key=abc,other=a/5": "{shop:key=#abc,other=a}:w/1h",
		"xds=abc,client=a":  "shop.xds.client {shop:xds=#abc,client=a}:w/1h",
		"named=abc":         "shop.named {shop:named=#abc}:w/1h",
		"named=def":         "unlimited",
		"authorization=abc": "shop.authorization {shop:authorization=#abc}:w/1h",
		"session=def":       "shop.session #def",

		"trial=a": "shop.trial shadow:{shop:trial=a}:w/1h",
	} {
		if got, want := planned(t, g, gate.Options{}, descriptor), hashes.Replace(want); got != want {
			t.Errorf("%s: got %s, want %s", descriptor, got, want)
		}
	}
	for descriptor, want := range map[string]string{
		"client=a":    "shop.client gate:shadow:{shop:client=a}:w/1h",
		"client=a/5":  "shop.client gate:shadow:{shop:client=a}:w/1h",
		"trial=a+5":   "shop.trial gate:shadow:{shop:trial=a}:w/1h",
		"session=def": "shop.session shadow:" + hashOfDEF,
	} {
		if got := planned(t, g, gate.Options{KeyPrefix: "gate:", Shadow: true}, descriptor); got != want {
			t.Errorf("%s with --shadow: got %s, want %s", descriptor, got, want)
		}
	}
}

func TestNothingShowsACredential(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var shown strings.Builder
		refusals := &gate.RefusalLog{Handler: slog.NewTextHandler(&shown, nil), Values: true}
		g := gatetest.New(t, gate.Config{Refusals: refusals}, callers)
		play(t, g, `
			key=abc -> ok: 0
			key=abc -> refused: over
			key=xabc -> ok: 0
			key=abc,other=a/0 -> refused: over
			session=abc,client=a -> ok: 0`)
		g.Rules().Dump(&shown)
		fmt.Fprintln(&shown, g.Scrape(""))
		if text := shown.String(); strings.Contains(text, "abc") || !strings.Contains(text, `descriptor="key=`+hashOfABC) {
			t.Errorf("want only hashes in the log, the rules and the metrics, got\n%s", text)
		}
	})
}

func TestShadowRuleSharesNoCounter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		play(t, gatetest.New(t, gate.Config{}, `
domain: shop
descriptors:
  - key: tenant
    descriptors:
      - {key: real, rate_limit: {rule: 2/1h window}, metadata: {cellserver: {count_by: tenant}}}
      - {key: trial, shadow_mode: true, rate_limit: {rule: 5/1h window}, metadata: {cellserver: {count_by: tenant}}}
`), `
			tenant=a,trial=x *3 -> ok: 2
			tenant=a,trial=x+9 -> ok: over
			tenant=a,real=x -> ok: 1
			tenant=a,trial=x-9 -> ok: 2
			tenant=a,real=x -> ok: 0`)
	})
}
