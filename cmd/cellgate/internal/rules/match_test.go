package rules

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"net/textproto"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// entriesOf reads "a=1,b=2".
func entriesOf(text string) (entries []Entry) {
	for entry := range strings.SplitSeq(text, ",") {
		key, value, _ := strings.Cut(entry, "=")
		entries = append(entries, Entry{key, value})
	}
	return entries
}

const tree = `
domain: d
metadata: {limit: &l {unit: hour, requests_per_unit: 5}}
descriptors:
  - {key: user, rate_limit: *l}
  - {key: user, value: ada, rate_limit: *l}
  - {key: user, value: robot}
  - {key: user_id, rate_limit: *l, detailed_metric: true}
  - {key: "x-*", rate_limit: *l}
  - {key: file, value: "img/*", share_threshold: true, detailed_metric: true, rate_limit: *l}
  - key: plan
    value_to_metric: true
    descriptors:
      - {key: user, rate_limit: *l, metadata: {cellserver: {burst: 2, period: 15m}}}
      - {key: priority, rate_limit: *l, metadata: {cellserver: {count_by: plan}}}
  - key: plan
    value: pro
    descriptors: [{key: team, rate_limit: *l}]
`

func TestMatch(t *testing.T) {
	domain := compile(t, tree).Domain("d")
	for descriptor, want := range map[string]string{ // the rule's path, its metric, the key
		"user=bob":                         "d.user d.user {d:user=bob}:w/1h",
		"user=ada":                         "d.user_ada d.user_ada {d:user=ada}:w/1h",
		"user=":                            "d.user d.user {d:user=}:w/1h",
		"user=user":                        "d.user d.user {d:user}:w/1h",
		"user=id":                          "d.user d.user {d:user=id}:w/1h",
		"user=é {x}%\n":                    "d.user d.user {d:user=%C3%A9%20%7Bx%7D%25%0A}:w/1h",
		"user_id=7":                        "d.user_id d.user_id_7 {d:user_id=7}:w/1h",
		"user_id=":                         "d.user_id d.user_id_ {d:user_id=}:w/1h",
		"x-tenant=a":                       "d.x-* d.x-* {d:x-tenant=a}:w/1h",
		"file=img/a":                       "d.file_img/* d.file_img/* {d:file=img/*}:w/1h",
		"plan=free,user=a":                 "d.plan.user d.plan_free.user {d:plan=free,user=a}:5/15m",
		"plan=free,priority=low":           "d.plan.priority d.plan_free.priority {d:plan=free}:w/1h",
		"plan=pro,team=2001:db8:":          "d.plan_pro.team d.plan_pro.team {d:plan=pro,team=2001:db8:}:w/1h",
		"user=robot":                       "",
		"plan=free":                        "",
		"plan=pro,user=a":                  "",
		"user=a,plan=free":                 "",
		"plan=free,user=a,x=1":             "",
		"user=" + strings.Repeat("x", 129): "d.user d.user {d:user=" + strings.Repeat("x", 40) + "%hDsnrM-dFELzdHy6lUgboLyFk}:w/1h",
	} {
		entries, got := entriesOf(descriptor), ""
		if rule := domain.Match(entries); rule != nil {
			got = fmt.Sprintf("%s %s %s", rule.Path, rule.MetricName("d", entries), AppendKey(nil, "d", entries, rule, &rule.Limits[0]))
		}
		if got != want {
			t.Errorf("%q: got %q, want %q", descriptor, got, want)
		}
	}
}

func randomText(random *rand.Rand, alphabet string, longest int) string {
	text := make([]byte, random.IntN(longest+1))
	for i := range text {
		text[i] = alphabet[random.IntN(len(alphabet))]
	}
	return string(text)
}

func TestFirstPatternAgreesWithRegexp(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 300 {
		var index patterns
		var nodes []*node
		var twins []*regexp.Regexp
		for range 8 {
			n := &node{value: randomText(random, "ab", 3) + "*" + randomText(random, "aab*", 4)}
			index.add(n.value, n)
			nodes, twins = append(nodes, n), append(twins, regexp.MustCompile("^"+strings.ReplaceAll(n.value, "*", ".*")+"$"))
		}
		for range 30 {
			text := randomText(random, "ab", 7)
			want := slices.IndexFunc(twins, func(twin *regexp.Regexp) bool { return twin.MatchString(text) })
			if got := slices.Index(nodes, index.first(text)); got != want {
				t.Fatalf("%q in %v: got %d, want %d", text, twins, got, want)
			}
		}
	}
}

