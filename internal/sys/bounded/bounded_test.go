package bounded

import (
	"os"
	"path/filepath"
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
}
