package check

import (
	"net/http"
	"strconv"

	"github.com/cellserver/cellserver/internal/cellgate/metrics"
	"github.com/cellserver/cellserver/internal/cellgate/rules"
)

// Charge serves /charge and /charge/{domain}. The request has the headers of the check that it
// follows, and the response's cost. The answer is 204 even if that overdraws a limit.
func (h *Handler) Charge(w http.ResponseWriter, r *http.Request) {
	req, ok := h.request(w, r, func() uint64 { return 0 }) // such a cost was charged by the check
	if !ok {
		return
	}
	if !req.ChargesResponse() {
		w.WriteHeader(http.StatusNoContent)
		return
	}
	hits, ok := h.cost(r)
	if !ok {
		http.Error(w, rules.CostHeader+" must be one whole number from 0; nothing was charged", http.StatusBadRequest)
		return
	}
	if err := h.Gate.ChargeResponse(&req, hits); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.WriteHeader(http.StatusNoContent)
}

// cost returns the cost that the proxy has sent, and reports one that is missing or malformed.
func (h *Handler) cost(r *http.Request) (hits uint64, ok bool) {
	if hits, ok = Cost(r.Header); !ok {
		subject := "none"
		if lines := r.Header[rules.CostHeader]; len(lines) > 1 {
			subject = strconv.Itoa(len(lines)) + " lines"
		} else if len(lines) == 1 {
			subject = lines[0]
		}
		h.Gate.Report(metrics.BadCost, subject)
	}
	return hits, ok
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
