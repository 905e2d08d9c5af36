package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	commonv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/cellserver/cellserver/internal/testenv"
)

// grpcClient is the Library of the jobs of mode cellgate.
const grpcClient = "grpc"

const (
	gateConnections = 2 // as from an Envoy with two workers

	// limitedEvery is the distance between a caller's calls on limitedKey while the store is stopped.
	limitedEvery = 16

	// clientWindowBytes is a fixed flow control window, so that the client sends no pings to size it.
	clientWindowBytes = 1 << 20
)

// gateCalls is what the client saw of one load.
type gateCalls struct {
	Calls                int
	Took, P50, P99, P999 time.Duration
	// Limited counts the calls on limitedKey, and LimitedAllowed those of them that passed.
	Limited, LimitedAllowed int
}

// A gateRequest is an encoded RateLimitRequest.
type gateRequest struct {
	encoded     []byte
	descriptors int
	limited     bool // it may be refused
}

// A gateScript gives a caller its request number n, and false when that caller is done. It may wait.
type gateScript func(caller, n int) (gateRequest, bool)

// callGate is the client process of mode cellgate. A job without a Duration calls each user once.
func (j job) callGate(ctx context.Context) (calls gateCalls, err error) {
	debug.SetGCPercent(800) // the client's collections would show as the service's latency
	conns := make([]*grpc.ClientConn, gateConnections)
	for i := range conns {
		conns[i], err = grpc.NewClient("passthrough:///"+testenv.Address(j.Port), grpc.WithNoProxy(),
			grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithDisableRetry(),
			grpc.WithStaticStreamWindowSize(clientWindowBytes), grpc.WithStaticConnWindowSize(clientWindowBytes),
			grpc.WithDefaultCallOptions(grpc.ForceCodec(rawCodec{})))
		if err != nil {
			return calls, err
		}
		defer conns[i].Close()
	}
	l := gateLoad{descriptors: 1}
	if i := slices.IndexFunc(gateLoads, func(l gateLoad) bool { return l.name == j.Load }); i >= 0 {
		l = gateLoads[i]
	}
	requests := make([]gateRequest, j.Keys)
	for user := range requests {
		requests[user] = l.request(user, j.Routes)
	}
	if j.Duration == 0 {
		return runScript(ctx, conns, eachOnce(len(requests), func(i int) gateRequest { return requests[i] }))
	}
	if _, err := runScript(ctx, conns, atRandom(requests, time.Duration(warmUpShare*float64(j.Duration)))); err != nil {
		return calls, err
	}
	if j.Load == outageLoad || j.Load == floodLoad {
		if err := announce(eventStop); err != nil {
			return calls, err
		}
		if j.Load == floodLoad {
			return runScript(ctx, conns, withLimited(newKeys(j.Distinct)))
		}
		return runScript(ctx, conns, paced(j.Rate, withLimited(atRandom(requests, j.Duration))))
	}
	if err := announce(eventBegin); err != nil {
		return calls, err
	}
	if calls, err = runScript(ctx, conns, atRandom(requests, j.Duration)); err != nil {
		return calls, err
	}
	return calls, announce(eventEnd)
}

// request returns the call of a user. Each has counters of its own, however many routes there are.
func (l gateLoad) request(user, routes int) gateRequest {
	id := fmt.Sprintf("%010d", user)
	if routes > 0 {
		route := strings.ReplaceAll(fmt.Sprintf(l.route, user%routes), "*", "items")
		return encodeRequest([]string{"route", route, "user", id})
	}
	var descriptors [][]string
	for _, key := range gateKeys[:l.descriptors] {
		descriptors = append(descriptors, []string{key, id})
	}
	return encodeRequest(descriptors...)
}

// encodeRequest takes each descriptor as keys and values in turn.
func encodeRequest(descriptors ...[]string) gateRequest {
	request := &rlsv3.RateLimitRequest{Domain: "api"}
	for _, words := range descriptors {
		descriptor := &commonv3.RateLimitDescriptor{}
		for pair := range slices.Chunk(words, 2) {
			descriptor.Entries = append(descriptor.Entries, &commonv3.RateLimitDescriptor_Entry{Key: pair[0], Value: pair[1]})
		}
		request.Descriptors = append(request.Descriptors, descriptor)
	}
	encoded, err := proto.Marshal(request)
	if err != nil {
		panic(err) // only a string that is not UTF-8 fails
	}
	return gateRequest{encoded: encoded, descriptors: len(descriptors)}
}

