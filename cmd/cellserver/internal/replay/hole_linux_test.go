package replay

import (
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/cellserver/cellserver/internal/testutil/realredis"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/cli"
)

// TestLogAfterCopytruncate: the hole is larger than what is read of a line.
func TestLogAfterCopytruncate(t *testing.T) {
	path := fileWith(t, "")
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if _, err := file.WriteAt([]byte("ts,caller\n1773489600,alice\n"), 2<<30+100); err != nil {
		t.Fatal(err)
	}
	if data, err := file.Seek(0, unix.SEEK_DATA); data == 0 || err != nil {
		realredis.Missing(t, "this file system shows no holes")
	}
	var out strings.Builder
	call, err := Command.Parse([]string{"--rule=1/1m", path}, cli.Streams{Out: &out, Err: &out})
	if err != nil {
		t.Fatal(err)
	}
	if err := run(call); err != nil || !strings.Contains(out.String(), "1 call") {
		t.Errorf("got %v and %s, want one call", err, out.String())
	}
}
