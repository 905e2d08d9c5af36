package web

import (
	"context"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// This file is about reverse proxies. One on this machine connects from loopback and may put an IP
// address into Host, so its visitors would pass for local clients.

// proxyPath has all routes once more, for a proxy to publish. There, only the page's own files are
// served without a password.
const proxyPath = "/proxy"

// forwardingHeaders are how the names of headers that proxies add begin, in canonical form.
var forwardingHeaders = []string{
	"Forwarded", "X-Forwarded", "X-Real-Ip", "Via", "X-Original-", "X-Envoy-", "X-Client-Ip", "Client-Ip", "X-Cluster-Client-Ip",
	"True-Client-Ip", "Cf-Connecting-Ip", "Fastly-Client-Ip", "Cdn-Loop",
}

// belowProxyPath is the key of a context's value that marks a request for proxyPath.
type belowProxyPath struct{}

// isProxied reports whether a request shows signs of a proxy. A client can fake them, but only to lose
// rights. A proxy that leaves none is found out only by proxyPath.
func isProxied(r *http.Request) bool {
	// By default, nginx adds no header, but speaks HTTP/1.0, which no browser does.
	if r.Context().Value(belowProxyPath{}) != nil || !r.ProtoAtLeast(1, 1) {
		return true
	}
	for name := range r.Header {
		if slices.ContainsFunc(forwardingHeaders, func(start string) bool { return strings.HasPrefix(name, start) }) {
			return true
		}
	}
	return slices.ContainsFunc([]string{r.Header.Get("Origin"), r.Referer()}, func(address string) bool {
		page, err := url.Parse(address)
		return err != nil || page.Host != "" && !strings.EqualFold(page.Host, r.Host)
	})
}

// A proxyAddress is the address of a proxy's connection, as in proxy@127.0.0.1:50312. It is no IP
// address, so nothing takes it for loopback. What headers say of the visitor is never used: the
// visitor may have written it.
type proxyAddress struct{ net.Addr }

func (a proxyAddress) String() string { return "proxy@" + a.Addr.String() }

// withProxyRoutes serves routes, and the same below proxyPath. A route that is added later needs a
// password there too.
func (p *Port) withProxyRoutes(routes *http.ServeMux) http.Handler {
	guarded := http.StripPrefix(proxyPath, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r = r.WithContext(context.WithValue(r.Context(), belowProxyPath{}, true))
		// The handlers of POST sign in by themselves.
		_, pattern := routes.Handler(r)
		needsSignIn := pattern != pagePattern && !strings.HasPrefix(pattern, "POST ")
		if needsSignIn && !p.admit(w, r) {
			return
		}
		routes.ServeHTTP(w, r)
	}))
	mux := http.NewServeMux()
	mux.Handle("/", routes)
	mux.Handle(proxyPath+"/", guarded)
	return mux
}
