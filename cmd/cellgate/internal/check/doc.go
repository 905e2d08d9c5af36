// Package check serves /check, which proxies such as nginx, Traefik and Caddy ask about a request.
//
// The proxy sends the request's headers, and describes the rest in X-Forwarded-Method, -Host, -Uri
// and -For, or in the headers that the settings name. The check section of the rules makes descriptors
// from that. The answer is one that the proxy can pass on to the client: 200, 429 or 503, with the
// headers of package httplimit.
//
// If --proxy-headers omits a part, the method, the host and the address are those of the call to /check,
// and the path is "/". The header for the address can be RFC 7239's Forwarded.
//
// /charge takes the same headers once the response is complete, and charges its cost. It answers 204
// even if it finds nothing to charge. If a cost with "ago" would go to a rule without a policy, it
// answers 400 and charges nothing.
//
// A descriptor whose header is missing, or that applies in only some readings of the request, cannot
// lift another limit through replaces or quota_mode. One whose header is missing names no plan for
// plan_from either. Otherwise a caller could escape a limit by the way in which it writes a request.
//
// # The readings of each part
//
// A path is always read as sent, percent-decoded, and cleaned of "//", "." and "..". Unless exact
// is set, it is also read in either case, with or without a final "/", without ";" parameters, with
// a backslash as "/", and without a leading "//host".
//
// A method is read as sent and in upper case. Unless exact is set, HEAD is also read as GET.
//
// A host is read as sent, in lower case without a final dot, and from an absolute URL in the
// request line.
//
// Of a header, the first and the last line are read. Unless exact is set, case does not matter, nor
// does the spacing after the scheme in Authorization.
package check
