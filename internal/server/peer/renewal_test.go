package peer

import (
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/internal/config"
)

func TestWatchCertificates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c config.Config
		c.Dir, c.TLS = t.TempDir(), config.TLSOptions{CertFile: "cert", KeyFile: "key", CACertFile: "ca", CACertDir: "cas"}
		if err := os.Mkdir(filepath.Join(c.Dir, "cas"), 0o700); err != nil {
			t.Fatal(err)
		}
		var current atomic.Pointer[config.Config]
		var reloads atomic.Int32
		go new(Renewal).Watch(current.Load, t.Context().Done(), func() { reloads.Add(1) })
		time.Sleep(time.Second / 2)
		for i, step := range []struct {
			interval int
			written  string
			reloads  int32 // within a minute
		}{{0, "cert", 0}, {10, "other", 1}, {10, "other", 0}, {10, "cert", 1}, {10, "key", 1}, {10, "ca", 1}, {10, "cas/a", 1}, {100, "cert", 0}, {100, "other", 1}} {
			c.TLSAutoReloadSeconds = step.interval
			current.Store(new(c))
			if err := os.WriteFile(filepath.Join(c.Dir, step.written), []byte{byte(i)}, 0o600); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute)
			if got := reloads.Swap(0); got != step.reloads {
				t.Errorf("step %d: %d reloads", i, got)
			}
		}
	})
}
