package process_test

import (
	"fmt"
	"os"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestClosedOutput: the server outlives the reader of its log, and still ends in order.
func TestClosedOutput(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	reader.Close()
	defer writer.Close()
	port := fmt.Sprint(testenv.FreePort(t))
	server := testenv.Command(harness.Binary(t, false), "--bind", "127.0.0.1", "--port", port)
	server.Dir, server.Stdout, server.Stderr = t.TempDir(), writer, writer
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	defer server.Process.Kill()
	client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:" + port})
	defer client.Close()
	harness.WaitFor(t, "the server saves, which it logs", func() bool { return client.Save(t.Context()).Err() == nil })
	if reply := harness.Throttle(t, client, "k", 15, 30, 60); reply[2] != 15 {
		t.Errorf("CL.THROTTLE: %v", reply)
	}
	if err := server.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := server.Wait(); err != nil {
		t.Error(err)
	}
}
