// Package check serves /check, which proxies such as nginx, Traefik and Caddy ask about a request.
//
// The proxy sends the request's headers, and describes the rest in X-Forwarded-Method, -Host, -Uri
// and -For, or in the headers that the settings name. The check section of the rules makes descriptors
// from that. The answer is one that the proxy can pass on to the client: 200, 429 or 503, with the
// headers of package httplimit.
//
// /charge takes the same headers once the response is complete, and charges its cost.
package check
