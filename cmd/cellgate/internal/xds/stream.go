package xds

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"time"

	core "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	discovery "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc/codes"
)

const (
	// A server may answer a NACK with the same response, as go-control-plane's cache does. Each
	// further NACK waits longer, but not long: corrected rules can only be sent in answer to one.
	minRepeatWait = 50 * time.Millisecond
	maxRepeatWait = time.Second

	// maxDetailBytes keeps a NACK far below the size that servers accept.
	maxDetailBytes = 8 << 10
)

type stream = discovery.AggregatedDiscoveryService_StreamAggregatedResourcesClient

// A rejection is a response that was refused, and why.
type rejection struct {
	version   string
	resources [][]byte // sorted
	detail    *status.Status
}

// exchange subscribes, and answers each response until the stream fails.
func (s *subscriber) exchange(ctx context.Context, stream stream, node *core.Node) error {
	repeats := backoff{least: minRepeatWait, most: maxRepeatWait}

	// The first request names no version. A server that has restarted may use the same version for
	// other rules, as Envoy Gateway's counter does, and would then withhold them.
	request := &discovery.DiscoveryRequest{Node: node, TypeUrl: typeURL}
	for {
		// If the stream has ended, it is Recv that tells why.
		if err := stream.Send(request); err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		response, err := receive(stream)
		if err != nil {
			return err
		}
		if s.down {
			s.log.Info("the xDS server is available again")
			s.down = false
		}
		if repeated := s.handle(response); !repeated {
			repeats.reset()
		} else {
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-time.After(repeats.next()):
			}
		}
		request = &discovery.DiscoveryRequest{Node: node, TypeUrl: typeURL, VersionInfo: s.accepted, ResponseNonce: response.Nonce}
		if s.rejection != nil {
			request.ErrorDetail = s.rejection.detail
		}
	}
}

// receive skips responses of other types, which must not pass for an empty set of rules.
func receive(stream stream) (*discovery.DiscoveryResponse, error) {
	for {
		response, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return nil, errors.New("the server ended the stream")
		}
		if err != nil || response.TypeUrl == typeURL {
			return response, err
		}
	}
}

// handle applies or rejects a response, and reports whether it had just been rejected.
func (s *subscriber) handle(response *discovery.DiscoveryResponse) (repeated bool) {
	resources := make([][]byte, len(response.Resources))
	for i, resource := range response.Resources {
		resources[i] = resource.GetValue()
	}
	slices.SortFunc(resources, bytes.Compare)
	if r := s.rejection; r != nil && r.version == response.VersionInfo && slices.EqualFunc(r.resources, resources, bytes.Equal) {
		return true
	}

	files, err := convert(response.Resources)
	if err = cmp.Or(s.apply(files, err), err); err == nil {
		s.accepted, s.rejection = response.VersionInfo, nil
		return false
	}
	message := err.Error()
	message = strings.ToValidUTF8(message[:min(len(message), maxDetailBytes)], "")
	s.rejection = &rejection{response.VersionInfo, resources, &status.Status{Code: int32(codes.InvalidArgument), Message: message}}
	return false
}
