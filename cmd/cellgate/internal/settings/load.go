package settings

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"net/netip"
	"regexp"
	"strconv"
	"strings"

	"github.com/cellserver/cellserver/internal/rule/caller"
)

// ErrNoRules is Load's error when nothing says where the rules are.
var ErrNoRules = errors.New("no rules")

const loopback = "127.0.0.1"

// Load reads args, which lack the program's name, and environ, which is as os.Environ returns it.
// An empty variable counts as not set, unless it is for the store's address. The error names every faulty
// flag and variable, and quotes no secret.
//
// For -h and --help the error is flag.ErrHelp. If only the rules are missing, it wraps ErrNoRules,
// and the Settings are complete otherwise. With any other error they are nil.
func Load(args, environ []string) (*Settings, error) {
	flags, err := parseFlags(args)
	if err != nil {
		return nil, err
	}
	in := &input{flags: flags, env: parseEnviron(environ)}
	s := &Settings{
		Listen:         in.listen(),
		Rules:          in.rules(),
		Store:          in.store(),
		Answers:        in.answers(),
		Metrics:        in.metrics(),
		TrustedProxies: in.trustedProxies(),
		ProxiesListed:  in.hasFlag("trusted-proxies") || in.variable("CELLGATE_TRUSTED_PROXIES").isSet(),
		ProxyHeaders:   in.proxyHeaders(),

		HealthNeedsRules: in.enabled("HEALTHY_WITH_AT_LEAST_ONE_CONFIG_LOADED"),
		HealthNeedsStore: in.enabled("REDIS_HEALTH_CHECK_ACTIVE_CONNECTION"),
		DrainDelay:       in.duration(in.option("drain-delay"), "0s", "1h"),

		LogLevel: in.logLevel(),
		LogJSON:  in.choice(in.option("log-format"), "text", "json") == "json",

		LogRefusals: Refusals(in.choice(in.option("log-refusals"), string(NoRefusals), string(RefusalRules), string(RefusalValues))),
	}
	if s.HealthNeedsStore && s.Store.URL == "" {
		s.HealthNeedsStore = false
		in.ignore("REDIS_HEALTH_CHECK_ACTIVE_CONNECTION", "there is no store")
	}
	in.checkUnsupported()
	s.Ignored = in.ignored

	if len(in.faults) > 0 {
		return nil, errors.Join(in.faults...)
	}
	if s.Rules.XDS == nil && len(s.Rules.Paths) == 0 {
		return s, fmt.Errorf("%w: give --rules PATH or --xds HOST:PORT; see --help", ErrNoRules)
	}
	return s, nil
}

func (in *input) listen() Listen {
	host := in.host(in.option("host"))
	l := Listen{
		HTTP:  net.JoinHostPort(host, in.port("port")),
		Debug: net.JoinHostPort(in.host(in.option("debug-host")), in.port("debug-port")),

		GRPCTLS: in.grpcTLS(),

		MaxConnectionAge:      in.duration(in.variable("GRPC_MAX_CONNECTION_AGE").or("24h"), "0s", ""),
		MaxConnectionAgeGrace: in.duration(in.variable("GRPC_MAX_CONNECTION_AGE_GRACE").or("1h"), "0s", ""),
	}
	if socket := in.variable("GRPC_UDS"); socket.isSet() && !in.hasFlag("grpc-port") {
		l.GRPCNetwork, l.GRPC = "unix", socket.text
		return l
	}
	if !in.hasFlag("host") {
		host = in.host(in.variable("GRPC_HOST").or(loopback))
	}
	l.GRPCNetwork, l.GRPC = "tcp", net.JoinHostPort(host, in.port("grpc-port"))
	return l
}

var hostName = regexp.MustCompile(`^[\w.-]+$`)

// host accepts a name or an IP address, which may be in brackets.
func (in *input) host(v value) string {
	host := v.text
	if strings.HasPrefix(host, "[") && strings.HasSuffix(host, "]") {
		host = host[1 : len(host)-1]
	}
	if _, err := netip.ParseAddr(host); err != nil && !hostName.MatchString(host) {
		in.reject(v, "a host name or an IP address, without a port")
	}
	return host
}

