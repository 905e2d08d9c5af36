package peer

import (
	"crypto/sha256"
	"os"
	"path/filepath"
	"time"

	"github.com/cellserver/cellserver/config"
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

func digestOfFiles(o config.TLSOptions) string {
	var paths []string
	if o.CACertDir != "" {
		paths, _ = filepath.Glob(filepath.Join(o.CACertDir, "*")) // the reload reports any fault
	}
	digest := sha256.New()
	for _, path := range append(paths, o.CertFile, o.KeyFile, o.CACertFile) {
		content, _ := os.ReadFile(path) // likewise
		digest.Write(content)
	}
	return string(digest.Sum(nil))
}
