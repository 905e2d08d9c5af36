package server

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/cellserver/cellserver/internal/server/durability"
	"github.com/cellserver/cellserver/internal/server/process"
	"github.com/cellserver/cellserver/internal/server/serverid"
	"github.com/cellserver/cellserver/internal/sys/cgroup"
	"github.com/cellserver/cellserver/internal/version"
)

// This file writes the log lines about a start. Many tools start a server and read its output until one of these lines appears,
// so lines that Redis also writes have its wording and its order: those of redis-server 7.0.15, and of 7.2 where it has changed
// them.

// tellStart begins the log with which program this is and which configuration it uses.
func (s *Server) tellStart(config *Config) {
	revision, dirty, _ := serverid.Build()
	s.log.Warning("cellserver %s, Redis version=%s, bits=%d, commit=%s, modified=%d, pid=%d, just started",
		version.Number, serverid.RedisVersion, strconv.IntSize, revision, dirty, os.Getpid())
	if len(config.Origins) == 0 {
		s.log.Warning("Warning: no config file specified, using the default config. In order to specify a config file use cellserver /path/to/redis.conf")
	} else {
		s.log.Warning("Configuration loaded from %s", enumerate(config.Origins))
	}
	for _, warning := range config.Warnings {
		s.log.Warning("%s", warning)
	}
	for _, note := range config.Notes {
		s.log.Notice("%s", note)
	}
}

// tellInitialized logs that the server is listening, and where the files are that it loads next.
func (s *Server) tellInitialized() {
	config := s.config()
	port := config.Port
	if port == 0 {
		port = config.TLSPort
	}
	s.log.Notice("Running mode=%s, port=%d.", serverid.Mode(s.config()), port)
	s.log.Notice("Persistence: %s", persistenceOf(config))
	s.log.Notice("Limits: %s", valuesOf(config, "maxclients", "maxmemory", "maxmemory-policy", "timeout"))
	s.warnOfExposure()
	for _, warning := range durability.WarningsAtStart(config) {
		s.log.Warning("%s", warning)
	}
	s.store.Snapshots.TryOut(config)
	process.WarnOfShards(s.log, config.Shards, cgroup.Cores())
	s.log.Warning("Server initialized")
}

// persistenceOf describes how a server persists its data, according to the directives.
func persistenceOf(c *Config) string {
	if c.AppendOnly {
		return valuesOf(c, "dir", "dbfilename", "save", "appendonly", "appenddirname", "appendfsync")
	}
	return valuesOf(c, "dir", "dbfilename", "save", "appendonly")
}

// valuesOf lists directives with their values.
func valuesOf(c *Config, names ...string) string {
	values := make([]string, len(names))
	for i, name := range names {
		text, _ := c.Lookup(name)
		if text == "" || strings.Contains(text, " ") {
			text = fmt.Sprintf("%q", text)
		}
		values[i] = name + "=" + text
	}
	return strings.Join(values, ", ")
}

// tellReady logs that the data is loaded and where clients are served. The lines of Redis 7.0 come first. Some tools wait for
// those of 7.2, one for each kind of connection, so they follow.
func (s *Server) tellReady() {
	addresses := make(map[string][]string) // by kind of connection
	for _, listener := range s.listeners.Plain {
		kind := listener.Addr().Network()
		addresses[kind] = append(addresses[kind], listener.Addr().String())
	}
	for _, listener := range s.listeners.TLS {
		addresses["tls"] = append(addresses["tls"], listener.Addr().String())
	}
	kinds := slices.Sorted(maps.Keys(addresses))
	var serves []string
	for _, kind := range kinds {
		serves = append(serves, kind+" "+strings.Join(addresses[kind], " "))
	}
	s.log.Notice("cellserver %s serves %s (shards: %d)", version.Number, strings.Join(serves, ", "), len(s.loops))
	if len(addresses["tcp"])+len(addresses["tls"]) > 0 {
		s.log.Notice("Ready to accept connections")
	}
	for _, path := range addresses["unix"] {
		s.log.Notice("The server is now ready to accept connections at %s", path)
	}
	for _, kind := range kinds {
		s.log.Notice("Ready to accept connections %s", kind)
	}
	process.TellSupervisor(s.config(), s.log, "STATUS=Ready to accept connections\n"+process.IsReady)
}

// enumerate joins words as a sentence does: a, b and c.
func enumerate(words []string) string {
	last := len(words) - 1
	if last == 0 {
		return words[0]
	}
	return strings.Join(words[:last], ", ") + " and " + words[last]
}
