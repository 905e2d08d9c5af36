package peer

import (
	"crypto/sha256"
	"path/filepath"
	"time"

	"github.com/cellserver/cellserver/config"
	"github.com/cellserver/cellserver/internal/bounded"
)

// WatchCertificates looks at the files of the tls- directives every tls-auto-reload-interval, until
// stop is closed. It calls reload if they have changed, and the first time, since they may have changed
// just after the server has read them.
func WatchCertificates(current func() *config.Config, stop <-chan struct{}, reload func()) {
	loaded := ""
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
		if found := digestOfFiles(TLSOptions(c)); found != loaded {
			loaded = found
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
		content, _ := bounded.ReadPEM(path) // the reload reports any fault
		digest.Write(content)
	}
	return string(digest.Sum(nil))
}
