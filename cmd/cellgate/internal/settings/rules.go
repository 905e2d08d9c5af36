package settings

import (
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// defaultRuntimeRoot is where envoyproxy/ratelimit looks for rules unless told otherwise.
const defaultRuntimeRoot = "/srv/runtime_data/current"

// rules returns neither paths nor a server if nothing says where the rules are.
func (in *input) rules() Rules {
	r := Rules{
		MergeDomains:   in.boolean(in.option("merge-domains")),
		CalendarMonths: in.enabled("USE_CALENDAR_MONTH_RATE_LIMIT"),
	}
	byXDS := in.choice(in.variable("CONFIG_TYPE").or("FILE"), "FILE", "GRPC_XDS_SOTW") != "FILE"
	switch {
	case in.hasFlag("rules") && in.hasFlag("xds"):
		in.fail("--rules and --xds exclude each other")
	case in.hasFlag("rules"):
		r.Paths, r.IgnoreDotFiles = in.flags["rules"], true
	case in.hasFlag("xds") || byXDS:
		r.XDS = in.xds()
		in.ignore("CELLGATE_RULES", "the rules come by xDS")
	case in.variable("CELLGATE_RULES").isSet():
		paths := filepath.SplitList(in.variable("CELLGATE_RULES").text)
		r.Paths, r.IgnoreDotFiles = slices.DeleteFunc(paths, func(p string) bool { return p == "" }), true
	default:
		r.Paths, r.IgnoreDotFiles = in.runtimePaths(), in.enabled("RUNTIME_IGNOREDOTFILES")
	}
	if in.enabled("FORCE_START_WITHOUT_INITIAL_CONFIG") {
		r.StartWithout = r.XDS != nil
		if !r.StartWithout {
			in.ignore("FORCE_START_WITHOUT_INITIAL_CONFIG", "it applies to xDS; rule files must load at the start")
		}
	}
	return r
}

// runtimePaths returns what envoyproxy/ratelimit would read.
func (in *input) runtimePaths() []string {
	parent := filepath.Join(in.variable("RUNTIME_ROOT").or(defaultRuntimeRoot).text, in.variable("RUNTIME_SUBDIRECTORY").text)
	name := in.variable("RUNTIME_APPDIRECTORY").or("config").text
	directory := filepath.Join(parent, name)

	// When it watches the root, it selects by a prefix that config.yaml and config.d/ have as well
	// as config/. Both kinds of change are noticed here, whatever RUNTIME_WATCH_ROOT says.
	var siblings []string
	if in.boolean(in.variable("RUNTIME_WATCH_ROOT").or("true")) {
		entries, _ := os.ReadDir(parent) // a fault shows when the directory is read for its rules
		for _, entry := range entries {
			if strings.HasPrefix(entry.Name(), name+".") {
				siblings = append(siblings, filepath.Join(parent, entry.Name()))
			}
		}
	}
	asked := slices.ContainsFunc([]string{
		"CONFIG_TYPE", "RUNTIME_ROOT", "RUNTIME_SUBDIRECTORY", "RUNTIME_APPDIRECTORY",
		"RUNTIME_IGNOREDOTFILES", "RUNTIME_WATCH_ROOT",
	}, func(name string) bool { return in.variable(name).isSet() })
	if _, err := os.Stat(directory); err != nil && (len(siblings) > 0 || !asked) {
		return siblings
	}
	return append([]string{directory}, siblings...)
}

func (in *input) xds() *XDS {
	address := in.option("xds").or("localhost:18000")
	host, ok := splitAddress(strings.TrimPrefix(address.text, "dns:///"))
	if strings.HasPrefix(address.text, "unix:") {
		host, ok = "localhost", true // the name that gRPC gives to the peer of a socket
	}
	if !ok || strings.ContainsAny(host, "/@ ") {
		in.fail("%s: want host:port, dns:///host:port or unix:///path", address.origin)
	}
	x := &XDS{
		Address:      address.text,
		TLS:          in.xdsTLS(host),
		NodeID:       in.variable("CONFIG_GRPC_XDS_NODE_ID").or("default").text,
		NodeMetadata: in.nodeMetadata(),
		Headers:      in.xdsHeaders(),

		MaxMessageBytes: int(in.integer(in.variable("XDS_CLIENT_MAX_MSG_SIZE_IN_BYTES").or("0"), 0, math.MaxInt32)),

		MinBackoff: in.duration(in.variable("XDS_CLIENT_BACKOFF_INITIAL_INTERVAL").or("1s"), "1ms", "24h"),
		MaxBackoff: in.duration(in.variable("XDS_CLIENT_BACKOFF_MAX_INTERVAL").or("30s"), "1ms", "24h"),
		Jitter:     in.boolean(in.variable("XDS_CLIENT_BACKOFF_JITTER").or("true")),
	}
	// A bound that was given beats the other's default. Of two that were given, the maximum holds.
	if in.variable("XDS_CLIENT_BACKOFF_MAX_INTERVAL").isSet() {
		x.MinBackoff = min(x.MinBackoff, x.MaxBackoff)
	}
	x.MaxBackoff = max(x.MinBackoff, x.MaxBackoff)
	return x
}

// nodeMetadata reads key=value,key=value.
func (in *input) nodeMetadata() map[string]any {
	const name = "CONFIG_GRPC_XDS_NODE_METADATA"
	metadata, complete := map[string]any{}, true
	for _, item := range list(in.variable(name).text) {
		if key, text, ok := strings.Cut(item, "="); ok {
			metadata[key] = text
		} else {
			complete = false
		}
	}
	if !complete {
		in.ignore(name, "in part: entries that are not key=value are left out")
	}
	return metadata
}

// grpcHeader matches name:value as gRPC can send it.
var grpcHeader = regexp.MustCompile(`^([\w.-]+): *([ -~]*)$`)

func (in *input) xdsHeaders() map[string]string {
	v := in.variable("CONFIG_GRPC_XDS_CLIENT_ADDITIONAL_HEADERS")
	headers := map[string]string{}
	for i, item := range list(v.text) {
		if match := grpcHeader.FindStringSubmatch(item); match != nil {
			headers[strings.ToLower(match[1])] = match[2]
		} else {
			in.fail("%s: entry %d is not name:value in printable ASCII", v.origin, i+1)
		}
	}
	return headers
}
