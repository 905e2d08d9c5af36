package settings

import (
	"errors"
	"flag"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

// load takes a command line as a shell would: variables, then flags. Rules need not be given.
func load(line string) (*Settings, error) {
	words := strings.Fields(line)
	first := slices.IndexFunc(words, func(word string) bool { return word[0] == '-' })
	if first < 0 {
		first = len(words)
	}
	s, err := Load(words[first:], words[:first])
	if errors.Is(err, ErrNoRules) {
		err = nil
	}
	return s, err
}

func mustLoad(t *testing.T, line string) *Settings {
	t.Helper()
	s, err := load(line)
	if err != nil {
		t.Fatalf("%s: %v", line, err)
	}
	return s
}

func ignoredNames(s *Settings) []string {
	var names []string
	for _, ignored := range s.Ignored {
		names = append(names, ignored.Name)
	}
	return names
}

func defaults() *Settings {
	return &Settings{
		Listen: Listen{
			HTTP: "127.0.0.1:8080", Debug: "127.0.0.1:6070", GRPCNetwork: "tcp", GRPC: "127.0.0.1:8081",
			MaxConnectionAge: 24 * time.Hour, MaxConnectionAgeGrace: time.Hour,
		},
		Store:          Store{LocalShare: 1, KeyPrefix: "gate:"},
		Answers:        Answers{Headers: RetryAfter},
		LogRefusals:    NoRefusals,
		Metrics:        Metrics{Path: "/metrics", NearLimitRatio: 0.8},
		TrustedProxies: prefixes("127.0.0.0/8", "::1/128"),
		ProxyHeaders: ProxyHeaders{
			Method: "X-Forwarded-Method", Host: "X-Forwarded-Host", URI: "X-Forwarded-Uri", Address: "X-Forwarded-For",
		},
	}
}

func prefixes(texts ...string) (all []netip.Prefix) {
	for _, text := range texts {
		all = append(all, netip.MustParsePrefix(text))
	}
	return all
}

func TestLoad(t *testing.T) {
	xds := func(s *Settings, address string) *XDS {
		s.Rules.XDS = &XDS{
			Address: address, NodeID: "default", NodeMetadata: map[string]any{}, Headers: map[string]string{},
			MinBackoff: time.Second, MaxBackoff: 30 * time.Second, Jitter: true,
		}
		return s.Rules.XDS
	}
	unchanged := func(*Settings) {}
	for line, change := range map[string]func(*Settings){
		"": unchanged,
		"PORT= HOST= SHADOW_MODE= BACKEND_TYPE= CACHE_KEY_PREFIX=":                  unchanged,
		"USE_STATSD=false REDIS_TLS=false REDIS_PERSECOND=0 BACKEND_TYPE=redis":     unchanged,
		"STOP_CACHE_KEY_INCREMENT_WHEN_OVERLIMIT=true TRACING_ENABLED=False":        unchanged,
		"SHADOW_MODE=true LOCAL_CACHE_SIZE_IN_BYTES=9 --shadow=false -deny-cache=0": unchanged,
		"USE_PROMETHEUS=true DISABLE_STATS=true":                                    unchanged,
		"REDIS_PORT=tcp://10.0.0.1:6379 GRPC_PORT=tcp://10.0.0.2:80 DEBUG_PORT=tcp://10.0.0.3:80 " +
			"STATSD_PORT=udp://10.0.0.4:8125 CELLGATE_PORT=tcp://10.0.0.5:8081 CELLGATE_SERVICE_HOST=10.0.0.5 " +
			"CELLGATE_SERVICE_PORT_GRPC=8081 CELLGATE_PORT_8081_TCP_ADDR=10.0.0.5 MEMCACHE_SERVICE_PORT=1": unchanged,

		"GRPC_HOST=a --host :: --port 1 --grpc-port=2 -debug-host [::1] --debug-port 9 --debug-port 0": func(s *Settings) {
			s.Listen.HTTP, s.Listen.GRPC, s.Listen.Debug = "[::]:1", "[::]:2", "[::1]:0"
		},
		"HOST=0.0.0.0":                                   func(s *Settings) { s.Listen.HTTP = "0.0.0.0:8080" },
		"GRPC_UDS=/s":                                    func(s *Settings) { s.Listen.GRPCNetwork, s.Listen.GRPC = "unix", "/s" },
		"GRPC_UDS=/s --grpc-port 1":                      func(s *Settings) { s.Listen.GRPC = "127.0.0.1:1" },
		"LOG_LEVEL=WARNING":                              func(s *Settings) { s.LogLevel = slog.LevelWarn },
		"LOG_FORMAT=JSON":                                func(s *Settings) { s.LogJSON = true },
		"USE_PROMETHEUS=1":                               func(s *Settings) { s.Metrics.Addr = "127.0.0.1:9090" },
		"--trusted-proxies none":                         func(s *Settings) { s.TrustedProxies, s.ProxiesListed = nil, true },
		"CELLGATE_TRUSTED_PROXIES=127.0.0.0/8,::1":       func(s *Settings) { s.ProxiesListed = true },
		"CELLGATE_TRUSTED_PROXIES=":                      func(*Settings) {},
		"LOG_LEVEL=x --log-level trace --drain-delay 3s": func(s *Settings) { s.LogLevel, s.DrainDelay = slog.LevelDebug, 3*time.Second },
		"--trusted-proxies 10.1.2.3/8,192.0.2.1,::ffff:172.16.0.0/108,fd00::1": func(s *Settings) {
			s.TrustedProxies = prefixes("10.0.0.0/8", "192.0.2.1/32", "172.16.0.0/12", "fd00::1/128")
			s.ProxiesListed = true
		},
		"--store-timeout 1s --local-share 0.25 --key-prefix p --deny-cache": func(s *Settings) {
			s.Store = Store{Timeout: time.Second, LocalShare: 0.25, KeyPrefix: "p", DenyCache: true}
		},
		"LIMIT_RESPONSE_HEADERS_ENABLED=true LIMIT_RESET_HEADER=X-Reset --headers quota --failure-mode-deny --shadow": func(s *Settings) {
			s.Answers = Answers{
				Shadow: true, Headers: QuotaHeaders, FailureModeDeny: true,
				LimitHeader: "RateLimit-Limit", RemainingHeader: "RateLimit-Remaining", ResetHeader: "X-Reset",
			}
		},
		"CELLGATE_SHADOW=true": func(s *Settings) { s.Ignored = []Ignored{{"CELLGATE_SHADOW", "cellgate has no such variable"}} },

		"CONFIG_TYPE=GRPC_XDS_SOTW RUNTIME_ROOT=/r --rules a --rules b --merge-domains": func(s *Settings) {
			s.Rules = Rules{Paths: []string{"a", "b"}, IgnoreDotFiles: true, MergeDomains: true}
		},
		"RUNTIME_ROOT=/r CELLGATE_RULES=a" + string(filepath.ListSeparator) + "b": func(s *Settings) {
			s.Rules = Rules{Paths: []string{"a", "b"}, IgnoreDotFiles: true}
		},
		"RUNTIME_ROOT=/r RUNTIME_SUBDIRECTORY=s": func(s *Settings) { s.Rules.Paths = []string{filepath.Join("/r", "s", "config")} },
		"CONFIG_TYPE=GRPC_XDS_SOTW":              func(s *Settings) { xds(s, "localhost:18000") },
		"--xds unix:///s":                        func(s *Settings) { xds(s, "unix:///s") },
		"XDS_CLIENT_BACKOFF_MAX_INTERVAL=5ms --xds [::1]:1": func(s *Settings) {
			x := xds(s, "[::1]:1")
			x.MinBackoff, x.MaxBackoff = 5*time.Millisecond, 5*time.Millisecond
		},
		"XDS_CLIENT_BACKOFF_INITIAL_INTERVAL=1m --xds dns:///h:1": func(s *Settings) {
			x := xds(s, "dns:///h:1")
			x.MinBackoff, x.MaxBackoff = time.Minute, time.Minute
		},
		"CONFIG_GRPC_XDS_NODE_METADATA=a=1,b=x=y CONFIG_GRPC_XDS_CLIENT_ADDITIONAL_HEADERS=X-Token:a:b,c:d --xds h:1": func(s *Settings) {
			x := xds(s, "h:1")
			x.NodeMetadata, x.Headers = map[string]any{"a": "1", "b": "x=y"}, map[string]string{"x-token": "a:b", "c": "d"}
		},
	} {
		want := defaults()
		change(want)
		if got := mustLoad(t, line); !reflect.DeepEqual(got, want) {
			t.Errorf("%s:\n got %+v\nwant %+v", line, got, want)
		}
	}
}

func TestFaults(t *testing.T) {
	for line, want := range map[string]string{
		"--nope":                                "unknown flag --nope",
		"--nope=secret":                         "unknown flag --nope;",
		"--store:redis://:secret@h":             "argument 1 is an unknown flag",
		"--shadow true":                         `unexpected argument "true"`,
		"--shadow redis://:secret@h":            "argument 2 belongs to no flag",
		"--port":                                "--port needs a value",
		"--store=":                              "--store needs a value",
		"--rules --shadow":                      "--rules needs a value",
		"--port -1":                             `--port is "-1"; want a whole number from 0 to 65535`,
		"GRPC_PORT=65536":                       "GRPC_PORT is",
		"PORT=x DEBUG_PORT=y":                   "65535\nDEBUG_PORT is",
		"--host localhost:80":                   "without a port",
		"SHADOW_MODE=yes":                       "SHADOW_MODE is \"yes\"; want true or false",
		"--store-timeout 10":                    "--store-timeout is \"10\"; want a duration with a unit, from 10us to 1h",
		"--drain-delay -1s":                     "--drain-delay is",
		"GRPC_MAX_CONNECTION_AGE=-1s":           "at least 0s",
		"--local-share 0":                       "from 0.0001 to 1",
		"NEAR_LIMIT_RATIO=NaN":                  "NEAR_LIMIT_RATIO is",
		"CACHE_KEY_PREFIX={a}":                  "without braces",
		"--headers all":                         "one of none, retry-after, quota",
		"--log-level loud":                      "--log-level is",
		"--trusted-proxies 10.0.0.0/33":         `--trusted-proxies has "10.0.0.0/33"`,
		"--trusted-proxies 10.0.0.1,0.0.0.0/0":  "--trusted-proxies ",
		"CELLGATE_TRUSTED_PROXIES=::/0":         "CELLGATE_TRUSTED_PROXIES",
		"--trusted-proxies ::ffff:0:0/96":       "--trusted-proxies",
		"CELLGATE_STORE=":                       "CELLGATE_STORE is empty",
		"CELLGATE_STORE= REDIS_URL=h:1":         "CELLGATE_STORE is empty",
		"REDIS_URL=":                            "REDIS_URL is empty",
		"--rules a --xds h:1":                   "exclude each other",
		"--xds h":                               "--xds: want host:port",
		"--xds http://u:secret@h:1":             "--xds: want host:port",
		"CONFIG_TYPE=consul":                    "CONFIG_TYPE is",
		"USE_PROMETHEUS=1 PROMETHEUS_ADDR=9090": "PROMETHEUS_ADDR is",
		"USE_PROMETHEUS=1 PROMETHEUS_PATH=/{a":  "PROMETHEUS_PATH is",
		"LIMIT_RESPONSE_HEADERS_ENABLED=1 LIMIT_LIMIT_HEADER=a:b":        "LIMIT_LIMIT_HEADER is",
		"CONFIG_GRPC_XDS_CLIENT_ADDITIONAL_HEADERS=a:b,secret --xds h:1": "entry 2 is not name:value",

		"REDIS_AUTH=secret":                                  "REDIS_AUTH is set, but there is no store",
		"REDIS_SENTINEL_AUTH=secret":                         "there is no store",
		"REDIS_TLS=true":                                     "there is no store",
		"REDIS_TYPE=cluster":                                 "there is no store",
		"--store h:6379":                                     "--store: want redis://",
		"CELLGATE_STORE=redis://u:secret/@h":                 "CELLGATE_STORE: want redis://",
		"--store redis://u:secret#@h":                        "percent-encoded",
		"REDIS_URL=redis://:secret%@h":                       "REDIS_URL: want",
		"REDIS_URL=a:1,b:2":                                  "REDIS_TYPE=cluster",
		"REDIS_URL=h:1 REDIS_TYPE=ring":                      "REDIS_TYPE is",
		"REDIS_URL=h:1 REDIS_SOCKET_TYPE=unix":               "REDIS_SOCKET_TYPE=tcp",
		"REDIS_URL=/s REDIS_SOCKET_TYPE=tcp":                 "REDIS_SOCKET_TYPE=unix",
		"REDIS_URL=h:1 REDIS_TYPE=sentinel":                  "the master's name",
		"REDIS_URL=, REDIS_TYPE=cluster":                     "nodes of the cluster",
		"REDIS_URL=a:1,rediss://b REDIS_TYPE=cluster":        "the scheme of the first",
		"REDIS_URL=a:1,redis://:secret@b REDIS_TYPE=cluster": "the credentials",

		"REDIS_TLS_CACERT=ca --store redis://h":                   "REDIS_TLS_CACERT is set, but TLS is off",
		"REDIS_TLS_CLIENT_CERT=c --store rediss://h":              "its private key is not",
		"REDIS_TLS_CLIENT_KEY=k --store rediss://h":               "its certificate is not",
		"REDIS_TLS_CACERT=load.go --store rediss://h":             "has no certificate in PEM form",
		"REDIS_TLS_CACERT=. --store rediss://h":                   "not a regular file",
		"GRPC_SERVER_TLS_CERT=c GRPC_SERVER_TLS_KEY=k":            "TLS is off for gRPC",
		"GRPC_CLIENT_TLS_SAN=a":                                   "TLS is off for gRPC",
		"--tls-client-ca ca":                                      "--tls-client-ca is set, but TLS is off",
		"GRPC_SERVER_USE_TLS=true":                                "needs GRPC_SERVER_TLS_CERT",
		"--tls-cert missing --tls-key k":                          "--tls-cert and --tls-key: ",
		"GRPC_CLIENT_TLS_SAN=a --tls-cert c --tls-key k":          "clients are not verified",
		"GRPC_SERVER_TLS_KEY=-----BEGINsecret --tls-cert load.go": "not its contents",
		"CONFIG_GRPC_XDS_SERVER_TLS_SAN=a --xds h:1":              "CONFIG_GRPC_XDS_SERVER_USE_TLS is not true",
	} {
		s, err := load(line)
		if s != nil || err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got %v, want an error with %q and no secret", line, err, want)
		}
	}
}

