package httplimit

import (
	"context"
	"net/http"
	"reflect"
	"strings"
)

// passUp gives a request what the handler has set in inner, its copy, as if there had been no copy.
// before is what both were at the start.
//
// Other goroutines may be reading the request, so it writes only the fields that the handler has changed.
// Assigning the whole struct, to lend the request another context or to copy it back, would race with them.
func passUp(r, before, inner *http.Request) {
	if inner.Pattern != before.Pattern {
		r.Pattern = inner.Pattern
		passUpPathValues(r, inner)
	}
	if before.Form == nil && inner.Form != nil {
		r.Form = inner.Form
	}
	if before.PostForm == nil && inner.PostForm != nil {
		r.PostForm = inner.PostForm
	}
	if form := inner.MultipartForm; form != nil && form != before.MultipartForm {
		r.MultipartForm = form
		// net/http misses these files after a panic, over HTTP/2, and if r is itself a copy.
		context.AfterFunc(r.Context(), func() { _ = form.RemoveAll() })
	}

	// Middleware commonly replaces these, as with http.MaxBytesReader or the address from a proxy.
	update(&r.Method, before.Method, inner.Method)
	update(&r.URL, before.URL, inner.URL)
	update(&r.Host, before.Host, inner.Host)
	update(&r.RemoteAddr, before.RemoteAddr, inner.RemoteAddr)
	update(&r.ContentLength, before.ContentLength, inner.ContentLength)
	if reflect.ValueOf(inner.Body).Comparable() { // or == could panic
		update(&r.Body, before.Body, inner.Body)
	}
}

func update[T comparable](field *T, before, after T) {
	if after != before {
		*field = after
	}
}

// passUpPathValues takes the names from the pattern, since a request cannot list its path values. It keeps
// a value from an outer router, whose memory earlier copies of the request share.
func passUpPathValues(r, inner *http.Request) {
	for segment := range strings.SplitSeq(inner.Pattern, "/") {
		wildcard, isWildcard := strings.CutPrefix(segment, "{")
		if !isWildcard {
			continue
		}
		name := strings.TrimRight(wildcard, ".}")
		if value := inner.PathValue(name); value != "" && r.PathValue(name) == "" {
			r.SetPathValue(name, value)
		}
	}
}
