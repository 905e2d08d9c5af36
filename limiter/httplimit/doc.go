// Package httplimit applies rate and concurrency limits, and policies, to net/http handlers and
// clients.
//
// [New] returns middleware that takes a key from each request, asks a [limiter.Limiter], and either
// calls the handler or refuses the request:
//
//	429  the request is over a limit, or its caller is blocked; Retry-After says when to try again
//	503  the store failed and a limit is FailClosed, the Limiter is closed, or the deadline passed
//	500  a limit from LimitsFunc, or a policy from PoliciesFunc, is invalid
//
// Allowed and refused requests alike get the X-RateLimit and IETF RateLimit header fields. A
// response names limits, but never holds a key or the text of an error. [Responder] writes the same
// responses without the middleware.
//
// [NewTransport] paces the requests of an http.Client instead.
//
// By default the key is the address of the connection's peer. Behind a proxy, set
// [ClientAddress.TrustedProxies], or all clients share the proxy's limit.
package httplimit
