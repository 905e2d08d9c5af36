package envoy

import (
	"maps"
	"math"
	"net/http"
	"slices"
	"strconv"
	"time"

	core "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	rls "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/gate"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/settings"
	"github.com/cellserver/cellserver/limiter"
	"github.com/cellserver/cellserver/limiter/httplimit"
)

// descriptorStatus holds a status and what it points to, so that all take one allocation.
type descriptorStatus struct {
	status rls.RateLimitResponse_DescriptorStatus
	limit  rls.RateLimitResponse_RateLimit
	reset  durationpb.Duration
}

func (s *Service) response(req *gate.Request, result *gate.Result) *rls.RateLimitResponse {
	response := &rls.RateLimitResponse{
		OverallCode: code(result.Verdict),
		Statuses:    make([]*rls.RateLimitResponse_DescriptorStatus, len(result.Statuses)),
	}
	statuses := make([]descriptorStatus, len(result.Statuses))
	for i := range statuses {
		statuses[i].fill(&result.Statuses[i], req.Descriptors[i].Override)
		response.Statuses[i] = &statuses[i].status
	}
	if s.Answers.LimitHeader != "" {
		s.addStandardHeaders(response, result)
	}
	s.addOwnHeaders(response, result)
	if s.Answers.DynamicMetadata {
		response.DynamicMetadata = dynamicMetadata(req, result)
	}
	return response
}

func code(verdict gate.Verdict) rls.RateLimitResponse_Code {
	if verdict == gate.Allowed {
		return rls.RateLimitResponse_OK
	}
	return rls.RateLimitResponse_OVER_LIMIT
}

func (d *descriptorStatus) fill(s *gate.Status, override *gate.Override) {
	d.status.Code = code(s.Verdict())
	if s.Unlimited {
		d.status.LimitRemaining = math.MaxUint32
	}
	u := s.Decisive()
	if u == nil || !u.Source.Counted() || u.Blocked {
		return
	}
	count, unit, multiplier := u.Limit.InUnits()
	if override != nil {
		unit, multiplier = override.Unit, int64(override.Multiplier)
	}
	d.limit.Name, d.limit.RequestsPerUnit = u.Limit.Label, saturate(count)
	d.limit.Unit = rls.RateLimitResponse_RateLimit_Unit(rls.RateLimitResponse_RateLimit_Unit_value[unit])
	if multiplier > 1 {
		d.limit.UnitMultiplier = wrapperspb.UInt32(saturate(multiplier))
	}
	reset := u.ResetAfter
	if !u.Over {
		d.status.LimitRemaining = saturate(u.Remaining)
	} else if u.Limit.Algorithm != limiter.Window && u.RetryAfter > 0 {
		reset = u.RetryAfter // Envoy and its clients take it for the time to wait
	}
	d.reset.Seconds = int64((reset + time.Second - 1) / time.Second)
	if d.status.CurrentLimit = &d.limit; !u.Limit.MayBeZero { // waiting does not help with a policy's limit of 0
		d.status.DurationUntilReset = &d.reset
	}
}

func saturate(n int64) uint32 { return uint32(min(n, math.MaxUint32)) }

// addStandardHeaders adds the three fields of envoyproxy/ratelimit. They tell of the last ordinary
// descriptor that is over or, without one, of the first with the fewest hits left.
func (s *Service) addStandardHeaders(response *rls.RateLimitResponse, result *gate.Result) {
	var nearest *rls.RateLimitResponse_DescriptorStatus
	fewest := uint32(math.MaxUint32)
	for i, status := range response.Statuses {
		refuses := status.Code == rls.RateLimitResponse_OVER_LIMIT && !result.Statuses[i].Quota
		if status.CurrentLimit != nil && (refuses || status.LimitRemaining < fewest) {
			nearest, fewest = status, status.LimitRemaining
		}
	}
	if nearest != nil {
		response.ResponseHeadersToAdd = []*core.HeaderValue{
			{Key: s.Answers.LimitHeader, Value: strconv.FormatUint(uint64(nearest.CurrentLimit.RequestsPerUnit), 10)},
			{Key: s.Answers.RemainingHeader, Value: strconv.FormatUint(uint64(fewest), 10)},
		}
	}
	if reset := nearest.GetDurationUntilReset(); reset != nil {
		response.ResponseHeadersToAdd = append(response.ResponseHeadersToAdd,
			&core.HeaderValue{Key: s.Answers.ResetHeader, Value: strconv.FormatInt(reset.Seconds, 10)})
	}
}

// addOwnHeaders adds the fields that Answers.Headers asks for, unless a standard one has the name.
func (s *Service) addOwnHeaders(response *rls.RateLimitResponse, result *gate.Result) {
	all := s.Answers.Headers == settings.QuotaHeaders
	if !all && (s.Answers.Headers != settings.RetryAfter || result.Verdict != gate.OverLimit) {
		return
	}
	header := http.Header{}
	httplimit.Responder{}.SetHeaders(header, result.Decision())
	for _, standard := range response.ResponseHeadersToAdd {
		header.Del(standard.Key)
	}
	for _, name := range slices.Sorted(maps.Keys(header)) {
		if all || name == "Retry-After" || name == "X-Should-Retry" {
			response.ResponseHeadersToAdd = append(response.ResponseHeadersToAdd, &core.HeaderValue{Key: name, Value: header.Get(name)})
		}
	}
}
