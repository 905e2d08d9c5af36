package redischeck

import (
	"strconv"
	"strings"

	"github.com/cellserver/cellserver/resp"
)

// info is a reply to INFO.
type info struct{ resp.Info }

// numbered returns the fields such as db0 and db5, by their number.
func (in info) numbered(prefix string) map[int]map[string]string {
	found := map[int]map[string]string{}
	for name, value := range in.Fields {
		digits, ok := strings.CutPrefix(name, prefix)
		if i, err := strconv.Atoi(digits); ok && err == nil {
			found[i] = resp.InfoPairs(value)
		}
	}
	return found
}

func (in info) isMaster() bool     { return in.Fields["role"] == "master" }
func (in info) inCluster() bool    { return in.Int("cluster_enabled") == 1 }
func (in info) isCellserver() bool { return in.Fields["cellserver_version"] != "" }
func (in info) isDragonfly() bool  { return in.Fields["dragonfly_version"] != "" }

// product names the server. Others also have a redis_version, for the sake of clients.
func (in info) product() (name, version string) {
	switch {
	case in.isDragonfly():
		return "Dragonfly", strings.TrimPrefix(in.Fields["dragonfly_version"], "df-v")
	case in.Fields["valkey_version"] != "":
		return "Valkey", in.Fields["valkey_version"]
	}
	return "Redis", in.Fields["redis_version"]
}

func number(digits string) int64 {
	n, _ := strconv.ParseInt(digits, 10, 64)
	return n
}
