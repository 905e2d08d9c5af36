package remote

import (
	"cmp"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/term"
	"github.com/cellserver/cellserver/internal/version"
	"github.com/cellserver/cellserver/resp"
)

// Info has the fields of a reply to INFO.
type Info map[string]string

// TooOld is the [Code] for a server before the previous release, whose replies lack fields that the commands rely on.
const TooOld = "TOOOLD"

// Info reads a node's usual sections and its health. It refuses a server that no command can report on.
func (s *Session) Info(address string) (Info, error) {
	text, err := s.text(address, "INFO", "default", "health")
	if err != nil {
		return nil, err
	}
	return checkInfo(text)
}

func checkInfo(text string) (Info, error) {
	info := Info(resp.ParseInfo(text).Fields)
	for name, value := range info {
		info[name] = term.Safe(value)
	}
	switch release := info["cellserver_version"]; {
	case info["redis_mode"] == "sentinel":
		return nil, &ReplyError{"ERR", "it is a Sentinel, so add ?master_set=NAME to the URL"}
	case info["role"] == "":
		return nil, &ReplyError{"ERR", "its reply to INFO has no role"}
	case version.IsTooOld(release):
		return nil, &ReplyError{TooOld, "it runs cellserver " + release + ", and this command needs " + version.Previous + " or later"}
	}
	return info, nil
}

func (s *Session) text(address string, words ...string) (string, error) {
	reply, err := s.Do(address, words...)
	text, _ := reply.(string)
	return strings.TrimPrefix(text, "txt:"), err // RESP3 names the format
}

// Int returns a field's number, or 0 if there is no such field.
func (in Info) Int(name string) int64 { return resp.Info{Fields: in}.Int(name) }

// List returns the fields whose names are a prefix and 0, 1, 2 and so on.
func (in Info) List(prefix string) (values []string) {
	for i := 0; in[prefix+strconv.Itoa(i)] != ""; i++ {
		values = append(values, in[prefix+strconv.Itoa(i)])
	}
	return values
}

// InCluster reports whether this is the ordinary port of a cluster's node.
func (in Info) InCluster() bool { return in["cluster_enabled"] == "1" }

// MasksNames reports whether the node says that its ranking has no real names.
func (in Info) MasksNames() bool { return cmp.Or(in["top_keys_privacy"], "no") != "no" }

// Master returns the address of a replica's master, or "".
func (in Info) Master() string {
	if in["role"] != "slave" {
		return ""
	}
	return net.JoinHostPort(in["master_host"], in["master_port"])
}

var replicaAddress = regexp.MustCompile(`^ip=([^,]+),port=([1-9]\d*)`) // a backup by redis-cli has the port 0

// Replicas returns the addresses of the replicas that are connected.
func (in Info) Replicas() (addresses []string) {
	for _, replica := range in.List("slave") {
		if parts := replicaAddress.FindStringSubmatch(replica); parts != nil {
			addresses = append(addresses, net.JoinHostPort(parts[1], parts[2]))
		}
	}
	return addresses
}

// DatabaseNotes has a sentence if other databases than the selected one have keys.
func (in Info) DatabaseNotes(selected int) []string {
	var others []int
	for name := range in {
		if db, err := strconv.Atoi(strings.TrimPrefix(name, "db")); err == nil && db != selected {
			others = append(others, db)
		}
	}
	if len(others) == 0 {
		return nil
	}
	slices.Sort(others)
	list := strings.ReplaceAll(strings.Trim(fmt.Sprint(others), "[]"), " ", ", ")
	return []string{fmt.Sprintf("This is database %d. Others have keys (%s), and a URL that ends in /%d selects one.", selected, list, others[0])}
}
