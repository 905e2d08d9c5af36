package persistence

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"

	"github.com/cellserver/cellserver/internal/sys/vfs/vfstest"
)

// compressedFiles returns an RDB file of these parts as Valkey 9.2 writes it with each codec.
func compressedFiles(t *testing.T, parts string) map[string][]byte {
	plain := "VALKEY081" + parts + "\xff" + strings.Repeat("\x00", 8)
	inLZ4, inZstd := bytes.NewBufferString("VCS\x01\x01\x00\x01"), bytes.NewBufferString("VCS\x01\x02\x00\x01")
	lz4Writer := lz4.NewWriter(inLZ4)
	must(t, lz4Writer.Apply(lz4.BlockSizeOption(lz4.Block64Kb), lz4.BlockChecksumOption(true)))
	zstdWriter, err := zstd.NewWriter(inZstd)
	must(t, err)
	for _, w := range []io.WriteCloser{lz4Writer, zstdWriter} {
		_, err := io.WriteString(w, plain)
		must(t, errors.Join(err, w.Close()))
	}
	return map[string][]byte{"lz4": inLZ4.Bytes(), "zstd": inZstd.Bytes()}
}

func TestCompressedFilesLoad(t *testing.T) {
	const keys = 10_000 // more than inputBytes
	var parts strings.Builder
	for i := range keys {
		parts.WriteString(entryOf(fmt.Sprint("key", i), later+int64(i)))
	}
	for codec, file := range compressedFiles(t, parts.String()+"\x01\x04list\x01\x01a") {
		entries, found, size, err := readAll(file, RDBOptions{NowNanos: now})
		if err != nil || len(entries) != keys || found.OtherTypes != 1 || size != int64(len(file)) {
			t.Fatalf("%s: %d entries, %d of other types, %d bytes of %d, %v", codec, len(entries), found.OtherTypes, size, len(file), err)
		}
		base := newState()
		if _, err := LoadLog(logOf(t, string(file)), loadOptions, base); err != nil || base.tats[place{0, "key7"}] != later+7 {
			t.Errorf("%s in an AOF: %d keys, %v", codec, len(base.tats), err)
		}
	}
}

func TestCompressedFileTellsItsTime(t *testing.T) {
	for codec, file := range compressedFiles(t, "\xfa\x05ctime\x0a1800000000") {
		if r, err := readMetadata(bytes.NewReader(file)); err != nil || r.found.ClockNanos != 1_800_000_000*second {
			t.Errorf("%s: the clock is %d, %v", codec, r.found.ClockNanos, err)
		}
	}
}

// TestCompressedFilesWithFaults: the RDB file has no checksum, so the frame must find each fault.
func TestCompressedFilesWithFaults(t *testing.T) {
	for codec, file := range compressedFiles(t, entryOf("k", later)) {
		for i := range file {
			if _, _, _, err := readAll(file[:i], RDBOptions{}); !errors.Is(err, ErrDamage) {
				t.Errorf("%s cut to %d bytes of %d: %v", codec, i, len(file), err)
			}
			changed := bytes.Clone(file)
			changed[i] ^= 1
			entries, _, _, err := readAll(changed, RDBOptions{NowNanos: now})
			if !errors.Is(err, ErrDamage) && (err != nil || len(entries) != 1 || entries[0] != entry{0, "k", later}) {
				t.Errorf("%s with byte %d changed: %v, %v", codec, i, entries, err)
			}
		}
		if _, _, _, err := readAll(append(file, respOf("DEL k")...), RDBOptions{}); !errors.Is(err, ErrDamage) {
			t.Errorf("%s with a command after it: %v", codec, err)
		}
		errDisk := errors.New("the disk fails")
		_, _, err := ReadRDB(io.MultiReader(bytes.NewReader(file[:20]), iotest.ErrReader(errDisk)), RDBOptions{}, newState())
		if !errors.Is(err, errDisk) || errors.Is(err, ErrDamage) {
			t.Errorf("%s on a failing disk: %v", codec, err)
		}
	}
}

func TestLaterKindsOfValkeyAreNoDamage(t *testing.T) {
	for file, want := range map[string]string{
		"VCS\x01\x03\x00\x01frame":                   "compression of the kind 01030001",
		string(valkeyFile("\xf2" + respOf("DEL k"))): "BGSAVE",
	} {
		disk := vfstest.NewDisk(1)
		putFile(t, disk, ".", "dump.rdb", file)
		_, err := LoadSnapshot(disk, "dump.rdb", checkOptions, newState())
		if text := fmt.Sprint(err); !strings.Contains(text, "of a later kind") || !strings.Contains(text, want) {
			t.Errorf("%q: got %v, want a later kind and %q", file, err, want)
		}
	}
}
