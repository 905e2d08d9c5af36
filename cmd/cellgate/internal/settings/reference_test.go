package settings

import (
	"os"
	"path"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/gendoc"
)

// The classes of variables.
const (
	works   = "works"
	ignored = "is ignored"
	stops   = "stops the start"
)

// referenceVariables has every variable of envoyproxy/ratelimit f2fb157, with a value that matters
// there, and the other variables that it takes to matter.
var referenceVariables = []struct{ class, given, variables string }{
	{works, "", `
		HOST=::1 PORT=1 DEBUG_HOST=::1 DEBUG_PORT=1 GRPC_UDS=/s GRPC_HOST=::1 GRPC_PORT=1
		GRPC_MAX_CONNECTION_AGE=1s GRPC_MAX_CONNECTION_AGE_GRACE=1s LOG_LEVEL=debug LOG_FORMAT=json
		CONFIG_TYPE=GRPC_XDS_SOTW USE_PROMETHEUS=true PROMETHEUS_RESPONSE_TIME_AS_MILLISECONDS=true
		LOCAL_CACHE_SIZE_IN_BYTES=1 NEAR_LIMIT_RATIO=0.5 CACHE_KEY_PREFIX=p LIMIT_RESPONSE_HEADERS_ENABLED=true
		HEALTHY_WITH_AT_LEAST_ONE_CONFIG_LOADED=true REDIS_URL=h:1 SHADOW_MODE=true QUOTA_MODE=true
		RESPONSE_DYNAMIC_METADATA=true MERGE_DOMAIN_CONFIG=true`},
	{works, "CONFIG_TYPE=FILE", "RUNTIME_ROOT=/r RUNTIME_SUBDIRECTORY=s RUNTIME_APPDIRECTORY=a RUNTIME_IGNOREDOTFILES=true"},
	{works, "RUNTIME_ROOT=. RUNTIME_APPDIRECTORY=load", "RUNTIME_WATCH_ROOT=false"},
	{works, "CONFIG_TYPE=GRPC_XDS_SOTW", `
		FORCE_START_WITHOUT_INITIAL_CONFIG=true CONFIG_GRPC_XDS_NODE_ID=n CONFIG_GRPC_XDS_NODE_METADATA=a=b
		CONFIG_GRPC_XDS_SERVER_URL=h:1 CONFIG_GRPC_XDS_CLIENT_ADDITIONAL_HEADERS=a:b CONFIG_GRPC_XDS_SERVER_USE_TLS=true
		XDS_CLIENT_BACKOFF_INITIAL_INTERVAL=2s XDS_CLIENT_BACKOFF_MAX_INTERVAL=2s XDS_CLIENT_BACKOFF_JITTER=false
		XDS_CLIENT_MAX_MSG_SIZE_IN_BYTES=1`},
	{works, "USE_PROMETHEUS=true", "DISABLE_STATS=true PROMETHEUS_ADDR=:1 PROMETHEUS_PATH=/m"},
	{works, "LIMIT_RESPONSE_HEADERS_ENABLED=true", "LIMIT_LIMIT_HEADER=a LIMIT_REMAINING_HEADER=a LIMIT_RESET_HEADER=a"},
	{works, "REDIS_URL=h", "REDIS_SOCKET_TYPE=unix REDIS_AUTH=p REDIS_TLS=true REDIS_HEALTH_CHECK_ACTIVE_CONNECTION=true"},
	{works, "REDIS_URL=rediss://127.0.0.1", "REDIS_TLS_SKIP_HOSTNAME_VERIFICATION=true"},
	{works, "REDIS_URL=m,h:1 REDIS_TYPE=sentinel", "REDIS_TYPE=cluster REDIS_SENTINEL_AUTH=p"},

	// Handshakes show that these work, in tls_test.go. Each is a fault if it stands alone.
	{works, "alone", `
		GRPC_SERVER_USE_TLS=true GRPC_SERVER_TLS_CERT=f GRPC_SERVER_TLS_KEY=f GRPC_CLIENT_TLS_CACERT=f GRPC_CLIENT_TLS_SAN=a
		CONFIG_GRPC_XDS_CLIENT_TLS_CERT=f CONFIG_GRPC_XDS_CLIENT_TLS_KEY=f CONFIG_GRPC_XDS_SERVER_TLS_CACERT=f
		CONFIG_GRPC_XDS_SERVER_TLS_SAN=a REDIS_TLS_CLIENT_CERT=f REDIS_TLS_CLIENT_KEY=f REDIS_TLS_CACERT=f`},

	{ignored, "", `
		CONFIG_GRPC_XDS_SERVER_CONNECT_RETRY_INTERVAL=1s XDS_CLIENT_BACKOFF_RANDOM_FACTOR=2
		USE_DOG_STATSD=true USE_DOG_STATSD_MOGRIFIERS=a USE_STATSD=true STATSD_HOST=h STATSD_PORT=1 EXTRA_TAGS=a:b
		STATS_FLUSH_INTERVAL=1s PROMETHEUS_MAPPER_YAML=f EXPIRATION_JITTER_MAX_SECONDS=1
		STOP_CACHE_KEY_INCREMENT_WHEN_OVERLIMIT=false REDIS_POOL_SIZE=1 REDIS_PIPELINE_WINDOW=1ms REDIS_PIPELINE_LIMIT=1
		REDIS_CLUSTER_PIPELINE_PARALLELISM=2 REDIS_TIMEOUT=1s REDIS_POOL_ON_EMPTY_BEHAVIOR=ERROR
		REDIS_STARTUP_INITIAL_INTERVAL=2s REDIS_STARTUP_MAX_INTERVAL=2s REDIS_STARTUP_MAX_ELAPSED_TIME=2s
		REDIS_PERSECOND_SOCKET_TYPE=tcp REDIS_PERSECOND_TYPE=cluster REDIS_PERSECOND_URL=h:1 REDIS_PERSECOND_POOL_SIZE=1
		REDIS_PERSECOND_AUTH=p REDIS_PERSECOND_TLS=true REDIS_PERSECOND_SENTINEL_AUTH=p REDIS_PERSECOND_PIPELINE_WINDOW=1ms
		REDIS_PERSECOND_PIPELINE_LIMIT=1 REDIS_PERSECOND_CLUSTER_PIPELINE_PARALLELISM=2 REDIS_PERSECOND_TIMEOUT=1s
		REDIS_PERSECOND_POOL_ON_EMPTY_BEHAVIOR=ERROR MEMCACHE_HOST_PORT=h:1 MEMCACHE_MAX_IDLE_CONNS=1 MEMCACHE_SRV=s
		MEMCACHE_SRV_REFRESH=1s MEMCACHE_TLS=true MEMCACHE_TLS_CLIENT_CERT=c MEMCACHE_TLS_CLIENT_KEY=k MEMCACHE_TLS_CACERT=c
		MEMCACHE_TLS_SKIP_HOSTNAME_VERIFICATION=true TRACING_ENABLED=true TRACING_SERVICE_NAME=a TRACING_SERVICE_NAMESPACE=a
		TRACING_SERVICE_INSTANCE_ID=a TRACING_EXPORTER_PROTOCOL=grpc TRACING_SAMPLING_RATE=0.5`},

	{stops, "", "BACKEND_TYPE=memcache REDIS_PERSECOND=true"},

	// Two more: one of later versions, and one that Envoy Gateway sets in vain.
	{works, "", "USE_CALENDAR_MONTH_RATE_LIMIT=true"},
	{ignored, "", "GRPC_SERVER_TLS_CA_CERT=ca"},
}

