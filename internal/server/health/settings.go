package health

import (
	"slices"
	"strconv"
	"strings"

	"github.com/cellserver/cellserver/internal/config"
)

// settings are those that nodes compare. None has a secret. A difference is a problem if breaks says that
// callers would lose something by going from this node to the other, and otherwise a note.
var settings = []struct {
	name   string
	breaks func(own, other string) bool
}{
	{"databases", isFewer},
	{"port", becomes("off")},
	{"tls-port", becomes("off")},
	{"standalone-port", becomes("off")},
	{"tls-standalone-port", becomes("off")},
	{"tls-auth-clients", becomes("yes")},
	{"protected-mode", becomes("yes")},
	{"limits-only", becomes("yes")},
	{"maxmemory-policy", becomes(config.NoEviction)},
	{"appendonly", becomes("no")},
	{"rename-command", func(string, string) bool { return true }},
	{"maxmemory", nil}, // a replica reports by itself that its own is too small
	{"maxclients", nil},
	{"timeout", nil},
	{"appendfsync", nil},
	{"aof-min-ttl", nil},
	{"min-replicas-to-write", nil},
	{"sync-replicas", nil},
	{"cluster-node-timeout", nil},
	{"cluster-lease", nil},
	{"log-refusals", nil},
	{"top-keys-privacy", nil},
	{"notify-denied", nil},
	{"notify-keyspace-events", nil},
}

// sameMemoryShare is by how much, as one part in so many, the maxmemory of two nodes may differ without a note. Its
// default follows the machine's memory, of which the kernel keeps a little more on one machine than on its twin.
const sameMemoryShare = 32

// matters reports whether two nodes differ in a setting in a way that callers could notice.
func matters(name string, own, other map[string]string) bool {
	switch name {
	case "maxmemory":
		a, _ := strconv.ParseInt(own[name], 10, 64)
		b, _ := strconv.ParseInt(other[name], 10, 64)
		return max(a, b)-min(a, b) > max(a, b)/sameMemoryShare
	case "maxmemory-policy":
		return own[name] != other[name] && other["maxmemory"] != "0" // without a bound, no policy applies
	}
	return own[name] != other[name]
}

func becomes(value string) func(own, other string) bool {
	return func(_, other string) bool { return other == value }
}

func isFewer(own, other string) bool {
	a, _ := strconv.Atoi(own)
	b, _ := strconv.Atoi(other)
	return b < a
}

// describeSettings leaves out those that have no effect on this node.
func describeSettings(c *config.Config, hasPassword bool) map[string]string {
	values := map[string]string{}
	for _, s := range settings {
		value, _ := c.Lookup(s.name)
		if isPort := strings.HasSuffix(s.name, "port"); isPort && value == "0" {
			value = "off"
		} else if isPort { // nodes on one machine have different numbers
			value = "on"
		}
		values[s.name] = value
	}
	var renamed []string
	for _, line := range c.Renames {
		renamed = append(renamed, strings.ToLower(line.Words[len(line.Words)-2])) // the new name is a secret
	}
	slices.Sort(renamed)
	values["rename-command"] = strings.Join(renamed, " ")
	if hasPassword {
		delete(values, "protected-mode")
	}
	if values["tls-port"] == "off" && values["tls-standalone-port"] == "off" {
		delete(values, "tls-auth-clients")
	}
	return values
}
