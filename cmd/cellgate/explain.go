package main

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"net/textproto"
	"strconv"
	"strings"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/check"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/envoy"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/gate"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/rules"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/service"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/usage"
)

const explainUsage = `Usage: cellgate explain --rules PATH [--store URL | --usage] [--domain NAME] [--key-prefix TEXT]
                        [--merge-domains] REQUEST

Shows the rules, limits and stored keys that a request would meet. With --store, it also shows how
much is used and whether the request would pass; --usage does so for the store that the environment
names. It changes nothing. REQUEST is one of:

  KEY=VALUE[,KEY=VALUE...] ...   descriptors, as Envoy sends them
  --json TEXT                    a body for /json
  --url URL [--method NAME] [--address IP] [--header 'NAME: VALUE']...
                                 an HTTP request, as a proxy tells /check of it

Examples:
  cellgate explain --rules rules.yaml user=ada plan=pro,team=red
  cellgate explain --rules rules.yaml --store redis://127.0.0.1:6379 user=ada
  cellgate explain --rules rules.yaml --url /login --method POST --address 203.0.113.7
`

// explainFlags describe a request.
type explainFlags struct {
	domain, json, url, method string
	address                   netip.Addr
	header                    http.Header
}

func explain(args, environ []string, out io.Writer) error {
	flags, e := newRuleFlags(), explainFlags{header: http.Header{}}
	flags.Func("key-prefix", "", flags.pass("key-prefix"))
	withUsage := flags.Bool("usage", false, "")
	flags.Func("store", "", func(url string) error {
		*withUsage = true
		return flags.pass("store")(url)
	})
	flags.StringVar(&e.domain, "domain", "", "")
	flags.StringVar(&e.json, "json", "", "")
	flags.StringVar(&e.url, "url", "", "")
	flags.StringVar(&e.method, "method", "", "")
	flags.TextVar(&e.address, "address", netip.Addr{}, "")
	flags.Func("header", "", func(line string) error {
		name, value, ok := strings.Cut(line, ":")
		if e.header.Add(strings.TrimSpace(name), strings.TrimSpace(value)); !ok {
			return errors.New("want NAME: VALUE")
		}
		return nil
	})
	descriptors, err := flags.parse(args)
	if err != nil {
		return err
	}
	config, set, err := flags.load(environ)
	if err != nil {
		return err
	}

	var reader *usageReader
	if *withUsage {
		if config.Store.URL == "" {
			return errors.New("--usage needs CELLGATE_STORE or REDIS_URL; or give --store URL")
		}
		store, err := usage.Open(config.Store)
		if err != nil {
			return err
		}
		defer store.Close()
		reader = &usageReader{store, map[string]int64{}}
	}

	var req gate.CheckRequest
	isHTTP := e.url != "" || e.method != "" || e.address.IsValid() || len(e.header) > 0
	switch {
	case isHTTP && e.json == "" && len(descriptors) == 0:
		if req, err = e.httpRequest(set, out); err == nil && len(req.Descriptors) == 0 {
			return nil
		}
	case !isHTTP && e.json != "" && len(descriptors) == 0 && e.domain == "":
		req.Request, err = envoy.ParseJSON([]byte(e.json))
	case !isHTTP && e.json == "" && len(descriptors) > 0:
		req.Request, err = e.request(set, descriptors)
	default:
		err = errors.New("give descriptors, or --json with its own domain, or --url; see cellgate explain --help")
	}
	if err != nil {
		return err
	}
	statuses, err := req.Plan(set, service.Options(config))
	if err != nil {
		return err
	}
	if set.Domain(req.Domain) == nil {
		fmt.Fprintf(out, "There is no domain %s, so the request passes.\n", quoted(req.Domain))
		return nil
	}
	for i := range statuses {
		if err := describe(out, &req.Descriptors[i], &statuses[i], reader); err != nil {
			return err
		}
		if req.Descriptors[i].LacksHeader() {
			fmt.Fprintln(out, "  note   a header is missing, so the request counts by its address")
		} else if i >= len(req.Descriptors)-req.Possible {
			fmt.Fprintln(out, "  note   it applies because an application may read the request in this way")
		}
	}
	if reader != nil {
		conclude(out, statuses, config.Answers.Shadow)
	}
	return nil
}

