package rules

import (
	"fmt"
	"net/netip"
	"net/textproto"
	"slices"
	"strings"
	"testing"
)

// httpRequest reads "METHOD host uri", which lines "Name: value" may follow.
func httpRequest(text string) *HTTPRequest {
	lines := strings.Split(text, "\n")
	words := strings.Fields(lines[0])
	req := &HTTPRequest{
		Method: words[0], Host: words[1], URI: words[2], Address: netip.MustParseAddr("64:ff9b::198.51.100.1"),
		Header: textproto.MIMEHeader{},
	}
	for _, line := range lines[1:] {
		name, value, _ := strings.Cut(line, ": ")
		req.Header.Add(name, value)
	}
	return req
}

func gets(uris string) (requests []string) {
	for uri := range strings.FieldsSeq(uris) {
		requests = append(requests, "GET h "+uri)
	}
	return requests
}

func TestConditionsInEachSpelling(t *testing.T) {
	for _, c := range []struct {
		condition       string
		counted, passes []string
	}{
		{"when: {path: /login}", gets(`/login /LOGIN /login/ //login /%6Cogin /a/../login /a/%2e%2E/login /a%2Fb/../login
			/login;a=1 /login;a/b /;a/login /a/..;/login /login%3Ba /login#a /login?/a /a\..\login /a%5C..%5Clogin http://h/login
			//a@b/login# /\b/login`),
			gets("/ /logins /login/a /a/login /a?/login http://h?/login /%256Cogin")},
		{"when: {path: /api/*}", gets(`/api/a /api /API/a /api/a%2F..%2F..%2Fb /api/../b /api\a#`), gets("/apis /a/api/b")},
		{"when: {path: /a/*/edit}", gets("/a/#/edit /a/1/edit/"), gets("/a/1")},
		{"when: {path: /a/b}", gets("/a//../b /a;x/b;y"), gets("/b")},
		{"when: {path: /Login/}", gets("/Login/ /login"), nil},
		{"when: {path: [/my%20files/*, /café, /a%2Ab]}", gets("/my%20files/a /caf%C3%A9 /CAF%c3%89 /a*b"), gets("/axb")},
		{"when: {path: /Login, exact: true}", gets("/Login /%4Cogin //Login"), gets("/login /Login/ /Login;a")},
		{"unless: {path: /health}", gets("/HEALTH /health/ /health;a /%68ealth //health /a/..%2Fhealth /health#a"), gets("/health /health?a")},
		{"unless: {path: [/static/*, '*.js']}", gets(`/static/../a /a/../static/b http://h//static/a http://h#/static/a /static/..;/a /static/..\a /a;.js /a#.js`),
			gets("/static/ /static/A%2Fb;c /a.js")},
		{"unless: {path: [/my%20files/*, /café, /docs/]}", nil, gets("/my%20files/a /caf%C3%A9 /docs/")},
		{"when: {method: GET}", []string{"HEAD h /", "get h /"}, []string{"POST h /"}},
		{"when: {method: GET, exact: true}", []string{"GET h /"}, []string{"HEAD h /"}},
		{"when: {method: 'put, POST'}", []string{"PUT h /", "POST h /"}, []string{"GET h /"}},
		{"unless: {method: [GET, options]}", []string{"HEAD h /", "options h /"}, []string{"GET h /", "OPTIONS h /"}},
		{"unless: {method: HEAD, exact: true}", []string{"GET h /"}, []string{"HEAD h /"}},
		{"when: {host: 'A.test., [::1]'}", []string{"GET a.test /", "GET A.TEST.:1:2 /", "GET [::1]:80 /", "GET ::1 /", "GET b.test http://u@a.test/"}, []string{"GET b.test /"}},
		{"unless: {host: a.test}", []string{"GET A.test /", "GET a.test. /", "GET a.test,b /"}, []string{"GET a.test:8443 /"}},
		{"when: {headers: {authorization: Bearer t}}", []string{"GET h /\nAuthorization: bearer  t"}, []string{"GET h /"}},
		{"when: {headers: {a: b}}", []string{"GET h /\nA: B", "GET h /\nA: c\nA: b"}, []string{"GET h /\nA: c"}},
		{"unless: {headers: {a: b}}", []string{"GET h /", "GET h /\nA: B", "GET h /\nA: b\nA: c"}, []string{"GET h /\nA: b"}},
		{"when: {address: 198.51.100.0/24}", gets("/"), nil},
		{"when: {address: '64:ff9b::/96'}", gets("/"), nil},
	} {
		set := compile(t, "domain: d\ndescriptors: [{key: k, rate_limit: {unit: day, requests_per_unit: 1}}]\n"+
			"check: {descriptors: [{"+c.condition+", entries: [{key: k, value: v}]}]}")
		if len(set.Warnings) > 0 {
			t.Errorf("%s: %q", c.condition, set.Warnings)
		}
		for i, text := range append(c.counted, c.passes...) {
			certain, possible := set.Domain("d").Descriptors(httpRequest(text))
			if counted := len(certain)+len(possible) == 1; counted != (i < len(c.counted)) {
				t.Errorf("%s, %q: counted is %v", c.condition, text, counted)
			}
		}
	}
}

