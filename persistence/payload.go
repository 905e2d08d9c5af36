package persistence

import (
	"bytes"
	"encoding/binary"
	"errors"
	"strings"
)

// The payload that DUMP returns and RESTORE takes is the value as in an RDB file, followed by a footer:
//
//	type byte | value | version uint16 | CRC64 of all before it uint64     little endian
const (
	payloadFooterBytes = 2 + 8
	// payloadVersion is Redis 7.0's. Receivers accept every version up to their own.
	payloadVersion = 10
	// maxPayloadVersion is the newest version whose strings are known to look the same, that of Redis 8.12. Since version 9,
	// Valkey counts from minValkeyVersion.
	maxPayloadVersion = 17
	minValkeyVersion  = 80
	maxValkeyVersion  = 81
)

// ErrPayload is for a payload that is damaged or of an unknown version; the reply is Redis's.
var ErrPayload = errors.New("ERR DUMP payload version or checksum are wrong")

// The errors for sound payloads that do not hold a limiter key.
const notTAT = "ERR the value is not a TAT: "

var (
	// ErrNotTAT is for a value of another type, or a string that is not a TAT.
	ErrNotTAT = errors.New(notTAT + "a limiter key holds a decimal number of Unix nanoseconds and nothing else")
	// ErrNoExpiry is for a TAT without an expiry.
	ErrNoExpiry = errors.New(notTAT + "a limiter key has an expiry, which is its TAT, and this one has none")
	// ErrOtherExpiry is for a TAT with another expiry.
	ErrOtherExpiry = errors.New(notTAT + "a limiter key expires when its TAT is reached, and this one does not. Do the servers' clocks agree?")
)

// The errors of ParseStringPayload for sound payloads.
var (
	// ErrNotString is for a value of another type.
	ErrNotString = errors.New("ERR the value is not a string, which is the only type that this server has")
	// ErrStringTooLong is for a string that is longer than the caller can keep.
	ErrStringTooLong = errors.New("ERR the string is too long")
)

// AppendPayload appends DUMP's reply for a key with this TAT: byte for byte what Redis 7.0 returns for redis-cell's key.
func AppendPayload(dst []byte, tatNanos int64) []byte {
	return appendFooter(appendTAT(append(dst, typeString), tatNanos), len(dst))
}

// AppendStringPayload appends DUMP's reply for a key with any value. Unlike Redis it never compresses.
func AppendStringPayload(dst, value []byte) []byte {
	return appendFooter(appendString(append(dst, typeString), value), len(dst))
}

// appendFooter completes the payload that begins at dst[start].
func appendFooter(dst []byte, start int) []byte {
	dst = binary.LittleEndian.AppendUint16(dst, payloadVersion)
	return binary.LittleEndian.AppendUint64(dst, updateCRC(0, dst[start:]))
}

// ParsePayload reads a payload written by AppendPayload, by any Redis up to 8.12 or by Valkey up to 9.2, for a limiter key that
// expires at expiryMillis, which is [NoExpiry] if it never does. If the key has expired, the TAT is 0, whatever the payload
// held. The errors are ErrPayload and those for other keys.
func ParsePayload(payload []byte, expiryMillis, nowNanos int64) (tatNanos int64, err error) {
	value, err := payloadString(payload)
	if err == ErrPayload {
		return 0, err
	}
	tatNanos, v := judge(value, expiryMillis, nowNanos)
	switch {
	case v == alive:
		return tatNanos, nil
	case v == hasExpired:
		return 0, nil
	case tatNanos == 0:
		return 0, ErrNotTAT
	case expiryMillis == NoExpiry:
		return 0, ErrNoExpiry
	}
	return 0, ErrOtherExpiry
}

// payloadString returns the string in a payload. For another type, or a string longer than any TAT, the error is ErrNotTAT.
func payloadString(payload []byte) (value []byte, err error) {
	if value, err = ParseStringPayload(payload, maxTATBytes); err != nil && err != ErrPayload {
		err = ErrNotTAT
	}
	return value, err
}

// ParseStringPayload returns the string in a payload of the same writers as ParsePayload reads, if it
// has at most maxBytes, which must not exceed MaxKeyBytes. The errors are ErrPayload, ErrNotString and
// ErrStringTooLong.
func ParseStringPayload(payload []byte, maxBytes int) (value []byte, err error) {
	end := len(payload) - payloadFooterBytes
	if end < 1 {
		return nil, ErrPayload
	}
	footer := payload[end:]
	version := binary.LittleEndian.Uint16(footer)
	known := version <= maxPayloadVersion || version >= minValkeyVersion && version <= maxValkeyVersion
	if !known || binary.LittleEndian.Uint64(footer[2:]) != updateCRC(0, payload[:len(payload)-8]) {
		return nil, ErrPayload
	}
	in := payloadInput(payload)
	kind, err := in.payloadType()
	if err != nil {
		return nil, ErrPayload
	}
	if kind != typeString {
		return nil, ErrNotString
	}
	value, tooLong, err := in.string(maxBytes)
	if err != nil || in.consumed() != int64(end) {
		return nil, ErrPayload
	}
	if tooLong {
		return nil, ErrStringTooLong
	}
	return value, nil
}

// isBitmapPayload reports whether a payload, which ParseStringPayload has refused as no string, holds a typeBitmap.
func isBitmapPayload(payload []byte) bool {
	kind, err := payloadInput(payload).payloadType()
	return err == nil && kind == typeBitmap
}

// payloadInput reads a payload without its footer.
func payloadInput(payload []byte) *rdbInput {
	body := payload[:len(payload)-payloadFooterBytes]
	// The buffer needs room for the value and for the read that finds its end, and no more.
	return &rdbInput{source: bytes.NewReader(body), buf: make([]byte, min(len(body)+1, inputBytes)), refilled: func(int64) error { return nil }}
}

// payloadType reads the type of a payload's value.
func (in *rdbInput) payloadType() (kind byte, err error) {
	if kind, err = in.byte(); err != nil || kind != opKeyMetadata {
		return kind, err
	}
	if err = in.skipKeyMetadata(); err != nil {
		return 0, err
	}
	return in.byte()
}

// IsNotTATReply reports whether another server has refused RESTORE because it keeps only TATs. Such a reply has
// no code of its own, so only its text can tell. A client library may have removed its "ERR".
func IsNotTATReply(reply string) bool {
	return strings.HasPrefix(strings.TrimPrefix(reply, "ERR "), "the value is not a TAT")
}
