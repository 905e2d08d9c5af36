package server

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/internal/server/durability"
	"github.com/cellserver/cellserver/internal/server/maxmemory"
	"github.com/cellserver/cellserver/internal/server/peer"
	"github.com/cellserver/cellserver/internal/server/process"
	"github.com/cellserver/cellserver/internal/server/storage"
	"github.com/cellserver/cellserver/resp"
)

// An applier puts new values of some directives into effect, where it is not enough that the code reads them when it needs
// them. It runs before the new configuration is in force and may refuse it; if another applier refuses, it runs again with the
// old values.
type applier struct {
	directives []string
	apply      func(s *Server, next *Config) error
}

var appliers = []applier{
	{[]string{"maxclients"}, func(_ *Server, next *Config) error { return process.CheckMaxClients(next) }},
	{[]string{"loglevel"}, func(s *Server, next *Config) error {
		s.log.SetLevel(next.LogLevel)
		return nil
	}},
	{[]string{"tls-cert-file", "tls-key-file", "tls-ca-cert-file", "tls-ca-cert-dir", "tls-auth-clients", "tls-protocols", "tls-ciphers", "tls-session-caching"}, (*Server).applyTLS},
	{[]string{"tls-client-cert-file", "tls-client-key-file", "tls-replication", "tls-cluster"}, func(s *Server, next *Config) error {
		return s.refuseTLS(peer.CheckClientCertificate(next, s.log))
	}},
	{[]string{"bind-source-addr"}, func(s *Server, next *Config) error {
		peer.CheckSourceAddress(next, s.log)
		return nil
	}},
	{[]string{"proto-max-bulk-len"}, func(s *Server, next *Config) error {
		s.tell(func(l *loop) {
			for _, c := range l.conns {
				if c.authenticated {
					c.parser.Limits.MaxBulkBytes = next.MaxBulkBytes
				}
			}
		})
		return nil
	}},
	{[]string{"dir", "save", "appendonly"}, func(s *Server, next *Config) error { return s.store.LockDir(next) }},
	{[]string{"dir", "appendonly"}, func(s *Server, next *Config) error { return s.store.ApplyAppendOnly(next) }},
	{[]string{"maxmemory"}, (*Server).applyMaxMemory},
	{[]string{"dir", "dbfilename", "save"}, func(s *Server, next *Config) error {
		s.store.Snapshots.TryOut(next)
		return nil
	}},
	{[]string{"appendfsync", "auto-aof-rewrite-percentage", "auto-aof-rewrite-min-size"}, func(s *Server, next *Config) error {
		if aof := s.store.AOF(); aof != nil {
			aof.Configure(storage.LogSettings(next))
		}
		return nil
	}},
	{[]string{"repl-backlog-size"}, func(s *Server, next *Config) error {
		s.stream.Resize(next.ReplBacklogSize)
		return nil
	}},
	{[]string{"requirepass"}, func(s *Server, next *Config) error {
		s.acl.SetDefaultPassword(next.RequirePass)
		return nil
	}},
	{[]string{"acllog-max-len", "acl-pubsub-default"}, func(s *Server, next *Config) error {
		s.acl.Log.SetLength(int(next.ACLLogMaxLen))
		s.acl.SetChannelsByDefault(next.ACLPubSubDefault == "allchannels")
		return nil
	}},
	// Last, so that other nodes never hear of an address that a later applier takes back.
	{[]string{"cluster-announce-ip", "cluster-announce-port", "cluster-announce-tls-port", "cluster-announce-hostname"}, (*Server).applyClusterAnnounce},
}

// These are applied by configSet, since that takes the shards.
var (
	skippingDirectives = applier{directives: config.SkippingDirectives}
	evictionDirectives = applier{directives: []string{"maxmemory-policy"}}
)

// applyClusterAnnounce changes the address that this node announces, if it is in cluster mode.
func (s *Server) applyClusterAnnounce(next *Config) error {
	self := selfInCluster(next)
	if s.member == nil || self == selfInCluster(s.config()) {
		return nil
	}
	// These would break the lines of CLUSTER NODES, on every node.
	isSeparator := func(r rune) bool { return r <= ' ' || r == ',' || r == '@' }
	if strings.ContainsFunc(self.Host+self.Hostname, isSeparator) {
		return errors.New("an announced address can't contain spaces, control characters, ',' or '@'")
	}
	if err := s.member.Announce(self); err != nil {
		return errors.New(strings.TrimPrefix(err.Error(), "ERR "))
	}
	return nil
}

// applyTLS switches new connections to tls-port to other certificates and rules. Without that port it does nothing.
func (s *Server) applyTLS(next *Config) error {
	if next.TLSPort == 0 {
		return nil
	}
	return s.refuseTLS(s.reloadTLS(peer.TLSOptions(next)))
}

// refuseTLS logs why TLS cannot be configured, and returns Redis's error for the client; nil for nil.
func (s *Server) refuseTLS(err error) error {
	if err == nil {
		return nil
	}
	s.log.Warning("Failed to configure TLS: %v", err)
	return errors.New("Unable to update TLS configuration. Check server logs.")
}