func TestEveryVariableIsClassified(t *testing.T) {
	names := map[string]bool{}
	for _, group := range referenceVariables {
		given, want := group.given, group.class
		if given == "alone" {
			given, want = "CONFIG_TYPE=GRPC_XDS_SOTW REDIS_URL=h:1", stops
		}
		without := mustLoad(t, given)
		for variable := range strings.FieldsSeq(group.variables) {
			name, _, _ := strings.Cut(variable, "=")
			names[name] = true
			got := "is dropped silently"
			switch s, err := load(given + " " + variable); {
			case err != nil && strings.Contains(err.Error(), name):
				got = stops
			case err != nil:
				got = err.Error()
			case slices.Equal(ignoredNames(s), []string{name}):
				got = ignored
			case !reflect.DeepEqual(s, without):
				got = works
			}
			if got != want {
				t.Errorf("%s %s; want that it %s", variable, got, want)
			}
		}
	}
	if len(names) != 114+2 {
		t.Errorf("the table has %d variables", len(names))
	}
}

// The variables are those of Envoy Gateway's rate limit Deployment, with Redis over TLS and tracing.
func TestEnvoyGateway(t *testing.T) {
	ca := issue(t, nil, "ca")
	s := mustLoad(t, withFiles(`
		RUNTIME_ROOT=/data RUNTIME_SUBDIRECTORY=ratelimit RUNTIME_IGNOREDOTFILES=true RUNTIME_WATCH_ROOT=false
		LOG_LEVEL=info USE_STATSD=false CONFIG_TYPE=GRPC_XDS_SOTW
		CONFIG_GRPC_XDS_SERVER_URL=envoy-gateway:18001 CONFIG_GRPC_XDS_NODE_ID=envoy-ratelimit
		GRPC_SERVER_USE_TLS=true GRPC_SERVER_TLS_CERT=$cert GRPC_SERVER_TLS_KEY=$key GRPC_SERVER_TLS_CA_CERT=$ca
		CONFIG_GRPC_XDS_SERVER_USE_TLS=true CONFIG_GRPC_XDS_CLIENT_TLS_CERT=$cert CONFIG_GRPC_XDS_CLIENT_TLS_KEY=$key
		CONFIG_GRPC_XDS_SERVER_TLS_CACERT=$ca FORCE_START_WITHOUT_INITIAL_CONFIG=true
		REDIS_SOCKET_TYPE=tcp REDIS_URL=redis.redis.svc:6379
		REDIS_TLS=true REDIS_TLS_CLIENT_CERT=$cert REDIS_TLS_CLIENT_KEY=$key REDIS_TLS_CACERT=$ca
		USE_PROMETHEUS=true PROMETHEUS_ADDR=:19001 PROMETHEUS_MAPPER_YAML=/etc/statsd-exporter/conf.yaml
		TRACING_ENABLED=true OTEL_EXPORTER_OTLP_ENDPOINT=http://collector:4318`, issue(t, ca, "gate"), ca))
	x := s.Rules.XDS
	if x == nil || x.Address != "envoy-gateway:18001" || x.NodeID != "envoy-ratelimit" || x.TLS == nil || !s.Rules.StartWithout ||
		s.Listen.GRPCTLS == nil || s.Store.URL != "redis://redis.redis.svc:6379" || s.Store.TLS == nil || s.Metrics.Addr != ":19001" {
		t.Errorf("got %+v", s)
	}
	if got, want := ignoredNames(s), []string{"GRPC_SERVER_TLS_CA_CERT", "PROMETHEUS_MAPPER_YAML", "TRACING_ENABLED"}; !slices.Equal(got, want) {
		t.Errorf("ignored %v, want %v", got, want)
	}
}