func entriesOfAll(descriptors []Descriptor) (all [][]Entry) {
	for _, d := range descriptors {
		all = append(all, d.Entries)
	}
	return all
}

func TestFaultyCosts(t *testing.T) {
	for _, cost := range []string{"-1", "1.5", "X-Cost", "{header: X-Cost}", "[1]", `""`} {
		_, err := tryCompile("domain: d\ncheck: {descriptors: [{entries: [{key: k, value: v}], cost: " + cost + "}]}")
		if err == nil || !strings.Contains(err.Error(), "a.yaml:2: cost must be a whole number from 0, header or response") {
			t.Errorf("cost: %s: got %v", cost, err)
		}
	}
}

func TestValuesInEachSpelling(t *testing.T) {
	for _, c := range []struct {
		values, entry string            // of the rules, "" being the key alone; where the entry's value is from
		want          map[string]string // by request: the certain values, "|", and the possible ones
	}{
		{"''", "from: path", map[string]string{
			"GET h /login": "/login |", "GET h /": "/ |", "GET h /./%6Cogin": "/login |", "GET h /a%40b": "/a@b |",
			"GET h /Login/": "/Login/ | /login", "GET h /login;a": "/login;a | /login",
		}},
		{"''", "from: path, exact: true", map[string]string{"GET h /Login/": "/Login/ |", "GET h //a;b": "/a;b |"}},
		{"/Users/*/Edit, /Login, /my%20files/*", "from: path", map[string]string{
			"GET h /Login": "/Login |", "GET h /login/": "| /login/ /Login",
			"GET h /Users/ada/Edit": "/Users/ada/Edit |", "GET h /Users/Ada/Edit": "/Users/Ada/Edit | /Users/ada/Edit",
			"GET h /users/ADA/edit/": "| /users/ADA/edit/ /Users/ada/Edit",
			"GET h /my%20files/a":    "| /my files/a /my%20files/a",
		}},
		{"/login, /api/*, /*", "from: path", map[string]string{
			"GET h /login": "/login |", "GET h /api/": "/api/ |", "GET h /login/": "| /login/ /login",
			"GET h /api/..%2Flogin": "| /login /api/../login",
		}},
		{"/static/*, ''", "from: path", map[string]string{
			"GET h /static/a": "/static/a |", "GET h /STATIC/../static/a": "| /static/a /STATIC/../static/a",
		}},
		{"''", "from: method", map[string]string{"GET h /": "GET |", "post h /": "POST |", "HEAD h /": "HEAD | GET"}},
		{"post", "from: method", map[string]string{"POST h /": "| POST post"}},
		{"''", "from: host", map[string]string{"GET A.test.:81 /": "a.test |", "GET [::1]:81 /": "::1 |"}},
		{"'*.Shop.test'", "from: host", map[string]string{"GET a.shop.test /": "| a.shop.test a.Shop.test"}},
		{"''", "header: authorization, default: none", map[string]string{
			"GET h /": "none |", "GET h /\nAuthorization: Bearer T": "Bearer T |",
			"GET h /\nAuthorization: bearer  T": "bearer  T | Bearer T",
		}},
		{"'token t', ''", "header: authorization", map[string]string{"GET h /\nAuthorization: token t": "token t |"}},
		{"''", "header: authorization", map[string]string{"GET h /": "| 198.51.100.1"}},
		{"''", "from: address, ipv4_bits: 24", map[string]string{"GET h /": "198.51.100.0/24 |"}},
	} {
		text := "domain: d\ncheck: {descriptors: [{entries: [{key: k, " + c.entry + "}]}]}\ndescriptors:"
		for value := range strings.SplitSeq(c.values, ", ") {
			text += "\n  - {key: k, value: " + value + ", rate_limit: {unit: day, requests_per_unit: 1}}"
		}
		domain := compile(t, text).Domain("d")
		for request, want := range c.want {
			certain, possible := domain.Descriptors(httpRequest(request))
			var got []string
			for _, entries := range slices.Concat(entriesOfAll(certain), [][]Entry{{{Value: "|"}}}, entriesOfAll(possible)) {
				got = append(got, entries[0].Value)
			}
			if strings.Join(got, " ") != want {
				t.Errorf("%s, %q: got %q, want %s", c.values, request, got, want)
			}
		}
	}
}

func TestSpellingsChargeACounterOnce(t *testing.T) {
	domain := compile(t, `
domain: d
descriptors:
  - {key: read, rate_limit: {unit: day, requests_per_unit: 1}}
  - key: method
    descriptors:
      - {key: path, value: /a/*, share_threshold: true, rate_limit: {unit: day, requests_per_unit: 1}}
check:
  descriptors:
    - {when: {method: GET}, entries: [{key: read, value: v}]}
    - {when: {method: HEAD}, entries: [{key: read, value: v}]}
    - entries: [{key: method, from: method}, {key: path, from: path}]
`).Domain("d")
	const want = "[[{method HEAD} {path /a/B/}]] [[{read v}] [{method GET} {path /a/b}]]"
	certain, possible := domain.Descriptors(httpRequest("HEAD h /a/B/"))
	if got := fmt.Sprint(entriesOfAll(certain), entriesOfAll(possible)); got != want {
		t.Errorf("got %s", got)
	}
}

