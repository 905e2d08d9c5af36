package server

import (
	"fmt"
	"hash/fnv"
	"runtime/debug"
	"strconv"

	"github.com/cellserver/cellserver/config"
	"github.com/cellserver/cellserver/internal/version"
)

// Version is this server's own version. redisVersion is the version of Redis whose behaviour it follows; clients and tools read
// it as redis_version and adapt to it.
const (
	Version      = version.Number
	redisVersion = "7.0.15"
)

// Config is the configuration that a server starts with and that CONFIG SET changes.
type Config = config.Config

// VersionLine returns the text of --version. It follows redis-server's line, since many tools read the version from it. Some
// take the first number with dots, so our own version comes last.
func VersionLine() string {
	revision, dirty, id := build()
	return fmt.Sprintf("Redis server v=%s sha=%s:%d malloc=go bits=%d build=%x cellserver=%s", redisVersion, revision, dirty, strconv.IntSize, id, Version)
}

// DefaultConfig returns the configuration of a server without any settings: Redis's defaults, on loopback only.
func DefaultConfig() Config { return config.Default() }

const (
	moduleName    = "redis-cell"
	moduleVersion = 1
)

// build returns what is known about the sources of the program: the first digits of the revision, whether it had uncommitted
// changes, and a number that differs from build to build.
func build() (revision string, dirty int, id uint64) {
	revision = "00000000"
	info, known := debug.ReadBuildInfo()
	if !known {
		return revision, 0, 0
	}
	for _, setting := range info.Settings {
		switch {
		case setting.Key == "vcs.revision" && len(setting.Value) >= len(revision):
			revision = setting.Value[:len(revision)]
		case setting.Key == "vcs.modified" && setting.Value == "true":
			dirty = 1
		}
	}
	sum := fnv.New64a()
	_, _ = sum.Write([]byte(info.String())) // never fails
	return revision, dirty, sum.Sum64()
}