const settingsPage = "../../../../docs/reference/cellgate-settings.md"

func TestGeneratedDocs(t *testing.T) {
	var flags, unused [][]string
	for _, o := range options {
		flag := strings.TrimSpace("--" + o.name + " " + o.argument)
		flags = append(flags, []string{gendoc.Code(flag), gendoc.Code(o.variable, o.others), gendoc.Code(strings.Split(o.fallback, ",")...), o.help})
	}
	for _, group := range ignorable {
		unused = append(unused, []string{gendoc.Code(group.names...), group.reason})
	}
	gendoc.WantCurrent(t, settingsPage, "flags", gendoc.Table([]string{"Flag", "Variables", "Default", "Meaning"}, flags))
	gendoc.WantCurrent(t, settingsPage, "ignored", gendoc.Table([]string{"Variables", "They have no effect, because"}, unused))
}

func TestPageIsInStep(t *testing.T) {
	page, err := os.ReadFile(settingsPage)
	if err != nil {
		t.Fatal(err)
	}
	sections := strings.Split(string(page), "\n## ")
	if len(sections) != 5 {
		t.Fatalf("want four sections, got %d", len(sections)-1)
	}

	classes := map[string]string{} // by variable
	for _, o := range options {
		if o.variable != "" {
			classes[o.variable] = works
		}
	}
	for _, group := range referenceVariables {
		for variable := range strings.FieldsSeq(group.variables) {
			name, _, _ := strings.Cut(variable, "=")
			classes[name] = group.class
		}
	}

	listed := map[string]bool{}
	for class, text := range map[string]string{works: sections[1] + sections[2], ignored: sections[3], stops: sections[4]} {
		for _, quoted := range regexp.MustCompile("`([A-Z_*]+)`").FindAllStringSubmatch(text, -1) {
			found := false
			for name := range classes {
				if ok, _ := path.Match(quoted[1], name); ok {
					found, listed[name] = true, true
					if classes[name] != class {
						t.Errorf("the page says that %s %s, but it %s", name, class, classes[name])
					}
				}
			}
			if !found {
				t.Errorf("the page has %s, which is no variable", quoted[1])
			}
		}
	}
	for name := range classes {
		if !listed[name] {
			t.Errorf("the page lacks %s", name)
		}
	}
}
