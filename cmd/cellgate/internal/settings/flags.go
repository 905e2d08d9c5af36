package settings

import (
	"flag"
	"fmt"
	"slices"
	"strings"
)

// An option is a flag. If it is absent, its variable is read, and then its default.
type option struct {
	name     string
	argument string // empty for a switch
	variable string
	others   string // for Usage: variables that the flag also replaces, in another form
	fallback string
	help     string
}

var options = []option{
	{"rules", "PATH", "CELLGATE_RULES", "RUNTIME_ROOT", "", "a rule file, or a directory of them; repeatable"},
	{"xds", "HOST:PORT", "CONFIG_GRPC_XDS_SERVER_URL", "CONFIG_TYPE", "", "take the rules from this xDS server"},
	{"merge-domains", "", "MERGE_DOMAIN_CONFIG", "", "", "let several files have the same domain"},
	{"store", "URL", "CELLGATE_STORE", "REDIS_URL", "", "the cellserver that keeps the counts, as redis://host:6379; without it, each instance counts alone"},
	{"store-timeout", "DURATION", "CELLGATE_STORE_TIMEOUT", "", "", "the wait for the store before a failure mode applies; without it, 100ms or half of the time that the proxy has left, whichever is less"},
	{"on-failure", "MODE", "CELLGATE_ON_FAILURE", "", "local", "the failure mode of rules without on_failure: local, open or closed"},
	{"local-share", "SHARE", "CELLGATE_LOCAL_SHARE", "", "1", "this instance's share of each limit while the store is down, from 0.0001 to 1"},
	{"key-prefix", "TEXT", "CACHE_KEY_PREFIX", "", "gate:", "the beginning of every stored key, without braces"},
	{"deny-cache", "", "", "LOCAL_CACHE_SIZE_IN_BYTES", "", "repeat a refusal for up to a second without asking the store"},
	{"host", "HOST", "HOST", "GRPC_HOST", loopback, "the address for HTTP and gRPC"},
	{"port", "PORT", "PORT", "", "8080", "the port for /json, /check, /charge and /healthcheck"},
	{"grpc-port", "PORT", "GRPC_PORT", "GRPC_UDS", "8081", "the port for gRPC"},
	{"debug-host", "HOST", "DEBUG_HOST", "", loopback, "the address of the debug port"},
	{"debug-port", "PORT", "DEBUG_PORT", "", "6070", "the port for /rlconfig, /metrics and /debug/pprof/"},
	{"tls-cert", "FILE", "GRPC_SERVER_TLS_CERT", "GRPC_SERVER_USE_TLS", "", "serve gRPC over TLS with this certificate"},
	{"tls-key", "FILE", "GRPC_SERVER_TLS_KEY", "", "", "the certificate's private key"},
	{"tls-client-ca", "FILE", "GRPC_CLIENT_TLS_CACERT", "", "", "require gRPC clients to have a certificate from a CA in this file"},
	{"headers", "WHICH", "CELLGATE_HEADERS", "", string(RetryAfter), "the headers that Envoy is asked to add: none, retry-after or quota; it has no effect on /check"},
	{"failure-mode-deny", "", "CELLGATE_FAILURE_MODE_DENY", "", "", "answer with a gRPC error when a rule fails closed; only for an Envoy with failure_mode_deny"},
	{"trusted-proxies", "CIDR,...", "CELLGATE_TRUSTED_PROXIES", "", "127.0.0.0/8,::1/128", "the proxies that /check trusts to report the client's address, or none"},
	{"proxy-headers", "PART=NAME,...", "CELLGATE_PROXY_HEADERS", "", forwardedHeaders, "the headers in which the proxy tells /check the method, host, uri, url and address"},
	{"shadow", "", "SHADOW_MODE", "", "", "let all requests pass, and count them apart from the real usage"},
	{"drain-delay", "DURATION", "CELLGATE_DRAIN_DELAY", "", "0s", "how long to go on serving after SIGTERM"},
	{"log-level", "LEVEL", "LOG_LEVEL", "", "info", "the lowest level that is logged: debug, info, warn or error"},
	{"log-format", "FORMAT", "LOG_FORMAT", "", "text", "the format of log lines: text or json"},
	{"log-refusals", "WHAT", "CELLGATE_LOG_REFUSALS", "", string(NoRefusals), "log up to 10 refusals a second: none, rules, or values to show who was refused"},
}

func findOption(name string) (option, bool) {
	i := slices.IndexFunc(options, func(o option) bool { return o.name == name })
	if i < 0 {
		return option{}, false
	}
	return options[i], true
}

// Usage lists the flags with their variables and defaults, for --help.
func Usage() string {
	var b strings.Builder
	for _, o := range options {
		head := strings.TrimSpace("--" + o.name + " " + o.argument)
		variables := strings.Join(strings.Fields(o.variable+" "+o.others), ", ")
		fmt.Fprintf(&b, "  %-30s[%s]\n      %s", head, variables, o.help)
		if o.fallback != "" {
			fmt.Fprintf(&b, " (default %s)", o.fallback)
		}
		b.WriteByte('\n')
	}
	return b.String()
}

// parseFlags returns the values of each flag. The syntax is that of package flag, whose errors
// would quote arguments that may hold a password.
func parseFlags(args []string) (map[string][]string, error) {
	flags := map[string][]string{}
	for i := 0; i < len(args); i++ {
		head, text, hasText := strings.Cut(args[i], "=")
		name := strings.TrimPrefix(strings.TrimPrefix(head, "-"), "-")
		o, known := findOption(name)
		switch {
		case name == head && strings.ContainsAny(args[i], ":@"):
			return nil, fmt.Errorf("argument %d belongs to no flag; see --help", i+1)
		case name == head:
			return nil, fmt.Errorf("unexpected argument %q; see --help", args[i])
		case name == "h" || name == "help":
			return nil, flag.ErrHelp
		case !known && strings.ContainsAny(name, ":@"):
			return nil, fmt.Errorf("argument %d is an unknown flag; see --help", i+1)
		case !known:
			return nil, fmt.Errorf("unknown flag %s; see --help", head)
		case hasText:
		case o.argument == "":
			text = "true"
		case i+1 < len(args) && !strings.HasPrefix(args[i+1], "--"):
			i++
			text = args[i]
		}
		// An empty value is mostly a shell variable that was not set.
		if text == "" {
			return nil, fmt.Errorf("--%s needs a value", name)
		}
		flags[name] = append(flags[name], text)
	}
	return flags, nil
}
