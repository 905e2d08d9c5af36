package process_test

import (
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestFewFiles: if few files may be open, maxclients is lowered by what the shards need as well, so that every client beyond it
// gets an error instead of being left waiting.
func TestFewFiles(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	for _, shards := range []int{1, 12} {
		t.Run(fmt.Sprintf("shards=%d", shards), func(t *testing.T) {
			port := testenv.FreePort(t)
			limited := testenv.Command("sh", "-c", fmt.Sprintf("ulimit -n 64; exec %s --bind 127.0.0.1 --port %d --shards %d",
				harness.Binary(t, false), port, shards))
			limited.Dir = t.TempDir()
			if err := limited.Start(); err != nil {
				t.Fatal(err)
			}
			defer func() { _ = limited.Process.Kill(); _ = limited.Wait() }()
			address := fmt.Sprintf("127.0.0.1:%d", port)
			served, refused := 0, 0
			for range 50 {
				var nc net.Conn
				harness.WaitFor(t, "the server listens", func() bool {
					var err error
					nc, err = net.Dial("tcp", address)
					return err == nil
				})
				defer nc.Close()
				_ = nc.SetDeadline(time.Now().Add(harness.Patience))
				_, _ = io.WriteString(nc, "PING\r\n")
				reply := make([]byte, 64)
				switch n, err := nc.Read(reply); {
				case strings.HasPrefix(string(reply[:n]), "+PONG"):
					served++
				case strings.HasPrefix(string(reply[:n]), "-ERR max number of clients reached"):
					refused++
				default:
					t.Fatalf("neither served nor refused: %q, %v", reply[:n], err)
				}
			}
			if want := 64 - 32 - 2*shards; served != want || refused != 50-want {
				t.Errorf("%d served and %d refused of 50, want %d served", served, refused, want)
			}
		})
	}
}
