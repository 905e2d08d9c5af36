package check

import (
	"cmp"
	"net/http"
	"net/netip"
	"net/textproto"
	"strings"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/metrics"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/rules"
	"github.com/cellserver/cellserver/internal/rule/caller"
)

// A description is what the proxy has said about a request. A part that it has not sent is empty.
type description struct {
	method, host, uri string
	hops              []string
}

// describe reads only the headers that the settings name, since a client can send any other.
func (h *Handler) describe(r *http.Request) description {
	names := &h.Headers
	d := description{r.Header.Get(names.Method), r.Header.Get(names.Host), r.Header.Get(names.URI), r.Header[names.Address]}
	switch {
	case names.URL != "":
		d.host, d.uri = SplitURL(r.Header.Get(names.URL))
	case names.Host == "Host": // which net/http takes out of the header
		d.host = r.Host
	}
	if names.Address == "Forwarded" {
		d.hops = caller.ForwardedFor(d.hops)
	}
	return d
}

// forwarded returns the request that is described. The check's own method, host and peer stand in for
// those that are missing.
func (h *Handler) forwarded(r *http.Request, d *description) rules.HTTPRequest {
	addresses := caller.Addresses{TrustedProxies: h.TrustedProxies}
	return rules.HTTPRequest{
		Method: cmp.Or(d.method, r.Method), Host: cmp.Or(d.host, r.Host), URI: d.uri,
		Address: addresses.Client(nil, r.RemoteAddr, d.hops), Header: textproto.MIMEHeader(r.Header),
	}
}

// isUnlistedProxy reports whether a peer names clients although nobody has said which proxies there are.
func (h *Handler) isUnlistedProxy(remote string, hops []string) bool {
	if h.ProxiesListed {
		return false
	}
	defaults := caller.Addresses{TrustedProxies: h.TrustedProxies}
	return !defaults.Trusts(defaults.Client(nil, remote, nil)) && caller.Addresses{}.IsUnlistedProxy(nil, remote, hops)
}

// reportMissing reports the parts that the rules need, and that the proxy has not sent.
func (h *Handler) reportMissing(d *description, needs map[string]bool, needsAddress bool) {
	names := &h.Headers
	var missing []string
	for _, p := range [...]struct {
		part, header string
		isMissing    bool
	}{
		{"method", names.Method, d.method == "" && needs["method"]},
		{"host", cmp.Or(names.URL, names.Host), d.host == "" && needs["host"]},
		{"path", cmp.Or(names.URL, names.URI), d.uri == "" && needs["path"]},
		{"address", names.Address, len(d.hops) == 0 && needsAddress},
	} {
		if p.isMissing {
			missing = append(missing, cmp.Or(p.header, "one for the "+p.part))
		}
	}
	if missing != nil {
		h.Gate.Report(metrics.MissingHeader, strings.Join(missing, ", "))
	}
}

// checkClient reports a client that is probably a proxy, all of whose own clients then count as one. One
// on loopback is, even if it is not trusted: it is mostly a second hop on the proxy's host.
func (h *Handler) checkClient(client netip.Addr, remote string) {
	addresses := caller.Addresses{TrustedProxies: h.TrustedProxies}
	switch peer := addresses.Client(nil, remote, nil); {
	case !addresses.Trusts(peer):
		h.Gate.Report(metrics.UntrustedProxy, peer.String())
	case addresses.Trusts(client) || client.IsLoopback():
		h.Gate.Report(metrics.ClientIsProxy, client.String())
	}
}

// SplitURL returns the host of a URL and what follows it, or no host for a text that is only a path.
//
// Only a slash ends the host. A proxy makes the URL from the client's Host header, in which a "?" or "#"
// would otherwise hide the path.
func SplitURL(url string) (host, uri string) {
	_, rest, absolute := strings.Cut(url, "://")
	if !absolute || url[0] == '/' {
		return "", url
	}
	host, uri, _ = strings.Cut(rest, "/")
	return host, "/" + uri
}
