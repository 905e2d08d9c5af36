package check

import (
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/gate"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/metrics"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/rules"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/settings"
	"github.com/cellserver/cellserver/limiter/httplimit"
)

// maxPathBytes bounds the memory and time for the readings of a path. It is as much as the shipped
// proxy files allow for all headers.
const maxPathBytes = 32 << 10

// statusField has the status of a refusal as it is without the parameter deny.
const statusField = "X-Cellgate-Status"

// A Handler serves /check and /check/{domain}, and with its method Charge the same for /charge.
type Handler struct {
	Gate           *gate.Gate
	TrustedProxies []netip.Prefix
	ProxiesListed  bool // TrustedProxies is not just the default
	Headers        settings.ProxyHeaders
}

// ServeHTTP answers one check. The parameter deny replaces 429, for a proxy that cannot pass it on.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	responder := httplimit.Responder{BlockedDetail: "The caller is blocked"}
	if deny := r.URL.Query().Get("deny"); deny != "" {
		status, err := strconv.Atoi(deny)
		if responder.OverLimitStatus = status; err != nil || status < 400 || status > 599 {
			http.Error(w, "deny must be a status from 400 to 599", http.StatusBadRequest)
			return
		}
	}
	req, ok := h.request(w, r, func() uint64 {
		hits, ok := Cost(r.Header)
		if !ok {
			h.reportCost(r)
		}
		return hits
	})
	if !ok || len(req.Descriptors) == 0 {
		return
	}
	req.Deadline = time.Now().Add(gate.HTTPProxyTimeout)
	result, err := h.Gate.DecideCheck(&req)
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

// request returns the descriptors for what a proxy has said, or else answers with an error.
func (h *Handler) request(w http.ResponseWriter, r *http.Request, cost func() uint64) (req gate.CheckRequest, ok bool) {
	set := h.Gate.Rules()
	if set == nil {
		http.Error(w, gate.ErrNoRules.Error(), http.StatusServiceUnavailable)
		return req, false
	}
	domain, err := set.CheckDomain(r.PathValue("domain"))
	if err != nil {
		h.Gate.Report(metrics.UnknownDomain, r.PathValue("domain"))
		http.Error(w, err.Error(), http.StatusNotFound)
		return req, false
	}
	described := h.describe(r)
	forwarded := h.forwarded(r, &described)
	var unlistedProxy string
	if h.isUnlistedProxy(r.RemoteAddr, described.hops) {
		// The proxy's address must not stand in for the client's, or an exemption for it would lift all limits.
		unlistedProxy, forwarded.Address = forwarded.Address.String(), netip.Addr{}
	}
	if path, _, _ := strings.Cut(forwarded.URI, "?"); len(path) > maxPathBytes && domain.Check.Needs["path"] {
		http.Error(w, "the path is too long", http.StatusRequestURITooLong)
		return req, false
	}
	req = Request(domain, &forwarded, cost)
	req.UnlistedProxy = unlistedProxy
	needs := domain.Check.Needs
	needsAddress := needs["address"] || slices.ContainsFunc(req.Descriptors, func(d gate.Descriptor) bool { return d.LacksHeader() })
	h.reportMissing(&described, needs, needsAddress)
	if needsAddress && len(described.hops) > 0 {
		h.checkClient(forwarded.Address, r.RemoteAddr)
	}
	return req, true
}

// Request returns the descriptors that a domain's check section makes of an HTTP request. It calls
// cost once if any has "cost: header", and otherwise not at all.
func Request(domain *rules.Domain, forwarded *rules.HTTPRequest, cost func() uint64) gate.CheckRequest {
	certain, possible := domain.Descriptors(forwarded)
	req := gate.CheckRequest{Request: gate.Request{Domain: domain.Name}, Possible: len(possible)}
	var (
		sent  uint64
		asked bool
	)
	for _, made := range append(certain, possible...) {
		d := gate.Descriptor{Entries: made.Entries, Origins: made.Origins, OwnHits: true, Hits: made.Cost.Hits, Known: gate.Beforehand}
		switch made.Cost.From {
		case rules.CostOfHeader:
			if !asked {
				sent, asked = cost(), true
			}
			d.Hits = sent
		case rules.CostOfResponse:
			d.Known = gate.Afterwards
		}
		req.Descriptors = append(req.Descriptors, d)
	}
	return req
}