func (e *explainFlags) request(set *rules.Set, descriptors []string) (gate.Request, error) {
	req := gate.Request{Domain: e.domain}
	if domains := set.Domains(); e.domain == "" && len(domains) > 1 {
		return req, fmt.Errorf("choose a --domain: %s", strings.Join(domains, ", "))
	} else if e.domain == "" {
		req.Domain = domains[0]
	}
	for _, text := range descriptors {
		var d gate.Descriptor
		for entry := range strings.SplitSeq(text, ",") {
			key, value, ok := strings.Cut(entry, "=")
			if !ok {
				return req, fmt.Errorf("%q is not KEY=VALUE; use --json for a value with a comma", entry)
			}
			d.Entries = append(d.Entries, rules.Entry{Key: key, Value: value})
		}
		req.Descriptors = append(req.Descriptors, d)
	}
	return req, nil
}

// httpRequest returns the descriptors for /check. If there are none, it says why on out.
func (e *explainFlags) httpRequest(set *rules.Set, out io.Writer) (gate.CheckRequest, error) {
	domain, err := set.CheckDomain(e.domain)
	if err != nil {
		return gate.CheckRequest{}, err
	}
	withoutQuery, _, _ := strings.Cut(e.url, "?")
	host, uri := check.SplitURL(withoutQuery)
	if e.url != "" && e.url[0] != '/' && host == "" {
		return gate.CheckRequest{}, errors.New("--url must be a path such as /login, or a URL such as https://example.com/login")
	}
	if e.method == "" {
		e.method = http.MethodGet
	}
	forwarded := rules.HTTPRequest{
		Method: e.method, Host: host, URI: uri, Address: e.address.Unmap().WithZone(""), Header: textproto.MIMEHeader(e.header),
	}
	req := check.Request(domain, &forwarded, func() uint64 {
		hits, ok := check.Cost(e.header)
		if !ok {
			fmt.Fprintf(out, "There is no number in %s, so cost: header charges 1.\n", rules.CostHeader)
		}
		return hits
	})
	if domain.Check.Exempts(forwarded.Address) {
		fmt.Fprintln(out, "The address is exempt, so the request passes.")
	} else if len(req.Descriptors) == 0 {
		fmt.Fprintln(out, "No descriptor of the check section applies, so the request passes.")
	}
	return req, nil
}

// describe writes what applies to a descriptor and, unless reader is nil, its usage.
func describe(out io.Writer, d *gate.Descriptor, s *gate.Status, reader *usageReader) error {
	entries := make([]string, len(s.Entries))
	for i, e := range s.Entries {
		entries[i] = quoted(e.Key) + "=" + quoted(e.Value)
	}
	fmt.Fprintln(out, strings.Join(entries, ","))
	line := func(label, text string) { fmt.Fprintf(out, "  %-6s %s\n", label, text) }
	switch {
	case d.Override != nil:
		line("rule", "the descriptor's own limit")
	case s.Rule == nil:
		line("rule", "none, so it passes")
	default:
		line("rule", quoted(s.Rule.Path)+" at "+s.Rule.Position)
	}
	switch {
	case s.Unlimited:
		line("limit", "none: the rule is unlimited")
	case s.Replaced:
		line("limit", "none: another rule of this request replaces it")
	case len(s.Uses) == 0:
	case s.Shadow:
		line("mode", "shadow: it counts, and never refuses")
	case s.Quota:
		line("mode", "quota: it refuses only if all such rules are over")
	}
	for i := range s.Uses {
		u := &s.Uses[i]
		line("limit", quoted(u.Limit.Name)+": "+u.Limit.String())
		line("key", u.Key)
		if reader != nil {
			text, err := reader.limit(u, s.Charge)
			if err != nil {
				return err
			}
			line("usage", text)
		}
	}
	var hits int64
	switch {
	case s.Call != nil:
		hits = s.Call.Hits
		describePolicy(line, s)
		if reader != nil {
			if err := reader.policy(line, s); err != nil {
				return err
			}
		}
	case len(s.Uses) > 0:
		hits = s.Uses[0].Hits
	default:
		return nil
	}
	switch {
	case d.Known == gate.Afterwards:
		line("hits", "the response's cost, charged afterwards")
	case hits != 1 || s.Charge != gate.Take:
		how := map[gate.Charge]string{gate.Debit: ", charged even if they do not fit", gate.Credit: ", given back"}
		line("hits", strconv.FormatInt(hits, 10)+how[s.Charge])
	}
	return nil
}

// quoted returns text as it is if that is plain to see, and in quotes otherwise.
func quoted(text string) string {
	if q := strconv.Quote(text); text == "" || q[1:len(q)-1] != text || strings.ContainsAny(text, " ,") {
		return q
	}
	return text
}
