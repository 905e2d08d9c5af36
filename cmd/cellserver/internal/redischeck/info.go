package redischeck

import (
	"strconv"
	"strings"
)

// info is a reply to INFO.
type info struct {
	fields   map[string]string
	sections map[string]bool // in lower case
	modules  []string        // their lines all have the same field name
}

func parseInfo(text string) info {
	in := info{fields: map[string]string{}, sections: map[string]bool{}}
	for line := range strings.Lines(strings.TrimPrefix(text, "txt:")) { // RESP3 names the format
		line = strings.TrimSpace(line)
		name, value, _ := strings.Cut(line, ":")
		if section, ok := strings.CutPrefix(line, "# "); ok {
			in.sections[strings.ToLower(section)] = true
		} else if name == "module" {
			in.modules = append(in.modules, pairs(value)["name"])
		} else {
			in.fields[name] = value
		}
	}
	return in
}

// number returns a field's value, or 0 if the server has no such field.
func (in info) number(name string) int64 { return number(in.fields[name]) }

// numbered returns the fields such as db0 and db5, by their number.
func (in info) numbered(prefix string) map[int]map[string]string {
	found := map[int]map[string]string{}
	for name, value := range in.fields {
		digits, ok := strings.CutPrefix(name, prefix)
		if i, err := strconv.Atoi(digits); ok && err == nil {
			found[i] = pairs(value)
		}
	}
	return found
}

func (in info) isMaster() bool     { return in.fields["role"] == "master" }
func (in info) inCluster() bool    { return in.number("cluster_enabled") == 1 }
func (in info) isCellserver() bool { return in.fields["cellserver_version"] != "" }
func (in info) isDragonfly() bool  { return in.fields["dragonfly_version"] != "" }

// product names the server. Others also have a redis_version, for the sake of clients.
func (in info) product() (name, version string) {
	switch {
	case in.isDragonfly():
		return "Dragonfly", strings.TrimPrefix(in.fields["dragonfly_version"], "df-v")
	case in.fields["valkey_version"] != "":
		return "Valkey", in.fields["valkey_version"]
	}
	return "Redis", in.fields["redis_version"]
}

// pairs reads a value such as keys=3,expires=1.
func pairs(value string) map[string]string {
	found := map[string]string{}
	for pair := range strings.SplitSeq(value, ",") {
		if name, text, ok := strings.Cut(pair, "="); ok {
			found[name] = text
		}
	}
	return found
}

func number(digits string) int64 {
	n, _ := strconv.ParseInt(digits, 10, 64)
	return n
}
