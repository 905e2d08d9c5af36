package unlisted

import (
	"crypto/rand"
	"strings"
)

// token is secret, so that no caller can put the mark into a name of its own choice.
var token = "(unlisted-proxy-" + rand.Text()[:16] + " "

// Mark returns a key for which the Limiter decides the whole call as a mistake in the setup. peer is the
// proxy's address, or empty if it has none. setting is where the program lists such a proxy.
func Mark(key, peer, setting string) string { return key + token + setting + " " + peer + ")" }

// An Error says that a request has come through a proxy which the program has not listed.
type Error struct{ Peer, Setting string }

// Find returns the Error that a key is marked with, or nil.
func Find(key string) *Error {
	_, mark, found := strings.Cut(key, token)
	if !found {
		return nil
	}
	mark, _, _ = strings.Cut(mark, ")")
	setting, peer, _ := strings.Cut(mark, " ")
	return &Error{peer, setting}
}

func (e *Error) Error() string {
	if e.Peer == "" {
		return "a request with X-Forwarded-For has no peer address, so all clients would share one limit; " +
			"if only your proxy can reach this program, set " + e.Setting
	}
	noProxy := "an empty list"
	if strings.HasPrefix(e.Setting, "--") { // a flag cannot be empty
		noProxy = "none"
	}
	return "a request came through the proxy " + e.Peer + ", so all its clients would share one limit; list your proxies' networks, " +
		"such as 10.0.5.0/24, in " + e.Setting + ", or set it to " + noProxy + " if there is no proxy"
}

// Detail is what the request's client may be told.
func (e *Error) Detail() string {
	return "The request came through a proxy that the rate limiter does not know. List it in " + e.Setting + "."
}