// eachOnce divides count requests among the callers.
func eachOnce(count int, request func(i int) gateRequest) gateScript {
	return func(caller, n int) (gateRequest, bool) {
		if i := n*manyCallers + caller; i < count {
			return request(i), true
		}
		return gateRequest{}, false
	}
}

// atRandom draws requests from now on for a time, and at least one for each caller.
func atRandom(requests []gateRequest, d time.Duration) gateScript {
	end := time.Now().Add(d)
	return func(_, n int) (gateRequest, bool) {
		return requests[rand.IntN(len(requests))], n == 0 || time.Until(end) > 0
	}
}

// newKeys makes calls of three descriptors that have never been seen, until there were count.
func newKeys(count int) gateScript {
	l := gateLoad{descriptors: len(gateKeys)}
	template := l.request(0, 0)
	return eachOnce((count+l.descriptors-1)/l.descriptors, func(i int) gateRequest {
		request := template
		request.encoded = bytes.ReplaceAll(template.encoded, []byte("0000000000"), fmt.Appendf(nil, "n%09d", i%1e9))
		return request
	})
}

// withLimited puts calls on limitedKey between those of a script.
func withLimited(script gateScript) gateScript {
	limited := encodeRequest([]string{limitedKey, "mallory"})
	limited.limited = true
	return func(caller, n int) (gateRequest, bool) {
		if n%limitedEvery == limitedEvery-1 {
			return limited, true
		}
		return script(caller, n-n/limitedEvery)
	}
}

// paced has the callers together make rate calls a second, from now on.
func paced(rate int, script gateScript) gateScript {
	began := time.Now()
	return func(caller, n int) (gateRequest, bool) {
		time.Sleep(time.Duration(n*manyCallers+caller)*time.Second/time.Duration(rate) - time.Since(began))
		return script(caller, n)
	}
}

// runScript times every call from when it is made, as Envoy's timeout does, and checks every reply.
func runScript(ctx context.Context, conns []*grpc.ClientConn, script gateScript) (gateCalls, error) {
	timed, counted := make([][]time.Duration, manyCallers), make([]gateCalls, manyCallers)
	began := time.Now()
	err := runCallers(ctx, manyCallers, func(ctx context.Context, caller int) error {
		var reply []byte
		for n := 0; ; n++ {
			request, ok := script(caller, n)
			if !ok {
				return nil
			}
			from := time.Now()
			err := conns[caller%len(conns)].Invoke(ctx, rlsv3.RateLimitService_ShouldRateLimit_FullMethodName, &request.encoded, &reply)
			if err != nil {
				return err
			}
			timed[caller] = append(timed[caller], time.Since(from))
			allowed, err := request.check(reply)
			if err != nil {
				return err
			}
			if request.limited {
				counted[caller].Limited++
				if allowed {
					counted[caller].LimitedAllowed++
				}
			}
		}
	})
	if err != nil {
		return gateCalls{}, err
	}
	calls := gateCalls{Took: time.Since(began)}
	for _, c := range counted {
		calls.Limited += c.Limited
		calls.LimitedAllowed += c.LimitedAllowed
	}
	all := slices.Concat(timed...)
	calls.P50, calls.P99 = medianAndP99(all)
	calls.Calls, calls.P999 = len(all), percentile(all, 0.999)
	return calls, nil
}

// check makes sure that each descriptor has met a rule, and that only limitedKey is refused. It
// reads the wire format, which costs a fraction of decoding the reply.
func (r gateRequest) check(reply []byte) (allowed bool, err error) {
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
	allowed = code == uint64(rlsv3.RateLimitResponse_OK)
	if matched == r.descriptors && (allowed || r.limited && code == uint64(rlsv3.RateLimitResponse_OVER_LIMIT)) {
		return allowed, nil
	}
	var response rlsv3.RateLimitResponse
	err = proto.Unmarshal(reply, &response)
	return false, errors.Join(fmt.Errorf("unexpected reply {%v}", &response), err)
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