func TestHelp(t *testing.T) {
	for _, line := range []string{"-h", "--help", "PORT=x --shadow -help"} {
		if _, err := load(line); !errors.Is(err, flag.ErrHelp) {
			t.Errorf("%s: got %v", line, err)
		}
	}
	for _, want := range []string{"--store-timeout DURATION", "[CELLGATE_STORE_TIMEOUT]", "(default 8080)"} {
		if !strings.Contains(Usage(), want) {
			t.Errorf("no %q in:\n%s", want, Usage())
		}
	}
}

func TestNoRules(t *testing.T) {
	s, err := Load([]string{"--port", "1"}, nil)
	if !errors.Is(err, ErrNoRules) || s == nil || s.Listen.HTTP != "127.0.0.1:1" {
		t.Errorf("got %+v, %v", s, err)
	}
	if _, err := Load([]string{"--port", "x"}, nil); errors.Is(err, ErrNoRules) {
		t.Errorf("a fault passes for missing rules: %v", err)
	}
	// The directory is missing then, which its reader reports.
	if _, err := Load(nil, []string{"CONFIG_TYPE=FILE"}); err != nil {
		t.Error(err)
	}
}

func TestWatchingTheRootSelectsByPrefix(t *testing.T) {
	root := t.TempDir()
	check := func(watchRoot string, want ...string) {
		t.Helper()
		for i := range want {
			want[i] = filepath.Join(root, want[i])
		}
		s, err := Load(nil, []string{"RUNTIME_ROOT=" + root, "RUNTIME_WATCH_ROOT=" + watchRoot})
		if err != nil || !slices.Equal(s.Rules.Paths, want) {
			t.Errorf("RUNTIME_WATCH_ROOT=%s: got %+v, %v, want %v", watchRoot, s, err, want)
		}
	}
	writeFile(t, filepath.Join(root, "config.yaml"), nil)
	writeFile(t, filepath.Join(root, "configure.sh"), nil)
	check("", "config.yaml")
	if err := os.Mkdir(filepath.Join(root, "config"), 0o700); err != nil {
		t.Fatal(err)
	}
	check("true", "config", "config.yaml")
	check("false", "config")
}

func writeFile(t *testing.T, path string, contents []byte) {
	t.Helper()
	if err := os.WriteFile(path, contents, 0o600); err != nil {
		t.Fatal(err)
	}
}
