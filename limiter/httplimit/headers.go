package httplimit

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cellserver/cellserver/limiter"
	"github.com/cellserver/cellserver/limiter/internal/middleware"
)

// The names are in canonical form, which spares http.Header a conversion on every use.
const (
	limitField     = "X-Ratelimit-Limit"
	remainingField = "X-Ratelimit-Remaining"
	resetField     = "X-Ratelimit-Reset"
	retryField     = "X-Should-Retry"
)

// longestRetry is the longest wait that a client's SDK should sleep through. Some sleep for any Retry-After.
const longestRetry = time.Minute

var (
	policyField = http.CanonicalHeaderKey(middleware.PolicyField)
	quotaField  = http.CanonicalHeaderKey(middleware.QuotaField)
)

// SetHeaders adds the header fields for d to h. Call it once for each decision.
//
//	RateLimit-Policy       for each limit, its rate: q tokens in w seconds
//	RateLimit              for each limit, r and a tokens left, and t and w seconds until there are more
//	X-RateLimit-Limit      the Burst of the decisive limit
//	X-RateLimit-Remaining  its tokens left
//	X-RateLimit-Reset      when it has all its tokens again
//	Retry-After            over a limit, the seconds to wait, unless the request can never pass
//	X-Should-Retry         false, if that wait is over a minute or has no end
//	Cache-Control          no-store, on every refusal
//
// With a Calendar, w is the length of the present period. For Sliding and Log, more tokens may come
// before t. A Concurrency limit has qu="concurrent-requests" in place of w, and no reset. Nor has a
// limit of 0, and an Unlimited one is in no field.
//
// A limit without figures, such as one that failed open, appears in RateLimit-Policy only. Bytes of
// a name that are not printable ASCII, and "%", are percent-encoded. Retry-After adds random jitter,
// whose bound is a fifth of the wait, but from 1 to 30 seconds.
//
// A policy's limits are named "policy/limit". A limit that the call has for several callers appears once,
// with the tightest figures. A Blocked call gets only Retry-After, if the block or ban has an end, and
// Cache-Control.
//
// If h has the fields of an earlier decision, the two lists are extended without repeating a name, and
// the X-RateLimit fields show the limit that would be decisive in one call.
func (p Responder) SetHeaders(h http.Header, d limiter.Decision) {
	if !d.Allowed {
		h.Set("Cache-Control", "no-store")
		// The request may have taken the last token of an earlier decision's limit.
		exhausted := middleware.ExhaustedFor(h.Get(quotaField))
		if wait := middleware.RetryAfter(d); wait > 0 {
			h.Set("Retry-After", strconv.FormatInt(max(wait, exhausted), 10))
		}
		if wait := max(d.RetryAfter, time.Duration(exhausted)*time.Second); d.OverLimit() && (d.RetryAfter == 0 || wait > longestRetry) {
			h.Set(retryField, "false")
		}
	}
	var policy, quota string
	if len(h[policyField])+len(h[quotaField]) == 0 {
		policy, quota = middleware.Policy(d), middleware.Quota(d)
	} else { // a list stays on one line, because many clients and proxies read only the first
		policy, quota = middleware.Extend(strings.Join(h[policyField], ", "), strings.Join(h[quotaField], ", "), d)
	}
	fields := fieldSetter{h, make([]string, 0, 5)}
	fields.set(policyField, policy)
	fields.set(quotaField, quota)

	if d.Blocked || d.Decisive < 0 || d.Decisive >= len(d.Limits) {
		return
	}
	if s := &d.Limits[d.Decisive]; s.Source.Counted() && (s.Exceeded || isTighter(s, h)) {
		fields.set(limitField, strconv.FormatInt(s.Burst, 10))
		fields.set(remainingField, strconv.FormatInt(s.Remaining, 10))
		if s.Algorithm == limiter.Concurrency || s.MayBeZero && s.Count == 0 {
			h.Del(resetField)
		} else {
			fields.set(resetField, strconv.FormatInt(p.reset(s), 10))
		}
	}
}

// A fieldSetter sets fields with canonical names, whose values share one allocation.
type fieldSetter struct {
	header http.Header
	values []string
}

// set ignores an empty value.
func (f *fieldSetter) set(field, value string) {
	if value == "" {
		return
	}
	f.values = append(f.values, value)
	f.header[field] = slices.Clip(f.values[len(f.values)-1:])
}

// isTighter reports whether s has a smaller share of its tokens left than the limit shown in h, if
// there is one. The Limiter picks the decisive limit of one call by the same rule.
func isTighter(s *limiter.Status, h http.Header) bool {
	if len(h[limitField]) == 0 {
		return true
	}
	// Of the limits that allow a request, only one on concurrency has no reset.
	if showsConcurrency := len(h[resetField]) == 0; showsConcurrency != (s.Algorithm == limiter.Concurrency) {
		return showsConcurrency
	}
	burst, burstErr := strconv.ParseFloat(h.Get(limitField), 64)
	remaining, remainingErr := strconv.ParseFloat(h.Get(remainingField), 64)
	return burstErr != nil || remainingErr != nil ||
		float64(s.Remaining)*burst < remaining*float64(s.Burst)
}

func (p Responder) reset(s *limiter.Status) int64 {
	if p.DeltaReset {
		return middleware.Seconds(s.ResetAfter)
	}
	full := time.Now().Add(s.ResetAfter)
	if s.Algorithm == limiter.Window || s.Algorithm == limiter.Sliding {
		// A window ends on a whole second, and ResetAfter is rounded up already.
		return full.Round(time.Second).Unix()
	}
	return full.Add(time.Second - time.Nanosecond).Unix()
}
