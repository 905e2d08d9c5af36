package inflight

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

const (
	// grpcConnBytes is the buffers and stacks of a connection, and callBytes the state and stack of
	// a call with a message of up to unclaimedMessageBytes.
	grpcConnBytes         = 48 << 10
	callBytes             = 12 << 10
	unclaimedMessageBytes = 1 << 10

	// readBufferBytes holds dozens of ordinary calls.
	readBufferBytes = 8 << 10

	// streamWindowBytes is how much of a message a peer may send before it is asked for. HTTP/2
	// allows no less at the start of a connection.
	streamWindowBytes = 64 << 10

	// maxMetadataBytes bounds the headers of a call. Proxies pass on their clients' tracing headers,
	// so it is twice what they accept.
	maxMetadataBytes = 128 << 10
)

// A GRPCServer is a gRPC server whose calls stay within a Budget. Its methods each take one message,
// without compression, and interceptors are not called.
type GRPCServer struct {
	*grpc.Server
	budget          *Budget
	maxMessageBytes int
}

// NewGRPCServer returns a server that uses creds, and refuses messages above maxMessageBytes.
func (b *Budget) NewGRPCServer(creds credentials.TransportCredentials, maxMessageBytes int, options ...grpc.ServerOption) *GRPCServer {
	return &GRPCServer{budget: b, maxMessageBytes: maxMessageBytes, Server: grpc.NewServer(append(options,
		grpc.Creds(claimingCredentials{creds, b}),
		grpc.ReadBufferSize(readBufferBytes),
		grpc.StaticStreamWindowSize(streamWindowBytes),
		grpc.MaxHeaderListSize(maxMetadataBytes),
		// More than the budget holds, so that stalled calls are ended before they use up a connection.
		grpc.MaxConcurrentStreams(uint32(b.requests.limit/callBytes*3/2)),
	)...)}
}

// A Message can be received in place of a protocol buffer, by a handler that decodes it itself.
type Message struct {
	Bytes []byte
	Claim *Claim // it has room for Copies of Bytes
}

// RegisterService implements grpc.ServiceRegistrar.
func (s *GRPCServer) RegisterService(desc *grpc.ServiceDesc, service any) {
	bounded := *desc
	bounded.Methods, bounded.Streams = nil, slices.Clone(desc.Streams)
	for _, method := range desc.Methods {
		bounded.Streams = append(bounded.Streams, grpc.StreamDesc{
			StreamName: method.MethodName,
			Handler: func(service any, stream grpc.ServerStream) error {
				reply, err := method.Handler(service, stream.Context(), stream.RecvMsg, nil)
				if err != nil {
					return err
				}
				return stream.SendMsg(reply)
			},
		})
	}
	for i, stream := range bounded.Streams {
		bounded.Streams[i].Handler = s.claiming(stream.Handler)
	}
	s.Server.RegisterService(&bounded, service)
}

func (s *GRPCServer) claiming(handler grpc.StreamHandler) grpc.StreamHandler {
	return func(service any, stream grpc.ServerStream) error {
		c := &call{ServerStream: stream, maxMessageBytes: s.maxMessageBytes}
		c.transport = grpc.ServerTransportStreamFromContext(stream.Context()).(transportStream)
		from, _ := peer.FromContext(stream.Context())
		served := &from.LocalAddr.(localAddr).conn.claim.served
		c.claim.served.Store(served.Load())
		s.budget.open(&c.claim, &s.budget.requests, c, callBytes+Copies*c.transport.HeaderWireLength())
		defer c.claim.release()
		err := handler(service, c)
		if err == nil && !served.Load() {
			served.Store(true)
		}
		return err
	}
}

// A transportStream is what grpc-go's streams have beyond their documented interface, which cannot
// tell the size of a message before it is in memory, nor end a call from another goroutine. Every
// test that makes a call fails if a new version changes these methods.
type transportStream interface {
	HeaderWireLength() int
	ReadMessageHeader(header []byte) error
	Read(n int) (mem.BufferSlice, error)
	WriteStatus(*status.Status) error
}

// A call claims memory for its message before it reads it.
type call struct {
	grpc.ServerStream
	transport       transportStream
	maxMessageBytes int
	claim           Claim
	header          [5]byte // a flag for compression, and the length
}

