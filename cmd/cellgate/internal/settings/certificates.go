package settings

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/cellserver/cellserver/internal/sys/bounded"
)

// A rotating is a value made from files that may be replaced while cellgate runs. They are read for
// each handshake, which costs little beside the handshake, and parsed only if they have changed.
type rotating[T any] struct {
	paths []string
	parse func(contents [][]byte) (T, error)

	mu       sync.Mutex
	contents [][]byte // what value was made from
	value    T
	failing  bool // the last attempt failed, and that has been logged
}

// current returns what the files hold, or what they last held if they are faulty now.
func (r *rotating[T]) current() T {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.contents == nil {
		return r.value // there are no files, or Load is failing because of them
	}
	err := r.refresh()
	if err != nil && !r.failing {
		slog.Warn("cannot load TLS files; keeping the previous ones", "files", r.paths, "error", err)
	}
	r.failing = err != nil
	return r.value
}

func (r *rotating[T]) refresh() error {
	contents := make([][]byte, len(r.paths))
	for i, path := range r.paths {
		var err error
		if contents[i], err = readPEM(path); err != nil {
			return err
		}
	}
	if slices.EqualFunc(contents, r.contents, bytes.Equal) {
		return nil
	}
	value, err := r.parse(contents)
	if err == nil {
		r.contents, r.value = contents, value
	}
	return err
}

func readPEM(path string) ([]byte, error) {
	if strings.Contains(path, "-----BEGIN") {
		return nil, errors.New("want the path of a file, not its contents") // which may be a key
	}
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() || info.Size() > bounded.MaxPEMBytes {
		return nil, fmt.Errorf("%s is not a regular file of at most %d MiB", path, bounded.MaxPEMBytes>>20)
	}
	return bounded.ReadPEM(path)
}

func (in *input) keyPair(cert, key value) *rotating[*tls.Certificate] {
	r := &rotating[*tls.Certificate]{
		paths: []string{cert.text, key.text},
		parse: func(contents [][]byte) (*tls.Certificate, error) {
			pair, err := tls.X509KeyPair(contents[0], contents[1])
			return &pair, err
		},
	}
	if !key.isSet() {
		in.forbid("its private key is not", cert)
	} else if !cert.isSet() {
		in.forbid("its certificate is not", key)
	} else if err := r.refresh(); err != nil {
		in.fail("%s and %s: %w", cert.origin, key.origin, err)
	}
	return r
}

// authorities adds the file's certificates to base. Without a file the pool is nil, which stands
// for the system's.
func (in *input) authorities(file value, base func() *x509.CertPool) *rotating[*x509.CertPool] {
	r := &rotating[*x509.CertPool]{
		paths: []string{file.text},
		parse: func(contents [][]byte) (*x509.CertPool, error) {
			pool := base()
			if !pool.AppendCertsFromPEM(contents[0]) {
				return nil, fmt.Errorf("%s has no certificate in PEM form", file.text)
			}
			return pool, nil
		},
	}
	if file.isSet() {
		if err := r.refresh(); err != nil {
			in.fail("%s: %w", file.origin, err)
		}
	}
	return r
}

func systemAuthorities() *x509.CertPool {
	if pool, err := x509.SystemCertPool(); err == nil {
		return pool
	}
	return x509.NewCertPool()
}
