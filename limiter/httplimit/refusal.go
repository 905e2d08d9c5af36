package httplimit

import (
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/cellserver/cellserver/internal/unlisted"
	"github.com/cellserver/cellserver/limiter"
	"github.com/cellserver/cellserver/limiter/internal/middleware"
)

// problemTypes begins the problem types of the IETF draft on RateLimit header fields.
const problemTypes = "https://iana.org/assignments/http-problem-types#"

// A problem is the body of a refusal, as RFC 9457 defines it.
type problem struct {
	Type             string   `json:"type"`
	Title            string   `json:"title"`
	Status           int      `json:"status"`
	Detail           string   `json:"detail,omitempty"`
	ViolatedPolicies []string `json:"violated-policies,omitempty"`
}

// WriteRefusal writes the status and body for a decision that is not Allowed. Call SetHeaders
// first.
//
// The body is application/problem+json if r accepts JSON or has no Accept header, and one line of
// plain text otherwise. The JSON lists the names of the refusing limits in "violated-policies".
func (p Responder) WriteRefusal(w http.ResponseWriter, r *http.Request, d limiter.Decision) {
	body := p.problem(d)
	contentType, text := "text/plain; charset=utf-8", cmp.Or(body.Detail, body.Title)
	if acceptsJSON(r.Header["Accept"]) {
		encoded, _ := json.Marshal(body) // strings and integers always encode
		contentType, text = "application/problem+json", string(encoded)
	}
	h := w.Header()
	h.Del("Content-Length") // an earlier handler may have set it for another body
	h.Set("Content-Type", contentType)
	h.Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(body.Status)
	io.WriteString(w, text+"\n")
}

func (p Responder) problem(d limiter.Decision) problem {
	body, over := problem{Status: p.StatusCode(d)}, d.OverLimit()
	switch {
	case over:
		body.Type, body.Title = problemTypes+"quota-exceeded", "Quota Exceeded"
	case body.Status == http.StatusServiceUnavailable:
		body.Type, body.Title = problemTypes+"temporary-reduced-capacity", "Temporary Reduced Capacity"
	default:
		body.Type, body.Title = "about:blank", http.StatusText(body.Status)
	}
	if d.Blocked {
		body.Detail = p.BlockedDetail
	} else if !over && errors.Is(d.Err, limiter.ErrMisconfigured) {
		// The error itself may name the store and its users.
		body.Detail = "The rate limiter is not set up correctly. The application's log names the cause."
		if proxy, isProxy := errors.AsType[*unlisted.Error](d.Err); isProxy {
			body.Detail = proxy.Detail()
		}
	}
	for i := range d.Limits {
		if s := &d.Limits[i]; s.Exceeded || !over && s.Source == limiter.SourceFailClosed {
			if name := middleware.PolicyName(s.Name); !slices.Contains(body.ViolatedPolicies, name) {
				body.ViolatedPolicies = append(body.ViolatedPolicies, name)
			}
		}
	}
	return body
}

// specificity ranks the media ranges that cover a problem in JSON.
var specificity = map[string]int{
	"*/*": 1, "application/*": 2, "application/json": 3, "application/problem+json": 4,
}

// acceptsJSON reports whether the most specific range for JSON in an Accept header has a weight
// above 0.
func acceptsJSON(lines []string) bool {
	accepts, best := len(lines) == 0, 0
	for _, line := range lines {
		for element := range strings.SplitSeq(line, ",") {
			mediaRange, parameters, _ := strings.Cut(element, ";")
			if rank := specificity[strings.ToLower(strings.TrimSpace(mediaRange))]; rank > best {
				accepts, best = !hasZeroWeight(parameters), rank
			}
		}
	}
	return accepts
}

func hasZeroWeight(parameters string) bool {
	for parameter := range strings.SplitSeq(parameters, ";") {
		if name, value, _ := strings.Cut(parameter, "="); strings.EqualFold(strings.TrimSpace(name), "q") {
			weight, err := strconv.ParseFloat(strings.TrimSpace(value), 64)
			return err == nil && weight == 0
		}
	}
	return false
}