func (in *input) port(flag string) string {
	return strconv.FormatInt(in.integer(in.option(flag), 0, math.MaxUint16), 10)
}

// splitAddress returns the host of host:port, which may be empty.
func splitAddress(address string) (host string, ok bool) {
	host, port, err := net.SplitHostPort(address)
	if err == nil {
		_, err = strconv.ParseUint(port, 10, 16)
	}
	return host, err == nil
}

func (in *input) answers() Answers {
	a := Answers{
		Shadow:          in.boolean(in.option("shadow")),
		Quota:           in.enabled("QUOTA_MODE"),
		Headers:         Headers(in.choice(in.option("headers"), string(NoHeaders), string(RetryAfter), string(QuotaHeaders))),
		DynamicMetadata: in.enabled("RESPONSE_DYNAMIC_METADATA"),
		FailureModeDeny: in.boolean(in.option("failure-mode-deny")),
	}
	if in.enabled("LIMIT_RESPONSE_HEADERS_ENABLED") {
		a.LimitHeader = in.fieldName(in.variable("LIMIT_LIMIT_HEADER").or("RateLimit-Limit"))
		a.RemainingHeader = in.fieldName(in.variable("LIMIT_REMAINING_HEADER").or("RateLimit-Remaining"))
		a.ResetHeader = in.fieldName(in.variable("LIMIT_RESET_HEADER").or("RateLimit-Reset"))
	}
	return a
}

var httpToken = regexp.MustCompile("^[\\w!#$%&'*+.^`|~-]+$")

func (in *input) fieldName(v value) string {
	if !httpToken.MatchString(v.text) {
		in.reject(v, "the name of an HTTP header field")
	}
	return v.text
}

// plainPath leaves out what http.ServeMux would take for a pattern, or refuse as not clean.
var plainPath = regexp.MustCompile(`^/([\w~-][\w.~-]*/?)*$`)

func (in *input) metrics() Metrics {
	m := Metrics{
		Path:           "/metrics",
		NearLimitRatio: float32(in.number(in.variable("NEAR_LIMIT_RATIO").or("0.8"), 0, 1)),
		Milliseconds:   in.enabled("PROMETHEUS_RESPONSE_TIME_AS_MILLISECONDS"),
	}
	if wanted, disabled := in.enabled("USE_PROMETHEUS"), in.enabled("DISABLE_STATS"); !wanted || disabled {
		return m
	}
	addr := in.variable("PROMETHEUS_ADDR").or(loopback + ":9090")
	if _, ok := splitAddress(addr.text); !ok {
		in.reject(addr, "host:port or :port")
	}
	path := in.variable("PROMETHEUS_PATH").or(m.Path)
	if !plainPath.MatchString(path.text) {
		in.reject(path, "a path such as /metrics")
	}
	m.Addr, m.Path = addr.text, path.text
	return m
}

func (in *input) trustedProxies() []netip.Prefix {
	v := in.option("trusted-proxies")
	prefixes, err := caller.ParseProxies(v.text)
	if err != nil {
		in.fail("%s %v", v.origin, err)
	}
	if (caller.Addresses{TrustedProxies: prefixes}).TrustsAll() {
		in.fail("%s trusts every address, so any client could choose its own; list only your proxies and load balancers", v.origin)
	}
	return prefixes
}

// logLevels has the names that envoyproxy/ratelimit accepts.
var logLevels = map[string]slog.Level{
	"trace": slog.LevelDebug, "debug": slog.LevelDebug,
	"info": slog.LevelInfo,
	"warn": slog.LevelWarn, "warning": slog.LevelWarn,
	"error": slog.LevelError, "fatal": slog.LevelError, "panic": slog.LevelError,
}

func (in *input) logLevel() slog.Level {
	v := in.option("log-level")
	level, ok := logLevels[strings.ToLower(v.text)]
	if !ok {
		in.reject(v, "one of debug, info, warn, error")
	}
	return level
}
