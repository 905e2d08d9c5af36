package main

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"

	commonv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

const (
	gateConnections = 2 // as from an Envoy with two workers

	// clientWindowBytes is a fixed flow control window, so that the client sends no pings to size it.
	clientWindowBytes = 1 << 20
)

// viaGRPC sends requests that are encoded beforehand, so that the callers are faster than the service.
func (j job) viaGRPC() (_ decider, err error) {
	debug.SetGCPercent(800) // the client's collections would leave the service idle
	conns := make([]*grpc.ClientConn, gateConnections)
	for i := range conns {
		conns[i], err = grpc.NewClient("passthrough:///"+j.URL, grpc.WithNoProxy(),
			grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithDisableRetry(),
			grpc.WithStaticStreamWindowSize(clientWindowBytes), grpc.WithStaticConnWindowSize(clientWindowBytes),
			grpc.WithDefaultCallOptions(grpc.ForceCodec(rawCodec{})))
		if err != nil {
			return nil, err
		}
	}
	requests := make([][]byte, j.Keys)
	for user := range requests {
		entries := []*commonv3.RateLimitDescriptor_Entry{{Key: "user", Value: fmt.Sprintf("%010d", user)}}
		request := &rlsv3.RateLimitRequest{Domain: "api", Descriptors: []*commonv3.RateLimitDescriptor{{Entries: entries}}}
		if requests[user], err = proto.Marshal(request); err != nil {
			return nil, err
		}
	}
	return func(ctx context.Context, caller, user int) error {
		var reply []byte
		err := conns[caller%len(conns)].Invoke(ctx, rlsv3.RateLimitService_ShouldRateLimit_FullMethodName, &requests[user], &reply)
		if err != nil {
			return err
		}
		return checkGateReply(reply)
	}, nil
}

// checkGateReply makes sure that the descriptor has met a rule, and that the call is allowed. It reads
// the wire format, which costs a fraction of decoding the reply.
func checkGateReply(reply []byte) error {
	const overallCode, statuses, currentLimit = 1, 2, 2 // field numbers
	var code uint64
	matched := 0
	eachField(reply, func(number protowire.Number, value []byte) {
		switch number {
		case overallCode:
			code, _ = protowire.ConsumeVarint(value)
		case statuses:
			status, _ := protowire.ConsumeBytes(value)
			eachField(status, func(number protowire.Number, _ []byte) {
				if number == currentLimit {
					matched++
				}
			})
		}
	})
	if matched == 1 && code == uint64(rlsv3.RateLimitResponse_OK) {
		return nil
	}
	var response rlsv3.RateLimitResponse
	err := proto.Unmarshal(reply, &response)
	return errors.Join(fmt.Errorf("unexpected reply {%v}", &response), err)
}

// eachField visits the fields of a message, up to the first that is malformed.
func eachField(message []byte, visit func(number protowire.Number, value []byte)) {
	for len(message) > 0 {
		number, _, length := protowire.ConsumeField(message)
		if length < 0 {
			return
		}
		visit(number, message[protowire.SizeTag(number):length])
		message = message[length:]
	}
}

// rawCodec passes messages as they are on the wire, each as a *[]byte.
type rawCodec struct{}

func (rawCodec) Name() string { return "proto" }

func (rawCodec) Marshal(message any) ([]byte, error) { return *message.(*[]byte), nil }

func (rawCodec) Unmarshal(data []byte, message any) error {
	*message.(*[]byte) = data
	return nil
}