// configGet answers CONFIG GET pattern... .
func configGet(l *loop, _ *conn, args [][]byte, w *resp.Writer) {
	patterns := make([]string, len(args)-2)
	for i, arg := range args[2:] {
		patterns[i] = strings.ToLower(string(arg))
	}
	found := l.server.config().Get(patterns...)
	w.Map(len(found))
	for _, value := range found {
		w.BulkString(asAsked(value.Name, args[2:]))
		w.BulkString(value.Text)
	}
}

// asAsked returns a directive's name in the case in which the client asked for it, as Redis does unless it was a pattern.
func asAsked(name string, asked [][]byte) string {
	for _, word := range asked {
		if argv.Is(word, name) {
			return string(word)
		}
	}
	return name
}

// configSet answers CONFIG SET name value... : it sets all of them or none.
func configSet(l *loop, c *conn, args [][]byte, w *resp.Writer) {
	if len(args)%2 != 0 {
		w.Error(resp.ErrTextSyntax)
		return
	}
	var pairs []config.Pair
	for i := 2; i < len(args); i += 2 {
		pairs = append(pairs, config.Pair{Name: string(args[i]), Value: string(args[i+1])})
	}
	if c.isShared() {
		if err := l.checkSharedConfig(pairs); err != nil {
			w.Error("ERR " + err.Error())
			return
		}
	}
	if err := l.server.set(pairs, c.mayChangeProtected()); err != nil {
		w.Error("ERR " + err.Error())
		return
	}
	if slices.ContainsFunc(pairs, func(p config.Pair) bool {
		return strings.HasPrefix(strings.ToLower(p.Name), "notify-") || strings.EqualFold(p.Name, "log-refusals")
	}) {
		l.exclusively(l.server.shards.All(), func() {
			for _, index := range l.server.shards.All() {
				l.server.hookEvents(index)
			}
		})
	}
	if skippingDirectives.concerns(pairs) != "" {
		l.exclusively(l.server.shards.All(), l.server.store.ApplySkipping)
	}
	if evictionDirectives.concerns(pairs) != "" {
		l.exclusively(l.server.shards.All(), func() { l.server.shards.KeepLongLimits(maxmemory.KeepsLongLimits(l.server.config())) })
	}
	c.warnOfLocalChange("CONFIG SET")
	w.OK()
}

// set replaces the configuration by one with new values.
func (s *Server) set(pairs []config.Pair, protectedToo bool) error {
	s.setting.Lock()
	defer s.setting.Unlock()
	before := s.config()
	next, err := before.With(pairs, protectedToo)
	if err != nil {
		return err
	}
	for i, a := range appliers {
		name := a.concerns(pairs)
		if name == "" {
			continue
		}
		if err := a.apply(s, next); err != nil {
			for _, done := range appliers[:i] {
				if done.concerns(pairs) != "" {
					_ = done.apply(s, before) // it accepted these values before
				}
			}
			return &config.SetError{Name: name, Err: err}
		}
	}
	s.settings.Store(next)
	if next.TLS != before.TLS {
		peer.Remember(next)
	}
	s.tell(func(*loop) {}) // wakes resting loops, which may have work now
	if s.member != nil {
		s.learn() // some settings say what a node of a cluster answers
	}
	for _, warning := range durability.WarningsOfChange(before, next) {
		s.log.Warning("%s", warning)
	}
	for _, note := range next.NotesSince(before) {
		s.log.Notice("%s", note)
	}
	return nil
}

// concerns returns the first of the pairs' names that the applier handles. A value that stays the same counts too: the TLS
// files may have new contents.
func (a *applier) concerns(pairs []config.Pair) string {
	for _, pair := range pairs {
		if slices.Contains(a.directives, strings.ToLower(pair.Name)) {
			return pair.Name
		}
	}
	return ""
}

// mayChangeProtected reports whether enable-protected-configs allows the connection to change protected directives.
func (c *conn) mayChangeProtected() bool {
	switch c.loop.server.config().EnableProtectedConfigs {
	case "yes":
		return true
	case "local":
		return c.isLocal()
	}
	return false
}

// configRewrite answers CONFIG REWRITE.
func configRewrite(l *loop, _ *conn, _ [][]byte, w *resp.Writer) {
	s := l.server
	s.setting.Lock()
	defer s.setting.Unlock()
	current := s.config()
	if current.File == "" {
		w.Error("ERR The server is running without a config file")
		return
	}
	written, users, err := s.users().ForRewrite(current, s.passwords.HasGiven)
	if err == nil {
		err = process.WithoutDefaultMaxMemory(written).Rewrite(users)
	}
	if err != nil {
		s.log.Warning("CONFIG REWRITE failed: %v", err)
		var broken *config.Error
		if errors.As(err, &broken) {
			err = fmt.Errorf("%s: %w", broken.Source, broken.Err) // the whole text has several lines
		}
		w.Error("ERR Rewriting config file: " + err.Error())
		return
	}
	s.log.Notice("CONFIG REWRITE executed with success.")
	w.OK()
}
