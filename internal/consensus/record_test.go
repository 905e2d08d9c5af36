package consensus

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/sys/vfs"
)

func TestRecordAtItsBound(t *testing.T) {
	path := filepath.Join(t.TempDir(), "nodes.conf")
	for size, want := range map[int64]string{
		maxRecordBytes:     "is not a map that cellserver has written",
		maxRecordBytes + 1: "nodes.conf: larger than the maximum of 64 MiB",
	} {
		if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Truncate(path, size)); err != nil {
			t.Fatal(err)
		}
		if _, err := load(vfs.OS{}, path); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%d bytes: got %v, want %s", size, err, want)
		}
	}
}
