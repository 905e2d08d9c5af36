package persistence

import (
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

// With rdbcompression lz4 or zstd, Valkey 9.2 compresses a whole RDB file, and puts an envelope before it:
//
//	"VCS" | version | codec | 0 | contents | a frame of that codec     one byte each
//
// The checksum in the RDB file is then 0, and the frame's own takes its place. Nothing follows the frame.
// A master compresses only for a replica that asks for it, which we do not.
const (
	envelopeMagic   = "VCS"
	envelopeBytes   = 7
	envelopeVersion = 1
	envelopeOfRDB   = 1 // the contents
	codecLZ4        = 1
	codecZstd       = 2

	// maxZstdWindowBytes bounds the memory that a frame can ask for. It is what the format wants every
	// decoder to support, and four times what Valkey uses. An LZ4 block has at most as much.
	maxZstdWindowBytes = 8 << 20
)

// startsRDB reports whether a file's first five bytes are those of an RDB file.
func startsRDB(head string) bool {
	return head == rdbMagic || head == "VALKE" || (len(head) == len(rdbMagic) && head[:len(envelopeMagic)] == envelopeMagic)
}

// contents returns the input that has the RDB file: a decompressed one, or in itself.
func (in *rdbInput) contents() (*rdbInput, error) {
	envelope, err := in.next(envelopeBytes)
	if err != nil {
		return nil, err
	}
	if string(envelope[:len(envelopeMagic)]) != envelopeMagic {
		in.pos -= envelopeBytes
		return in, nil
	}
	switch [4]byte(envelope[len(envelopeMagic):]) {
	case [4]byte{envelopeVersion, codecLZ4, 0, envelopeOfRDB}:
		return newRDBInput(lz4.NewReader(in)), nil
	case [4]byte{envelopeVersion, codecZstd, 0, envelopeOfRDB}:
		// Without concurrency the decoder starts no goroutine, and so need not be closed.
		decoder, err := zstd.NewReader(in, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxZstdWindowBytes))
		return newRDBInput(decoder), err
	}
	return nil, fmt.Errorf("compression of the kind %x, %w", envelope[len(envelopeMagic):], errUnknownKind)
}

// Read passes the rest of a file to a decompressor.
func (in *rdbInput) Read(p []byte) (int, error) {
	if in.pos == in.end {
		if err := in.fill(); err == errTruncated {
			return 0, io.EOF
		} else if err != nil {
			return 0, err
		}
	}
	n := copy(p, in.buf[in.pos:in.end])
	in.pos += n
	return n, nil
}

// endFrame reads decompressed contents to their end, where the decompressor verifies its checksum.
func (in *rdbInput) endFrame() error {
	switch _, err := in.byte(); err {
	case errTruncated:
		return nil
	case nil:
		return errors.New("the compressed data goes on after the end of the RDB file")
	default:
		return err
	}
}
