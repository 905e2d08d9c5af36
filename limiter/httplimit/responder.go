package httplimit

import (
	"errors"
	"net/http"

	"github.com/cellserver/cellserver/limiter"
)

// A Responder turns decisions into HTTP responses. The zero value is ready to use. Without the
// middleware, call SetHeaders for every decision, and then WriteRefusal if it is not Allowed.
type Responder struct {
	// DeltaReset gives X-RateLimit-Reset in seconds from now, in place of Unix time.
	DeltaReset bool

	// OverLimitStatus, from 400 to 599, replaces 429. For example, nginx's auth_request passes on
	// 403 but turns 429 into 500. New rejects other values than these and 0; the methods ignore them.
	OverLimitStatus int

	// BlockedDetail, if set, tells a Blocked caller that no quota is at fault. It is the "detail" of a
	// refusal in JSON, and the whole of one in plain text.
	BlockedDetail string
}

func (p Responder) validate() error {
	if p.OverLimitStatus != 0 && !isErrorStatus(p.OverLimitStatus) {
		return errors.New("OverLimitStatus must be from 400 to 599")
	}
	return nil
}

func isErrorStatus(code int) bool { return code >= 400 && code <= 599 }

// StatusCode returns 200 if d is allowed, 429 or OverLimitStatus if it is over a limit or Blocked,
// 500 if a limit is invalid, and 503 for any other refusal.
func (p Responder) StatusCode(d limiter.Decision) int {
	switch {
	case d.Allowed:
		return http.StatusOK
	case d.OverLimit() && isErrorStatus(p.OverLimitStatus):
		return p.OverLimitStatus
	case d.OverLimit():
		return http.StatusTooManyRequests
	case errors.Is(d.Err, limiter.ErrInvalidLimit):
		return http.StatusInternalServerError
	}
	return http.StatusServiceUnavailable
}
