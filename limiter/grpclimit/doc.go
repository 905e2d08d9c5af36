// Package grpclimit applies rate and concurrency limits to the calls of a gRPC server.
//
// An [Interceptor] takes a key from each call, asks a [limiter.Limiter], and either calls the
// handler or ends the call with one of these codes:
//
//	ResourceExhausted            the call is over a limit
//	Unavailable                  the store failed and a limit is FailClosed, or the Limiter is closed
//	Canceled, DeadlineExceeded   the call's context ended
//	Internal                     a limit from LimitsFunc is invalid
//
// ResourceExhausted comes with a google.rpc.RetryInfo, unless the call can never pass. Its delay is
// the wait plus random jitter, whose bound is a fifth of it but from 1 to 30 seconds, rounded up to
// seconds. The trailer grpc-retry-pushback-ms tells clients with a retry policy the same.
//
// The metadata ratelimit-policy and ratelimit describe each limit, as the HTTP fields of those
// names do. They are in the header of a stream that sends a message or a header, and otherwise in
// the trailer, because gRPC does not retry a call that has received a header. A response names
// limits, but never holds a key or the text of an error.
package grpclimit
