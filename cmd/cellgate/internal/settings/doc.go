// Package settings reads cellgate's flags and the environment variables of envoyproxy/ratelimit.
//
// A flag beats a variable. A variable that has no effect here is listed in [Settings.Ignored], and
// one that cannot be ignored safely, such as another backend, is an error.
//
// It is also an error to set a certificate, key, CA or SAN for a connection whose TLS is off, a SAN
// for gRPC clients without a CA, or the store's credentials, TLS or type without its URL.
package settings
