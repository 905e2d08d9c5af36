// Package middleware holds what packages httplimit and grpclimit have in common: how a call's
// limits and key are chosen, how the client's address is found, how long a refused client is told
// to wait, and the format of the IETF fields RateLimit-Policy and RateLimit.
//
// The keys built here end up in the store, where instances of different versions share them, so
// their formats must not change.
package middleware
