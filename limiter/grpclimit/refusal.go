package grpclimit

import (
	"context"
	"errors"
	"strconv"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/cellserver/cellserver/limiter"
	"github.com/cellserver/cellserver/limiter/internal/middleware"
)

// pushbackKey is the trailer that overrides a client's backoff. A negative value stops its retries.
const pushbackKey = "grpc-retry-pushback-ms"

// A refusal is what the client of a refused call gets.
type refusal struct {
	err     error
	trailer metadata.MD
}

func newRefusal(ctx context.Context, d limiter.Decision) *refusal {
	r := &refusal{trailer: quotaMetadata(d)}
	switch {
	case d.OverLimit():
		lim, kind := d.Limits[d.Decisive].Limit, "rate"
		if middleware.IsConcurrency(lim) {
			kind = "concurrency"
		}
		st := status.Newf(codes.ResourceExhausted, "%s limit %q exceeded", kind, middleware.PolicyName(lim.Name))
		if d.Blocked {
			st = status.Newf(codes.ResourceExhausted, "blocked in policy %q", middleware.PolicyName(lim.Name))
		}
		pushbackMs := int64(-1)
		if seconds := middleware.RetryAfter(d); seconds > 0 {
			pushbackMs = seconds * 1000
			retry := &errdetails.RetryInfo{RetryDelay: &durationpb.Duration{Seconds: seconds}}
			if detailed, err := st.WithDetails(retry); err == nil {
				st = detailed
			}
		}
		r.trailer.Set(pushbackKey, strconv.FormatInt(pushbackMs, 10))
		r.err = st.Err()
	case errors.Is(d.Err, limiter.ErrInvalidLimit):
		r.err = status.Error(codes.Internal, "invalid rate limit")
	case ctx.Err() != nil: // not d.Err, where a deadline may be the store's
		r.err = status.FromContextError(ctx.Err()).Err()
	default:
		r.err = status.Error(codes.Unavailable, "rate limiter unavailable")
	}
	return r
}

// end sets the trailer of a stream, and returns the error to end it with.
func (r *refusal) end(ss grpc.ServerStream) error {
	ss.SetTrailer(r.trailer)
	return r.err
}

// quotaMetadata returns the IETF fields for d. They are lists, so those of chained interceptors
// combine.
func quotaMetadata(d limiter.Decision) metadata.MD {
	md := metadata.MD{}
	if policy := middleware.Policy(d); policy != "" {
		md.Set(middleware.PolicyField, policy)
	}
	if quota := middleware.Quota(d); quota != "" {
		md.Set(middleware.QuotaField, quota)
	}
	return md
}