func TestConditionsShareTheReadings(t *testing.T) {
	allocations := func(conditions int) float64 {
		domain := compile(t, "domain: d\ncheck:\n  descriptors:"+
			strings.Repeat("\n    - {when: {path: /a}, entries: [{key: k, value: v}]}", conditions)).Domain("d")
		req := httpRequest(`GET h /B%2F..;\c#`)
		return testing.AllocsPerRun(10, func() { domain.Descriptors(req) })
	}
	if one, many := allocations(1), allocations(100); many > one {
		t.Errorf("%v allocations for one condition, and %v for many", one, many)
	}
}

func TestValueOfAPath(t *testing.T) {
	for uri, want := range map[string]string{
		"": "/", "/": "/", "*": "/*", "//a//b/": "/a/b/", "/../a/./b#c": "/a/b", "/a%2Fb%3F?c": "/a/b?",
		"/%6Cogin/%zz%4": "/login/%zz%4", "/a/%2e%2e/b": "/b", "http://example.com/a?b": "/a", "/go/http://x": "/go/http:/x",
	} {
		if got := readPath(uri, false).decoded[0]; got != want {
			t.Errorf("%q: got %q, want %q", uri, got, want)
		}
	}
}

func TestConditionsThatCannotWorkAreReported(t *testing.T) {
	const noRule = "no rule matches these entries"
	for _, c := range [][4]string{ // a condition, the source of the entry, the value of the rule, the warning
		{"when: {host: 'shop.example:8443'}", "", "", "leave out the port"},
		{"unless: {host: '[::1]:8443'}", "", "", "leave out the port"},
		{"when: {host: 'https://shop.example'}", "", "", "write only the name"},
		{"when: {host: bücher.example}", "", "", "write only the name"},
		{"when: {host: .shop.example}", "", "", "write only the name"},
		{"when: {method: GET/POST}", "", "", "can never match"},
		{"unless: {method: HEAD}", "", "", "never holds for HEAD without GET"},
		{"when: {path: '/search?q=*'}", "", "", "does not see the query"},
		{"when: {path: '/users/:id'}", "", "", "has no parameters"},
		{"when: {path: '/users/{id}'}", "", "", "has no parameters"},
		{"when: {path: '/a, /b'}", "", "", "is one path"},
		{"unless: {path: /a//b}", "", "", "never holds"},
		{"when: {headers: {a: ''}}", "", "", "it is empty"},
		{"when: {headers: {content-length: '*'}}", "", "", "proxies do not pass this header"},
		{"", "from: address, exact: true", "", "exact has no effect"},
		{"", "from: address", "10.0.0.0/8", noRule},
		{"", "from: path", "login", noRule},
		{"", "from: host", "shop.example:8443", noRule},
		{"", "header: a, hash: true", "secret", ""},
		{"", "from: path, hash: true", "ungWv48Bz-pBQUDeXa4iI7AD", ""},
		{"", "from: address, ipv4_bits: 8", "10.0.0.0/8", ""},
		{"", "from: address", "unknown", ""},
		{"", "header: a, hash: true, default: none", "none", ""},
	} {
		if c[1] == "" {
			c[0], c[1] = c[0]+", ", "value: v"
		}
		got := compile(t, checked("{"+c[0]+"entries: [{key: k, "+c[1]+"}]}")+
			"descriptors: [{key: k, value: '"+c[2]+"', rate_limit: {unit: day, requests_per_unit: 1}}]").Warnings
		if len(got) != min(len(c[3]), 1) || len(got) == 1 && !(strings.HasPrefix(got[0], "a.yaml:4: ") && strings.Contains(got[0], c[3])) {
			t.Errorf("%q: got %q", c, got)
		}
	}
}

// Whatever the request, a path's value meets a rule if a condition with the rule's pattern holds.
func FuzzValuesMeetTheRulesOfConditions(f *testing.F) {
	for _, uri := range []string{"/A/b/C/", "/a/%2F..;/c#", `/a\İ\c`, "/a//../x/c", "/\xff/../a/x/c"} {
		f.Add(uri)
	}
	domain := compile(f, `
domain: d
descriptors:
  - {key: path, value: /A/*/c*, rate_limit: {unit: day, requests_per_unit: 1}}
  - {key: when, rate_limit: {unit: day, requests_per_unit: 1}}
check:
  descriptors:
    - {when: {path: /A/*/c*}, entries: [{key: when, value: v}]}
    - entries: [{key: path, from: path}]
`).Domain("d")
	f.Fuzz(func(t *testing.T, uri string) {
		met := map[string]bool{}
		certain, possible := domain.Descriptors(&HTTPRequest{URI: uri})
		for _, entries := range entriesOfAll(append(certain, possible...)) {
			met[entries[0].Key] = met[entries[0].Key] || domain.Match(entries) != nil
		}
		if met["when"] && !met["path"] {
			t.Errorf("%q gave %v and %v", uri, certain, possible)
		}
	})
}
