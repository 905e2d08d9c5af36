package settings

import (
	"maps"
	"slices"
	"strings"
)

// ignorable has the variables that have no effect here, by reason. A name that ends in * is a
// prefix. A value that asks for nothing, such as false or 0, is not reported.
var ignorable = []struct {
	reason string
	names  []string
}{
	{"there is no statsd; scrape /metrics", []string{
		"USE_STATSD", "USE_DOG_STATSD", "USE_DOG_STATSD_MOGRIFIERS", "STATSD_HOST", "STATSD_PORT",
		"EXTRA_TAGS", "STATS_FLUSH_INTERVAL",
	}},
	{"metric names and labels are fixed", []string{"PROMETHEUS_MAPPER_YAML"}},
	{"there is no tracing", []string{"TRACING_*"}},
	{"--store-timeout bounds the wait for the store", []string{"REDIS_TIMEOUT"}},
	{"calls share pipelines without a pool or a timer", []string{
		"REDIS_POOL_SIZE", "REDIS_POOL_ON_EMPTY_BEHAVIOR", "REDIS_PIPELINE_WINDOW", "REDIS_PIPELINE_LIMIT",
		"REDIS_CLUSTER_PIPELINE_PARALLELISM",
	}},
	{"cellgate starts without the store and keeps trying to connect", []string{"REDIS_STARTUP_*"}},
	{"a key expires when its limit resets", []string{"EXPIRATION_JITTER_MAX_SECONDS"}},
	{"there is one store for all units", []string{"REDIS_PERSECOND_*"}},
	{"there is no Memcached backend", []string{"MEMCACHE_*"}},
	{"the wait doubles from XDS_CLIENT_BACKOFF_INITIAL_INTERVAL", []string{
		"XDS_CLIENT_BACKOFF_RANDOM_FACTOR", "CONFIG_GRPC_XDS_SERVER_CONNECT_RETRY_INTERVAL",
	}},
	// Envoy Gateway sets this one, so it must not stop the start.
	{"envoyproxy/ratelimit does not read it either; GRPC_CLIENT_TLS_CACERT verifies clients", []string{
		"GRPC_SERVER_TLS_CA_CERT",
	}},
}

// checkUnsupported fails for what cannot be ignored safely, and notes the rest.
func (in *input) checkUnsupported() {
	if v := in.variable("BACKEND_TYPE"); v.isSet() && !strings.EqualFold(v.text, "redis") {
		in.reject(v, "redis, the protocol of cellserver")
	}
	if in.enabled("REDIS_PERSECOND") {
		in.fail("REDIS_PERSECOND is not supported: unset it to count all units in one store")
	}
	if !in.boolean(in.variable("STOP_CACHE_KEY_INCREMENT_WHEN_OVERLIMIT").or("true")) {
		in.ignore("STOP_CACHE_KEY_INCREMENT_WHEN_OVERLIMIT", "a refused request is never charged")
	}
	for _, name := range slices.Sorted(maps.Keys(in.env)) {
		if reason := reasonToIgnore(name); reason != "" && !asksForNothing(in.env[name]) {
			in.ignore(name, reason)
		}
	}
}

func reasonToIgnore(name string) string {
	// Kubernetes sets such variables for a Service named cellgate, memcache or tracing.
	if strings.HasSuffix(name, "_SERVICE_HOST") || strings.Contains(name, "_SERVICE_PORT") || strings.Contains(name, "_PORT_") {
		return ""
	}
	for _, group := range ignorable {
		for _, pattern := range group.names {
			if prefix, open := strings.CutSuffix(pattern, "*"); name == pattern || open && strings.HasPrefix(name, prefix) {
				return group.reason
			}
		}
	}
	if strings.HasPrefix(name, "CELLGATE_") && !slices.ContainsFunc(options, func(o option) bool { return o.variable == name }) {
		return "cellgate has no such variable"
	}
	return ""
}

func asksForNothing(text string) bool {
	return text == "" || strings.EqualFold(text, "false") || text == "0" || text == "0s"
}
