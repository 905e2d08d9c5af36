package server

import (
	"fmt"
	"strconv"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server/peer"
	"github.com/cellserver/cellserver/internal/server/serverid"
	"github.com/cellserver/cellserver/internal/version"
)

// Config is the configuration that a server starts with and that CONFIG SET changes.
type Config = config.Config

// VersionLine returns the text of --version. It follows redis-server's line, since many tools read the version from it. Some
// take the first number with dots, so our own version comes last.
func VersionLine() string {
	revision, dirty, id := serverid.Build()
	return fmt.Sprintf("Redis server v=%s sha=%s:%d malloc=go bits=%d build=%x cellserver=%s", serverid.RedisVersion, revision, dirty, strconv.IntSize, id, version.Number)
}

// Ping asks the server that a configuration starts on this machine whether it is well: nil means that it serves. It takes the cheapest
// way in, a Unix socket before TCP before TLS, and logs in with the password, "" for none. A server that wants one then is well too:
// whoever checks its health need not know its secrets.
func Ping(config *Config, password string) error { return peer.Ping(config, password) }
