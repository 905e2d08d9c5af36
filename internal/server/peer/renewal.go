package peer

import (
	"crypto/sha256"
	"crypto/tls"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/sys/bounded"
)

// A Renewal notices when the files of the tls- directives change. Any goroutine may use it.
type Renewal struct {
	seen atomic.Value // the digest of the files, as last loaded or tried
}

// Load is LoadTLS, and makes the files' present content the one with which Watch compares.
func (r *Renewal) Load(o *config.TLSOptions) (*tls.Config, error) {
	before := digestOfFiles(*o) // so that a change during the load is noticed
	settings, err := LoadTLS(o)
	if err == nil {
		r.seen.Store(before)
	}
	return settings, err
}

// Watch looks at the files every tls-auto-reload-interval, until stop is closed. It calls reload once
// for each change.
func (r *Renewal) Watch(current func() *config.Config, stop <-chan struct{}, reload func()) {
	for seconds := 1; ; seconds++ { // CONFIG SET may change the interval
		select {
		case <-stop:
			return
		case <-time.After(time.Second):
		}
		c := current()
		if c.TLSAutoReloadSeconds == 0 || seconds < c.TLSAutoReloadSeconds {
			continue
		}
		seconds = 0
		if found := digestOfFiles(TLSOptions(c)); r.seen.Swap(found) != found {
			reload()
		}
	}
}

func filesOf(o config.TLSOptions) (paths []string) {
	if o.CACertDir != "" {
		paths, _ = filepath.Glob(filepath.Join(o.CACertDir, "*")) // the reload reports any fault
	}
	return append(paths, o.CertFile, o.KeyFile, o.CACertFile, o.ClientCertFile, o.ClientKeyFile)
}

func digestOfFiles(o config.TLSOptions) string {
	digest := sha256.New()
	for _, path := range filesOf(o) {
		if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
			continue // a pipe can be read only once
		}
		content, _ := bounded.ReadPEM(path) // the reload reports any fault
		digest.Write(content)
	}
	return string(digest.Sum(nil))
}
