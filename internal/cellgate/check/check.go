package check

import (
	"cmp"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"net/textproto"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/cellserver/cellserver/internal/cellgate/gate"
	"github.com/cellserver/cellserver/internal/cellgate/rules"
	"github.com/cellserver/cellserver/limiter/httplimit"
)

// statusField has the status of a refusal as it is without the parameter deny.
const statusField = "X-Cellgate-Status"

// A Handler serves /check and /check/{domain}.
type Handler struct {
	Gate           *gate.Gate
	TrustedProxies []netip.Prefix
	Log            *slog.Logger

	warnOnce sync.Once
}

// ServeHTTP answers one check. The parameter deny replaces 429, for a proxy that cannot pass it on.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var responder httplimit.Responder
	if deny := r.URL.Query().Get("deny"); deny != "" {
		status, err := strconv.Atoi(deny)
		if responder.OverLimitStatus = status; err != nil || status < 400 || status > 599 {
			http.Error(w, "deny must be a status from 400 to 599", http.StatusBadRequest)
			return
		}
	}
	set := h.Gate.Rules()
	if set == nil {
		http.Error(w, gate.ErrNoRules.Error(), http.StatusServiceUnavailable)
		return
	}
	domain, err := set.CheckDomain(r.PathValue("domain"))
	if err != nil {
		http.Error(w, err.Error(), http.StatusNotFound)
		return
	}
	uri, method := r.Header.Get("X-Forwarded-Uri"), cmp.Or(r.Header.Get("X-Forwarded-Method"), r.Method)
	forwarded := NewHTTPRequest(method, cmp.Or(r.Header.Get("X-Forwarded-Host"), r.Host), uri, h.client(r), r.Header)
	req := Request(domain, &forwarded)
	if len(req.Descriptors) == 0 {
		return
	}
	result, err := h.Gate.Decide(&req)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	decision := result.Decision()
	responder.SetHeaders(w.Header(), decision)
	if !decision.Allowed {
		w.Header().Set(statusField, strconv.Itoa(httplimit.Responder{}.StatusCode(decision)))
		responder.WriteRefusal(w, r, decision)
	}
}

// client returns the client's address. A proxy that is not trusted would silently make all its
// clients one, so that is logged.
func (h *Handler) client(r *http.Request) netip.Addr {
	addr := httplimit.ClientAddress{TrustedProxies: h.TrustedProxies}.Addr(r)
	trusted := slices.ContainsFunc(h.TrustedProxies, func(p netip.Prefix) bool { return p.Contains(addr) })
	if !trusted && len(r.Header["X-Forwarded-For"]) > 0 && addr == (httplimit.ClientAddress{}).Addr(r) {
		h.warnOnce.Do(func() {
			h.Log.Warn("ignoring X-Forwarded-For from a peer outside --trusted-proxies: its clients count as one", "peer", addr)
		})
	}
	return addr
}

// Request returns the descriptors that a domain's check section makes of an HTTP request.
func Request(domain *rules.Domain, forwarded *rules.HTTPRequest) gate.Request {
	req := gate.Request{Domain: domain.Name}
	for _, entries := range domain.Check.Descriptors(forwarded) {
		req.Descriptors = append(req.Descriptors, gate.Descriptor{Entries: entries})
	}
	return req
}

// NewHTTPRequest normalizes what a proxy says, so that a client cannot avoid a rule by writing the
// same host or path in another way.
func NewHTTPRequest(method, host, uri string, client netip.Addr, header http.Header) rules.HTTPRequest {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	return rules.HTTPRequest{
		Method:  strings.ToUpper(method),
		Host:    strings.ToLower(strings.Trim(host, "[].")),
		Path:    cleanPath(uri),
		Address: client,
		Header:  textproto.MIMEHeader(header),
	}
}

var escape = regexp.MustCompile(`%[[:xdigit:]]{2}`)

// cleanPath returns the decoded path of a request target, without empty, "." and ".." segments.
func cleanPath(uri string) string {
	if end := strings.IndexAny(uri, "?#"); end >= 0 {
		uri = uri[:end]
	}
	if _, rest, absolute := strings.Cut(uri, "://"); absolute && uri[0] != '/' {
		_, uri, _ = strings.Cut(rest, "/")
	}
	// Unlike url.PathUnescape, this does not let one faulty escape keep the others from being decoded.
	uri = escape.ReplaceAllStringFunc(uri, func(escaped string) string {
		decoded, _ := url.PathUnescape(escaped)
		return decoded
	})
	clean := path.Clean("/" + uri)
	if strings.HasSuffix(uri, "/") && clean != "/" {
		clean += "/"
	}
	return clean
}
