package check

import (
	"errors"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/gate"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/metrics"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/rules"
	"github.com/cellserver/cellserver/limiter"
	"github.com/cellserver/cellserver/limiter/httplimit"
)

const (
	// maxAgeMillis is 10 years, the most that the Limiter takes. It keeps out Unix times in milliseconds.
	maxAgeMillis = 10 * 365 * 24 * 3600 * 1000

	costUsage = rules.CostHeader + ` must be one number from 0, which may be followed by the milliseconds ` +
		`since the request, as in "600; ago=1500"; nothing was charged`
)

// Charge serves /charge and /charge/{domain}. The request has the headers of the check that it
// follows, and the response's cost. The answer is 204 even if that overdraws a limit, and 503 if a
// mistake in the setup has dropped the charge.
func (h *Handler) Charge(w http.ResponseWriter, r *http.Request) {
	req, ok := h.request(w, r, func() uint64 { return 0 }) // such a cost was charged by the check
	if !ok {
		return
	}
	if !req.ChargesResponse() {
		w.WriteHeader(http.StatusNoContent)
		return
	}
	hits, age, ok := costAndAge(r.Header)
	if !ok {
		h.reportCost(r)
		http.Error(w, costUsage, http.StatusBadRequest)
		return
	}
	switch err := h.Gate.ChargeResponse(&req, hits, age); {
	case errors.Is(err, gate.ErrAge):
		h.reportCost(r)
		http.Error(w, err.Error(), http.StatusBadRequest)
	case errors.Is(err, limiter.ErrMisconfigured):
		httplimit.Responder{}.WriteRefusal(w, r, limiter.Decision{Err: err, Decisive: -1})
	case err != nil:
		http.Error(w, err.Error(), http.StatusInternalServerError)
	default:
		w.WriteHeader(http.StatusNoContent)
	}
}

// reportCost reports a cost that is missing or cannot be charged.
func (h *Handler) reportCost(r *http.Request) {
	subject := "none"
	if lines := r.Header[rules.CostHeader]; len(lines) > 1 {
		subject = strconv.Itoa(len(lines)) + " lines"
	} else if len(lines) == 1 {
		subject = lines[0]
	}
	h.Gate.Report(metrics.BadCost, subject)
}

// costAndAge reads a cost that may have an age, as in "600; ago=1500". The age has no header of its own,
// since proxies replace only this one: a client could send another, and so avoid the charge.
func costAndAge(header http.Header) (hits uint64, age time.Duration, ok bool) {
	lines := header[rules.CostHeader]
	if len(lines) != 1 || !strings.Contains(lines[0], ";") {
		hits, ok = Cost(header)
		return hits, 0, ok
	}
	cost, parameter, _ := strings.Cut(lines[0], ";")
	digits, isAge := strings.CutPrefix(strings.ToLower(strings.TrimSpace(parameter)), "ago=")
	hits, isCost := rules.ParseCost(strings.TrimSpace(cost))
	millis, isNumber := rules.ParseCost(digits)
	return hits, time.Duration(millis) * time.Millisecond, isCost && isAge && isNumber && millis <= maxAgeMillis
}

// Cost returns the cost in a header, or 1 and false if there is none. Of two lines one may be the
// client's, so neither counts.
func Cost(header http.Header) (hits uint64, ok bool) {
	if lines := header[rules.CostHeader]; len(lines) == 1 {
		if hits, ok = rules.ParseCost(lines[0]); ok {
			return hits, true
		}
	}
	return 1, false
}
