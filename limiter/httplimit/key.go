package httplimit

import (
	"cmp"
	"net/http"
	"reflect"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/limiter/internal/middleware"
)

// A KeyFunc identifies the caller of a request. The key may hold any bytes. If it is empty, the
// middleware counts the request by ClientAddress{}.Key.
type KeyFunc func(*http.Request) string

// Header returns a KeyFunc for the value of a header. If the header is missing or empty, fallback
// gives the key; nil means ClientAddress{}.Key. No value can produce the key of a fallback.
//
// Of a repeated header only the first value counts, as for [http.Header.Get], so adding lines does
// not give a caller a new key. The key holds a hash of the value, to keep credentials out of the
// store.
//
// In Authorization, the spaces after the scheme and the case of a common scheme make no difference.
// Host stands for the request's host, in any case and without its port.
//
// A client that can invent values gets a new limit with each. Authenticate the header first, or
// limit by address as well.
func Header(name string, fallback KeyFunc) KeyFunc {
	if fallback == nil {
		fallback = ClientAddress{}.Key
	}
	canonical, lower := http.CanonicalHeaderKey(name), strings.ToLower(name)
	return func(r *http.Request) string {
		value := r.Header.Get(canonical)
		if lower == "host" { // which net/http takes out of the header
			value = cmp.Or(r.Host, urlHost(r))
		}
		return middleware.FieldKey(lower, value, func() string { return fallback(r) })
	}
}

var redirectType = reflect.TypeOf(http.RedirectHandler("/", http.StatusFound))

// Route returns a KeyFunc for the pattern in mux that matches the request, such as
// "GET /users/{id}". Requests that match none have the empty key. The path is never used, since a client
// can invent any number of paths.
//
// The middleware may wrap mux itself or the handlers in it. If mux is nil, the key is
// [http.Request.Pattern], which only a router sets: the middleware must then wrap the handlers, and
// the KeyFunc panics if the pattern is missing.
func Route(mux *http.ServeMux) KeyFunc {
	return func(r *http.Request) string {
		if mux == nil {
			if r.Pattern == "" {
				panic("httplimit: Route(nil) ran before routing; pass the ServeMux to Route")
			}
			return r.Pattern
		}
		h, pattern := mux.Handler(r)
		if r.Method == http.MethodConnect && reflect.TypeOf(h) == redirectType {
			return "" // for these the mux returns the path in place of a pattern
		}
		return pattern
	}
}

// Join returns a KeyFunc that combines keys, as for a limit per caller and route. Two requests have
// the same key only if all their parts are equal.
func Join(keys ...KeyFunc) KeyFunc {
	keys = slices.Clone(keys)
	return func(r *http.Request) string {
		return middleware.JoinKeys(len(keys), func(i int) string { return keys[i](r) })
	}
}
