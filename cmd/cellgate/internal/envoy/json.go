package envoy

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	rls "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/gate"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/inflight"
	"github.com/cellserver/cellserver/limiter/httplimit"
)

// maxJSONBytes is the size of the largest body.
const maxJSONBytes = 1 << 20

// ServeHTTP answers a RateLimitRequest in JSON with a RateLimitResponse. The status is 200, 429 or,
// if a rule fails closed, 503. A faulty request gets 400, or 413 if it is too large, and the cause.
func (s *Service) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	claim := inflight.OfRequest(r)
	defer claim.Unpin()
	req, err := readRequest(w, r, claim)
	if err != nil {
		s.Metrics.BadRequests.Inc()
		if _, large := errors.AsType[*http.MaxBytesError](err); large {
			http.Error(w, fmt.Sprintf("the request is larger than %d MiB", maxJSONBytes>>20), http.StatusRequestEntityTooLarge)
		} else {
			http.Error(w, fmt.Sprintf("%.200s", err), http.StatusBadRequest)
		}
		return
	}
	req.Deadline = time.Now().Add(gate.HTTPProxyTimeout)
	result, err := s.Gate.Decide(&req)
	if err != nil {
		status := http.StatusBadRequest
		if errors.Is(err, gate.ErrNoRules) {
			status = http.StatusServiceUnavailable
		}
		http.Error(w, err.Error(), status)
		return
	}
	body, err := protojson.Marshal(s.response(&req, &result))
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	var responder httplimit.Responder
	decision := result.Decision()
	responder.SetHeaders(w.Header(), decision)
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(responder.StatusCode(decision))
	claim.Unpin() // a client that does not read can make this wait
	w.Write(append(body, '\n'))
}

func readRequest(w http.ResponseWriter, r *http.Request, claim *inflight.Claim) (gate.Request, error) {
	if r.ContentLength > maxJSONBytes {
		return gate.Request{}, &http.MaxBytesError{Limit: maxJSONBytes}
	}
	if err := claim.Need(r.Context(), inflight.Copies*int(r.ContentLength)); err != nil {
		return gate.Request{}, err
	}
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxJSONBytes))
	if err != nil {
		return gate.Request{}, err
	}
	if len(body) == 0 {
		return gate.Request{}, errors.New(`POST a request such as {"domain":"api","descriptors":[{"entries":[{"key":"user","value":"ada"}]}]}`)
	}
	return parseJSON(body, claim)
}

// ParseJSON reads a RateLimitRequest in JSON.
func ParseJSON(text []byte) (gate.Request, error) { return parseJSON(text, nil) }

func parseJSON(text []byte, claim *inflight.Claim) (gate.Request, error) {
	size, err := sizeOfJSON(text)
	if err == nil {
		err = size.reserve(claim)
	}
	if err != nil {
		return gate.Request{}, err
	}
	var parsed rls.RateLimitRequest
	if err := protojson.Unmarshal(bytes.TrimPrefix(text, []byte("\uFEFF")), &parsed); err != nil {
		return gate.Request{}, err
	}
	wire, err := proto.Marshal(&parsed)
	if err != nil {
		return gate.Request{}, err
	}
	return decodeRequest(wire)
}
