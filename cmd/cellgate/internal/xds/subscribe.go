package xds

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"time"

	core "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	discovery "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/rules"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/settings"
)

const (
	typeURL = "type.googleapis.com/ratelimit.config.ratelimit.v3.RateLimitConfig"

	// defaultMaxMessageBytes is above gRPC's 4 MiB, since one response has all the rules.
	defaultMaxMessageBytes = 64 << 20

	// pingInterval is the shortest that gRPC servers tolerate by default. TCP's keepalive notices
	// a lost host sooner; the pings are for a server that hangs, or is lost behind a proxy.
	pingInterval = 5 * time.Minute

	// stableAfter is how long a stream must last for its end to count as a new outage. A server that
	// drops every stream at once thus meets a growing backoff.
	stableAfter = 10 * time.Second
)

// A subscriber is the state that outlasts a stream.
type subscriber struct {
	config settings.XDS
	log    *slog.Logger
	apply  func([]*rules.File, error) error

	accepted  string     // the version of the rules in use
	rejection *rejection // of the last response, if it was rejected
	down      bool       // an outage has been logged
}

// Subscribe receives rules until ctx ends, and connects again whenever it has to.
//
// It calls apply, never concurrently, with the files of each response or with what is wrong with
// them. If either is an error, the response is rejected, and the server is told why. A rejected
// response that the server merely repeats is not passed to apply again.
func Subscribe(ctx context.Context, config settings.XDS, log *slog.Logger, apply func([]*rules.File, error) error) {
	s := &subscriber{config: config, log: log.With("server", config.Address), apply: apply}
	least := cmp.Or(config.MinBackoff, time.Second)
	wait := backoff{least: least, most: max(least, cmp.Or(config.MaxBackoff, 30*time.Second)), jitter: config.Jitter}
	for {
		opened, err := s.connect(ctx)
		if ctx.Err() != nil {
			return
		}
		if !opened.IsZero() && time.Since(opened) >= stableAfter {
			wait.reset()
		}
		if s.down {
			s.log.Debug("the xDS server is still unavailable", "error", err)
		} else {
			s.log.Warn("the xDS server is unavailable; the rules stay as they are", "error", err)
		}
		s.down = true
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait.next()):
		}
	}
}

// connect runs one stream to its end, and returns when it was opened, if it was. Each stream has a
// connection of its own, so that gRPC's backoff does not add to ours and names are resolved afresh.
func (s *subscriber) connect(ctx context.Context) (opened time.Time, err error) {
	nodeMetadata, err := structpb.NewStruct(s.config.NodeMetadata)
	if err != nil {
		return opened, fmt.Errorf("node metadata: %w", err)
	}
	conn, err := s.newConn()
	if err != nil {
		return opened, err
	}
	defer conn.Close()

	ctx, cancel := context.WithCancel(metadata.NewOutgoingContext(ctx, metadata.New(s.config.Headers)))
	defer cancel()
	stream, err := discovery.NewAggregatedDiscoveryServiceClient(conn).StreamAggregatedResources(ctx)
	if err != nil {
		return opened, err
	}
	opened = time.Now()
	return opened, s.exchange(ctx, stream, &core.Node{Id: s.config.NodeID, Metadata: nodeMetadata, UserAgentName: "cellgate"})
}

func (s *subscriber) newConn() (*grpc.ClientConn, error) {
	transport := insecure.NewCredentials()
	if s.config.TLS != nil {
		transport = credentials.NewTLS(s.config.TLS)
	}
	options := []grpc.DialOption{
		grpc.WithTransportCredentials(transport),
		grpc.WithDisableServiceConfig(),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: pingInterval}),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(cmp.Or(s.config.MaxMessageBytes, defaultMaxMessageBytes))),
	}
	if strings.HasPrefix(s.config.Address, "unix:") {
		return grpc.NewClient(s.config.Address, options...)
	}
	// The dialer of gRPC would leave TCP's keepalive at the system's two hours.
	dialer := net.Dialer{KeepAlive: 10 * time.Second}
	options = append(options, grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
		return dialer.DialContext(ctx, "tcp", address)
	}))
	return grpc.NewClient("passthrough:///"+strings.TrimPrefix(s.config.Address, "dns:///"), options...)
}
