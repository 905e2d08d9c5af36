package envoy

import (
	"errors"
	"reflect"
	"testing"

	common "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	rls "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/gate"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/rules"
)

func parse(t testing.TB, text string) *rls.RateLimitRequest {
	t.Helper()
	var req rls.RateLimitRequest
	if err := protojson.Unmarshal([]byte(text), &req); err != nil {
		t.Fatal(err)
	}
	return &req
}

func wire(t testing.TB, req *rls.RateLimitRequest) []byte {
	t.Helper()
	b, err := proto.Marshal(req)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// FuzzDecodeRequest compares the decoder with the generated one.
func FuzzDecodeRequest(f *testing.F) {
	f.Add(wire(f, parse(f, `{"domain":"d","hitsAddend":3,"descriptors":[{"entries":[{"key":"a","value":"b"},{}]},
		{"hitsAddend":0},{"hitsAddend":"18446744073709551615","isNegativeHits":true},{"limit":{}},
		{"limit":{"requestsPerUnit":5,"unit":"YEAR","unitMultiplier":30}}]}`)))
	f.Add([]byte("\x12\x08\x1a\x02\x08\x05\x1a\x00\x2b\x2c\x0d1234"))
	f.Fuzz(func(t *testing.T, b []byte) {
		got, err := decodeRequest(b)
		var generated rls.RateLimitRequest
		if proto.Unmarshal(b, &generated) != nil || errors.Is(err, gate.ErrDescriptors) || errors.Is(err, gate.ErrEntries) {
			return
		}
		want := gate.Request{Domain: generated.Domain, Hits: generated.HitsAddend}
		for _, g := range generated.Descriptors {
			d := gate.Descriptor{OwnHits: g.HitsAddend != nil, Hits: g.HitsAddend.GetValue(), Negative: g.IsNegativeHits}
			for _, e := range g.Entries {
				d.Entries = append(d.Entries, rules.Entry{Key: e.Key, Value: e.Value})
			}
			if l := g.Limit; l != nil {
				d.Override = &gate.Override{Count: l.RequestsPerUnit, Unit: unitName(int32(l.Unit)), Multiplier: l.UnitMultiplier.GetValue()}
			}
			want.Descriptors = append(want.Descriptors, d)
		}
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("got %+v, %v; want %+v", got, err, want)
		}
	})
}

// A new field in Envoy's protocol needs a decision, and the generated types do not show it.
func TestDecoderKnowsEveryField(t *testing.T) {
	for message, want := range map[proto.Message]int{
		&rls.RateLimitRequest{}: 3, &common.RateLimitDescriptor{}: 4,
		&common.RateLimitDescriptor_Entry{}: 2, &common.RateLimitDescriptor_RateLimitOverride{}: 3,
	} {
		if d := message.ProtoReflect().Descriptor(); d.Fields().Len() != want {
			t.Errorf("%s has %d fields, and the decoder reads %d", d.Name(), d.Fields().Len(), want)
		}
	}
}

func TestDecodingStopsAtTheBounds(t *testing.T) {
	sized := func(descriptors, entries int) []byte {
		d := &common.RateLimitDescriptor{Entries: make([]*common.RateLimitDescriptor_Entry, entries)}
		req := &rls.RateLimitRequest{}
		for range descriptors {
			req.Descriptors = append(req.Descriptors, d)
		}
		return wire(t, req)
	}
	for _, c := range []struct {
		request []byte
		want    error
	}{
		{sized(rules.MaxDescriptors, rules.MaxEntries), nil},
		{sized(rules.MaxDescriptors+1, 0), gate.ErrDescriptors},
		{sized(1, rules.MaxEntries+1), gate.ErrEntries},
		{[]byte("\x12\x03\x0a\x05a"), errMalformed},
	} {
		if _, err := decodeRequest(c.request); err != c.want {
			t.Errorf("got %v, want %v", err, c.want)
		}
	}
}
