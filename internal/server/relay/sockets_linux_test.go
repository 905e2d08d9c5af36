package relay

import (
	"errors"
	"net"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/server/network"
	"github.com/cellserver/cellserver/internal/server/sockmem"
)

func TestBuffersOfBothSidesCount(t *testing.T) {
	for _, sender := range []string{"client", "master"} {
		t.Run(sender, func(t *testing.T) {
			f := newFixture(t, network.OS{})
			var now, evicted atomic.Int64
			f.options.Sockets = sockmem.NewSet(sockmem.Options{
				Budget:  func(int) int64 { return 64 << 10 },
				Evicted: func(int, int64, int64) { evicted.Add(1) },
				Uptime:  func() time.Duration { return time.Duration(now.Add(1e9)) }, // a sample is always due
			})
			t.Cleanup(f.options.Sockets.Close)
			client := f.dial()
			defer client.Close()
			link := f.answer("+OK")
			defer link.Close()
			conn := map[string]net.Conn{"client": client, "master": link}[sender]
			err := conn.SetDeadline(time.Now().Add(time.Minute))
			for data := make([]byte, 64<<10); err == nil && evicted.Load() == 0; {
				_, err = conn.Write(data)
			}
			if errors.Is(err, os.ErrDeadlineExceeded) {
				t.Error("nobody is evicted")
			}
		})
	}
}
