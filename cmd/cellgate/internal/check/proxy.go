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

// read returns what the proxy says about a request, and reports what the rules need and do not get.
// It reads only the headers that the settings name, since a client can send any other. The check's own
// method, host and peer stand in for those that are missing.
func (h *Handler) read(r *http.Request, needs map[string]bool) rules.HTTPRequest {
	names := &h.Headers
	method, host, uri := r.Header.Get(names.Method), r.Header.Get(names.Host), r.Header.Get(names.URI)
	switch {
	case names.URL != "":
		host, uri = SplitURL(r.Header.Get(names.URL))
	case names.Host == "Host": // which net/http takes out of the header
		host = r.Host
	}
	hops := r.Header[names.Address]
	if names.Address == "Forwarded" {
		hops = caller.ForwardedFor(hops)
	}

	var missing []string
	for _, p := range [...]struct {
		part, header string
		absent       bool
	}{
		{"method", names.Method, method == ""},
		{"host", cmp.Or(names.URL, names.Host), host == ""},
		{"path", cmp.Or(names.URL, names.URI), uri == ""},
		{"address", names.Address, len(hops) == 0},
	} {
		if p.absent && needs[p.part] {
			missing = append(missing, cmp.Or(p.header, "one for the "+p.part))
		}
	}
	if missing != nil {
		h.Gate.Report(metrics.MissingHeader, strings.Join(missing, ", "))
	}

	addresses := caller.Addresses{TrustedProxies: h.TrustedProxies}
	client := addresses.Client(nil, r.RemoteAddr, hops)
	if needs["address"] && len(hops) > 0 {
		h.checkClient(client, addresses, r.RemoteAddr)
	}
	return rules.HTTPRequest{
		Method: cmp.Or(method, r.Method), Host: cmp.Or(host, r.Host), URI: uri,
		Address: client, Header: textproto.MIMEHeader(r.Header),
	}
}

// checkClient reports a client that is probably a proxy, all of whose own clients then count as one. One
// on loopback is, even if it is not trusted: it is mostly a second hop on the proxy's host.
func (h *Handler) checkClient(client netip.Addr, addresses caller.Addresses, remote string) {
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
