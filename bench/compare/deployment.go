package main

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/cellserver/cellserver/bench/internal/loadgen"
)

// A deployment is how a server is set up. The zero value is a bare server.
type deployment struct {
	aof        string // its policy; empty: there is none
	skipping   string // directives that only cellserver has, as flags
	noRewrites bool   // none begins by itself
	// rewritesEachRound has mode latency ask for a rewrite early in each round.
	rewritesEachRound bool

	user    bool // calls come from appUser
	tls     bool // for calls and for the replica
	replica bool
	cluster bool // it is a node that has all slots
}

// advised is the deployment that the manual advises.
var advised = deployment{aof: everySecond, user: true, tls: true, replica: true}

// What deploy/durable.conf keeps out of the AOF, and the first half of that.
const (
	shipped    = onlyMinTTL + " --aof-slack-percent 0.1"
	onlyMinTTL = "--aof-min-ttl 5"
)

// String lists the parts, as a plot names them.
func (d deployment) String() string {
	var parts []string
	for i, on := range []bool{d.aof != "", d.user, d.tls, d.replica} {
		if on {
			parts = append(parts, []string{"AOF", "restricted user", "TLS", "replica"}[i])
		}
	}
	return strings.Join(parts, ", ")
}

// The restricted user. The keys of the calls match its last pattern.
const (
	appUser     = "app"
	appPassword = "only-on-loopback"
	appRules    = "on >" + appPassword + " ~api:* ~login:* ~key:* +cl.throttle +ping"
	scriptRules = " +evalsha +time +get +set" // what gcra.lua needs
)

// deployed returns the contender set up as d says.
func (c contender) deployed(d deployment) contender {
	c.user, c.tls, c.replicated, c.clustered = d.user, d.tls, d.replica, d.cluster
	if d.replica {
		// The link must outlast a replica that falls behind or is paused: a full resync would be measured.
		c.argv = slices.Concat(c.argv, []string{"--client-output-buffer-limit", "replica 0 0 0", "--repl-timeout", "3600"})
		c.replicaArgv = c.argv // without an AOF, since it would have a disk of its own
	}
	if d.aof != "" {
		c = c.withAOF(d.aof)
	}
	c.argv = slices.Concat(c.argv, strings.Fields(d.skipping))
	if c.rewritesEachRound = d.rewritesEachRound; d.noRewrites || d.rewritesEachRound {
		c.argv = slices.Concat(c.argv, []string{"--auto-aof-rewrite-percentage", "0"})
	}
	if d.cluster {
		c.argv = slices.Concat(c.argv, []string{"--cluster-enabled", "yes"})
	}
	return c
}

func (c contender) withAOF(policy string) contender {
	c.log, c.argv = policy, slices.Concat(c.argv, []string{"--appendonly", "yes", "--appendfsync", policy})
	return c
}

func (s *server) addUser(ctx context.Context) error {
	rules := appRules
	if s.script != "" {
		rules = strings.Replace(rules, "+cl.throttle", scriptRules, 1)
	}
	if s.work.Form.Policy != "" {
		rules += " +cl.check"
	}
	_, err := s.call(ctx, strings.Fields("ACL SETUSER "+appUser+" "+rules)...)
	return err
}

// access returns how the load connects, and to which port. The tool's own commands use the plain
// port and the default user.
func (s *server) access() (a loadgen.Access, port int, err error) {
	if s.user {
		a.User, a.Password = appUser, appPassword
	}
	if !s.tls {
		return a, s.port, nil
	}
	both, err := certificate()
	a.TLS = &tls.Config{ServerName: "127.0.0.1", RootCAs: x509.NewCertPool()}
	a.TLS.RootCAs.AppendCertsFromPEM(both)
	return a, s.tlsPort, err
}

// tlsOptions writes the certificate into the server's folder, and returns the options that use it.
func (s *server) tlsOptions() ([]string, error) {
	both, err := certificate()
	if err != nil {
		return nil, err
	}
	file, err := filepath.Abs(filepath.Join(s.folder, "tls.pem"))
	return []string{"--tls-cert-file", file, "--tls-key-file", file, "--tls-ca-cert-file", file,
		"--tls-auth-clients", "no", "--tls-replication", "yes"}, errors.Join(err, os.WriteFile(file, both, 0o600))
}

// certificate returns, in PEM, a self-signed certificate for 127.0.0.1 and its key.
var certificate = sync.OnceValues(func() ([]byte, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, IsCA: true, BasicConstraintsValid: true,
	}
	template.Subject.CommonName = "compare"
	signed, signErr := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	private, keyErr := x509.MarshalPKCS8PrivateKey(key)
	return append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: signed}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})...), errors.Join(signErr, keyErr)
})