func (c *call) Close() error {
	return c.transport.WriteStatus(status.New(codes.ResourceExhausted, ErrEnded.Error()))
}

func (c *call) RecvMsg(target any) error {
	message, err := c.receive()
	switch {
	case err == io.EOF || err == io.ErrUnexpectedEOF:
		return status.Error(codes.Internal, "the call ends before its message does")
	case err != nil:
		return err
	}
	if raw, ok := target.(*Message); ok {
		raw.Bytes, raw.Claim = message, &c.claim
	} else if err := proto.Unmarshal(message, target.(proto.Message)); err != nil {
		return status.Error(codes.Internal, err.Error())
	}
	return nil
}

func (c *call) receive() ([]byte, error) {
	if err := c.transport.ReadMessageHeader(c.header[:]); err != nil {
		return nil, err
	}
	length := binary.BigEndian.Uint32(c.header[1:])
	switch {
	case c.header[0] != 0:
		return nil, status.Error(codes.Internal, "the message is compressed")
	case int64(length) > int64(c.maxMessageBytes):
		return nil, status.Errorf(codes.ResourceExhausted, "grpc: received message larger than max (%d vs. %d)", length, c.maxMessageBytes)
	}
	n := int(length)
	if err := c.makeRoom(c.Context(), n); err != nil {
		return nil, err
	}
	pieces, err := c.transport.Read(n)
	if err != nil {
		return nil, err
	}
	defer pieces.Free()
	switch err := c.transport.ReadMessageHeader(c.header[:]); err {
	case io.EOF:
		return pieces.Materialize(), nil
	case nil:
		return nil, status.Error(codes.Internal, "the call has more than one message")
	default:
		return nil, err
	}
}

func (c *call) makeRoom(ctx context.Context, messageBytes int) error {
	if messageBytes <= unclaimedMessageBytes {
		return nil
	}
	// So much arrives even while the call waits for the rest.
	c.claim.granted = min(messageBytes, streamWindowBytes)
	c.claim.resize(callBytes + Copies*c.transport.HeaderWireLength() + c.claim.granted)
	return c.claim.Need(ctx, Copies*messageBytes)
}

// claimingCredentials give each connection a claim. A listener could too, but gRPC sets socket
// options only on a connection that it gets unwrapped.
type claimingCredentials struct {
	credentials.TransportCredentials
	budget *Budget
}

func (c claimingCredentials) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	claimed := &grpcConn{Conn: raw}
	c.budget.open(&claimed.claim, &c.budget.connections, claimed, grpcConnBytes)
	conn, info, err := c.TransportCredentials.ServerHandshake(claimed)
	if err != nil {
		claimed.Close()
	}
	return conn, info, err
}

// A grpcConn also claims what it has read since it last wrote, which may be the unfinished headers
// of a call that has no claim yet.
type grpcConn struct {
	net.Conn
	claim      Claim
	unanswered atomic.Int64
	backlog    bool // the last read has filled its buffer
}

// A localAddr leads from a call to its connection.
type localAddr struct {
	net.Addr
	conn *grpcConn
}

func (c *grpcConn) LocalAddr() net.Addr { return localAddr{c.Conn.LocalAddr(), c} }

func (c *grpcConn) Read(p []byte) (int, error) {
	if c.backlog {
		c.claim.budget.awaitWorkers()
	}
	n, err := c.Conn.Read(p)
	c.backlog = n == len(p)
	c.claim.touch()
	if unanswered := c.unanswered.Add(int64(n)); unanswered > readBufferBytes {
		c.claim.resize(grpcConnBytes + int(min(unanswered, 2*maxMetadataBytes)))
	}
	return n, err
}

func (c *grpcConn) Write(p []byte) (int, error) {
	if c.unanswered.Swap(0) > readBufferBytes {
		c.claim.resize(grpcConnBytes)
	}
	c.claim.writing.Store(1) // while it blocks, gRPC goes on reading calls and queues their answers
	defer c.claim.writing.Store(0)
	return c.Conn.Write(p)
}

func (c *grpcConn) Close() error {
	c.claim.release()
	return c.Conn.Close()
}
