package grpclimit

import (
	"context"
	"slices"
	"sync/atomic"

	"google.golang.org/grpc"

	"github.com/cellserver/cellserver/limiter/internal/middleware"
)

// Stream is a [grpc.StreamServerInterceptor]. It charges a stream when it opens, and its messages
// too if PerMessage is set.
func (in *Interceptor) Stream(
	server any, ss grpc.ServerStream, info *grpc.StreamServerInfo, handler grpc.StreamHandler,
) error {
	s := &stream{ServerStream: ss, ctx: ss.Context(), interceptor: in, info: info}
	if limits := in.limits(s.ctx, info.FullMethod, nil); len(limits) > 0 {
		permit, d := middleware.Acquire(s.ctx, in.limiter, limits, in.config.Shadow)
		defer permit.Release()
		if in.refuses(d) {
			return newRefusal(s.ctx, d).end(ss)
		}
		if !in.config.Shadow {
			_ = ss.SetHeader(quotaMetadata(d)) // fails if an earlier interceptor sent the header
		}
		s.ctx = middleware.NewContext(s.ctx, d, permit)
	}
	err := handler(server, s)
	if r := s.refusal.Load(); r != nil {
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
	refusal     atomic.Pointer[refusal] // a handler may receive in another goroutine
}

func (s *stream) Context() context.Context { return s.ctx }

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
	limits := slices.DeleteFunc(in.limits(s.ctx, s.info.FullMethod, message), middleware.IsConcurrency)
	if len(limits) == 0 {
		return nil
	}
	if _, d := middleware.Acquire(s.ctx, in.limiter, limits, in.config.Shadow); in.refuses(d) {
		r := newRefusal(s.ctx, d)
		s.refusal.Store(r)
		return r.err
	}
	return nil
}
