package grpclimit

import (
	"context"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/cellserver/cellserver/limiter"
)

// Stream is a [grpc.StreamServerInterceptor]. It charges a stream when it opens, and its messages
// too if PerMessage is set.
func (in *Interceptor) Stream(
	server any, ss grpc.ServerStream, info *grpc.StreamServerInfo, handler grpc.StreamHandler,
) error {
	s := &stream{ServerStream: ss, ctx: ss.Context(), interceptor: in, info: info}
	if call := in.call(s.ctx, info.FullMethod, nil); !call.Exempt() {
		outcome := call.Decide(s.ctx, in.limiter, in.config.Shadow, in.config.Reserve)
		defer outcome.End()
		d := outcome.Decision
		if in.refuses(d) {
			return newRefusal(s.ctx, d).end(ss)
		}
		if !in.config.Shadow {
			quota := quotaMetadata(d)
			s.quota.Store(&quota)
			defer s.quotaToTrailer()
		}
		s.ctx, s.opening = call.NewContext(s.ctx, outcome), d
	}
	err := handler(server, s)
	if r := s.refusal.Load(); r != nil {
		s.quota.Store(nil) // the refusal has later figures
		return r.end(ss)
	}
	return err
}

// A stream gives its handler the decision, and charges the messages that it receives.
type stream struct {
	grpc.ServerStream
	ctx         context.Context
	interceptor *Interceptor
	info        *grpc.StreamServerInfo
	opening     limiter.Decision
	refusal     atomic.Pointer[refusal]     // a handler may receive in another goroutine
	quota       atomic.Pointer[metadata.MD] // until it is in the header or the trailer
}

func (s *stream) Context() context.Context { return s.ctx }

func (s *stream) SendHeader(md metadata.MD) error {
	s.quotaToHeader()
	return s.ServerStream.SendHeader(md)
}

func (s *stream) SendMsg(message any) error {
	s.quotaToHeader()
	return s.ServerStream.SendMsg(message)
}

// quotaToHeader is called as late as it can be. A header that is set goes out before an error too,
// and the client then cannot retry.
func (s *stream) quotaToHeader() {
	if quota := s.quota.Swap(nil); quota != nil && s.SetHeader(*quota) != nil {
		s.SetTrailer(*quota) // the header has been sent by other means
	}
}

func (s *stream) quotaToTrailer() {
	if quota := s.quota.Swap(nil); quota != nil {
		s.SetTrailer(*quota)
	}
}

// RecvMsg charges after receiving, so that the end of the stream costs nothing. The one request of
// a client that does not stream was paid for when the stream opened.
func (s *stream) RecvMsg(message any) error {
	if r := s.refusal.Load(); r != nil {
		return r.err
	}
	in := s.interceptor
	err := s.ServerStream.RecvMsg(message)
	if err != nil || !in.config.PerMessage || !s.info.IsClientStream {
		return err
	}
	call := in.call(s.ctx, s.info.FullMethod, message).WithoutPlaces(s.opening)
	if call.Exempt() {
		return nil
	}
	if d := call.Decide(s.ctx, in.limiter, in.config.Shadow, false).Decision; in.refuses(d) {
		r := newRefusal(s.ctx, d)
		s.refusal.Store(r)
		return r.err
	}
	return nil
}