func TestDescriptorsNeverShareAKey(t *testing.T) {
	random, lim := rand.New(rand.NewPCG(3, 4)), window("n", 1, day)
	owners := map[string]string{}
	for range 50_000 {
		text := func() string { return randomText(random, "a:=,}%", 2) }
		domain, entries := text(), make([]Entry, random.IntN(3))
		for i := range entries {
			entries[i] = Entry{text(), text()}
		}
		key, owner := string(AppendKey(nil, domain, entries, nil, &lim)), fmt.Sprintf("%q %q", domain, entries)
		if earlier, taken := owners[key]; taken && earlier != owner || strings.Count(key, "}") != 1 {
			t.Fatalf("%s has the key %s of %s", owner, key, earlier)
		}
		owners[key] = owner
	}
}

func TestCheckSection(t *testing.T) {
	domain := compile(t, `
domain: d
check:
  exempt: [10.0.0.0/8, "::ffff:192.0.2.1"]
  descriptors:
    - entries: [{key: ip, from: address}]
    - when: {method: [post, PUT], path: /login}
      unless: {address: 198.51.100.0/24}
      entries: [{key: action, value: login}, {key: net, from: address, ipv4_bits: 24, ipv6_bits: 48}]
    - when: {host: "*.Example.com", headers: {x-plan: [free, "trial*"]}}
      entries: [{key: path, from: path}, {key: token, header: authorization, hash: true, default: none}]
    - entries: [{key: tenant, header: x-tenant}, {key: verb, from: method}, {key: site, from: host}]
`).Domain("d")
	for _, c := range []struct {
		request string // method, host, path, address
		header  textproto.MIMEHeader
		want    string
	}{
		{"GET h / 203.0.113.7", nil, "[[{ip 203.0.113.7}]]"},
		{"GET h / none", nil, "[[{ip unknown}]]"},
		{"POST h /login 10.1.2.3", nil, "[]"},
		{"POST h /login 192.0.2.1", nil, "[]"},
		{"GET h /login 203.0.113.7", nil, "[[{ip 203.0.113.7}]]"},
		{"POST h /login/ 203.0.113.7", nil, "[[{ip 203.0.113.7}] [{action login} {net 203.0.113.0/24}]]"},
		{"PUT h /login 2001:db8:1:2::9", nil, "[[{ip 2001:db8:1:2::/64}] [{action login} {net 2001:db8:1::/48}]]"},
		{"POST h /login 198.51.100.9", nil, "[[{ip 198.51.100.9}]]"},
		{"GET a.example.com /p none", nil, "[[{ip unknown}]]"},
		{"GET a.example.com /p none", textproto.MIMEHeader{"X-Plan": {"trial2"}}, "[[{ip unknown}] [{path /p} {token none}]]"},
		{"GET a.example.com /p none", textproto.MIMEHeader{"X-Plan": {"free"}, "Authorization": {"abc"}},
			"[[{ip unknown}] [{path /p} {token abc}]]"},
		{"GET h / none", textproto.MIMEHeader{"X-Tenant": {"t", "u"}}, "[[{ip unknown}] [{tenant t} {verb GET} {site h}]]"},
	} {
		parts := strings.Fields(c.request)
		addr, _ := netip.ParseAddr(parts[3])
		certain, possible := domain.Descriptors(&HTTPRequest{Method: parts[0], Host: parts[1], URI: parts[2], Address: addr, Header: c.header})
		if got := entriesOfAll(append(certain, possible...)); fmt.Sprint(got) != c.want {
			t.Errorf("%s %v: got %v", c.request, c.header, got)
		}
	}
}

func BenchmarkMatch(b *testing.B) {
	for _, count := range []int{10, 10_000} {
		text := []string{"domain: d\ndescriptors:"}
		for i := range count {
			text = append(text, fmt.Sprintf("  - {key: path, value: /api/%d/*, rate_limit: {unit: day}}", i))
		}
		domain, entries := compile(b, strings.Join(text, "\n")).Domain("d"), entriesOf(fmt.Sprintf("path=/api/%d/x", count-1))
		b.Run(fmt.Sprint("patterns=", count), func(b *testing.B) {
			for b.Loop() {
				if domain.Match(entries) == nil {
					b.Fatal("no match")
				}
			}
		})
	}
}
