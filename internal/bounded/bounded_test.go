package bounded

import (
	"bufio"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// endless is a stream without an end or a line end. It counts the bytes that are read.
type endless struct{ bytes int }

func (e *endless) Read(p []byte) (int, error) {
	clear(p)
	e.bytes += len(p)
	return len(p), nil
}

func sparseFile(t *testing.T, size int64) string {
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(path, size); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestFileAtItsBound(t *testing.T) {
	if content, err := ReadPEM(sparseFile(t, MaxPEMBytes)); len(content) != MaxPEMBytes || err != nil {
		t.Errorf("at the bound: got %d bytes and %v", len(content), err)
	}
	path := sparseFile(t, MaxPEMBytes+1)
	want := "read " + path + ": larger than the maximum of 8 MiB"
	if content, err := ReadPEM(path); content != nil || !IsTooLarge(err) || err.Error() != want {
		t.Errorf("past the bound: got %d bytes and %v, want %s", len(content), err, want)
	}
	for _, files := range [][2]string{{path, sparseFile(t, 1)}, {sparseFile(t, 1), path}} {
		if _, err := LoadKeyPair(files[0], files[1]); err == nil || err.Error() != want {
			t.Errorf("%q: got %v, want %s", files, err, want)
		}
	}
}

func TestEndlessStream(t *testing.T) {
	var in endless
	if _, err := ReadAll(&in, 100); err == nil || err.Error() != "larger than the maximum of 100 bytes" || in.bytes != 101 {
		t.Errorf("got %v after %d bytes", err, in.bytes)
	}
	if _, err := ReadReplyLine(bufio.NewReader(&in)); !IsTooLarge(err) || in.bytes > 2*MaxReplyLineBytes {
		t.Errorf("a line: got %v after %d bytes", err, in.bytes)
	}
}

func TestReplyLineAtItsBound(t *testing.T) {
	longest := strings.Repeat("x", MaxReplyLineBytes-2) + "\r\n"
	in := bufio.NewReader(strings.NewReader(longest + "+OK\r\n" + "x" + longest))
	for _, want := range []string{longest, "+OK\r\n"} {
		if line, err := ReadReplyLine(in); line != want || err != nil {
			t.Errorf("got %d bytes and %v, want %d bytes", len(line), err, len(want))
		}
	}
	if _, err := ReadReplyLine(in); !IsTooLarge(err) {
		t.Errorf("past the bound: got %v", err)
	}
	if _, err := ReadReplyLine(bufio.NewReader(strings.NewReader("+O"))); err != io.EOF {
		t.Errorf("a line that is cut off: got %v", err)
	}
}
