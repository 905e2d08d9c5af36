package envoy

import (
	"errors"

	rls "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/gate"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/rules"
)

var errMalformed = errors.New("the request is not a RateLimitRequest")

// A message reads the fields of a protocol buffer in turn.
type message struct {
	rest []byte
	err  error

	// These describe the current field.
	tag     tag
	integer uint64
	bytes   []byte
}

// A tag is the number of a field and its wire type.
type tag uint64

const (
	varint    = tag(protowire.VarintType)
	delimited = tag(protowire.BytesType)
)

func (m *message) next() bool {
	if m.err != nil || len(m.rest) == 0 {
		return false
	}
	number, kind, n := protowire.ConsumeTag(m.rest)
	if n >= 0 {
		m.tag, m.rest = tag(protowire.EncodeTag(number, kind)), m.rest[n:]
		switch kind {
		case protowire.VarintType:
			m.integer, n = protowire.ConsumeVarint(m.rest)
		case protowire.BytesType:
			m.bytes, n = protowire.ConsumeBytes(m.rest)
		default:
			n = protowire.ConsumeFieldValue(number, kind, m.rest)
		}
	}
	if n < 0 {
		m.err = errMalformed
		return false
	}
	m.rest = m.rest[n:]
	return true
}

// decodeRequest reads an envoy.service.ratelimit.v3.RateLimitRequest. Fields that it does not know
// are skipped.
func decodeRequest(b []byte) (req gate.Request, err error) {
	m := message{rest: b}
	for m.next() {
		switch m.tag {
		case 1<<3 | delimited:
			req.Domain = string(m.bytes)
		case 2<<3 | delimited:
			if len(req.Descriptors) == rules.MaxDescriptors {
				return req, gate.ErrDescriptors
			}
			if req.Descriptors == nil {
				req.Descriptors = make([]gate.Descriptor, 0, 4)
			}
			req.Descriptors = append(req.Descriptors, gate.Descriptor{})
			m.err = decodeDescriptor(m.bytes, &req.Descriptors[len(req.Descriptors)-1])
		case 3<<3 | varint:
			req.Hits = uint32(m.integer)
		}
	}
	return req, m.err
}

func decodeDescriptor(b []byte, d *gate.Descriptor) error {
	m := message{rest: b}
	for m.next() {
		switch m.tag {
		case 1<<3 | delimited:
			if len(d.Entries) == rules.MaxEntries {
				return gate.ErrEntries
			}
			d.Entries = append(d.Entries, rules.Entry{})
			m.err = decodeEntry(m.bytes, &d.Entries[len(d.Entries)-1])
		case 2<<3 | delimited:
			if d.Override == nil {
				d.Override = &gate.Override{Unit: unitName(0)}
			}
			m.err = decodeOverride(m.bytes, d.Override)
		case 3<<3 | delimited:
			d.OwnHits, m.err = true, decodeWrapper(m.bytes, &d.Hits)
		case 4<<3 | varint:
			d.Negative = m.integer != 0
		}
	}
	return m.err
}

func decodeEntry(b []byte, e *rules.Entry) error {
	m := message{rest: b}
	for m.next() {
		switch m.tag {
		case 1<<3 | delimited:
			e.Key = string(m.bytes)
		case 2<<3 | delimited:
			e.Value = string(m.bytes)
		}
	}
	return m.err
}

func decodeOverride(b []byte, o *gate.Override) error {
	m := message{rest: b}
	for m.next() {
		switch m.tag {
		case 1<<3 | varint:
			o.Count = uint32(m.integer)
		case 2<<3 | varint:
			o.Unit = unitName(int32(m.integer))
		case 3<<3 | delimited:
			m.err = decodeWrapper(m.bytes, &o.Multiplier)
		}
	}
	return m.err
}

// decodeWrapper reads a google.protobuf.UInt32Value or UInt64Value.
func decodeWrapper[T uint32 | uint64](b []byte, value *T) error {
	m := message{rest: b}
	for m.next() {
		if m.tag == 1<<3|varint {
			*value = T(m.integer)
		}
	}
	return m.err
}

// unitName names the unit of an override. A response's units have the same numbers.
func unitName(number int32) string { return rls.RateLimitResponse_RateLimit_Unit_name[number] }
