package serverid

import (
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"hash/fnv"
	"runtime/debug"
	"strconv"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/version"
)

// RedisVersion is the version of Redis whose behaviour the server follows; clients and tools read
// it as redis_version and adapt to it.
const RedisVersion = "7.0.15"

// The module that the server stands in for.
const (
	ModuleName    = "redis-cell"
	ModuleVersion = 1
)

// Build returns what is known about the sources of the program: the first digits of the revision, whether it had uncommitted
// changes, and a number that differs from build to build.
func Build() (revision string, dirty int, id uint64) {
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

// VersionLine returns the text of --version. It follows redis-server's line, since many tools read the version from it. Some
// take the first number with dots, so our own version comes last.
func VersionLine() string {
	revision, dirty, id := Build()
	return fmt.Sprintf("Redis server v=%s sha=%s:%d malloc=go bits=%d build=%x cellserver=%s", RedisVersion, revision, dirty, strconv.IntSize, id, version.Number)
}

// NewID returns an id such as Redis's servers and histories have: 40 hexadecimal digits.
func NewID() string {
	var id [20]byte
	_, _ = rand.Read(id[:]) // never fails: crypto/rand would rather end the program
	return hex.EncodeToString(id[:])
}

// Mode returns what the server is among others, in the words of INFO and HELLO.
func Mode(c *config.Config) string {
	if c.ClusterEnabled {
		return "cluster"
	}
	return "standalone"
}
