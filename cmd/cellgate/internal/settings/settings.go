package settings

import (
	"crypto/tls"
	"log/slog"
	"net/netip"
	"time"

	"github.com/cellserver/cellserver/limiter"
)

// Settings is all that the flags and the environment say. Load fills in the defaults.
type Settings struct {
	Listen  Listen
	Rules   Rules
	Store   Store
	Answers Answers
	Metrics Metrics

	// TrustedProxies may name a request's client to /check in ProxyHeaders.Address.
	TrustedProxies []netip.Prefix
	ProxiesListed  bool // TrustedProxies is not just the default
	ProxyHeaders   ProxyHeaders

	// HealthNeedsRules reports unhealthy while no domain is loaded, and HealthNeedsStore while a
	// master of the store is not in use.
	HealthNeedsRules bool
	HealthNeedsStore bool

	// DrainDelay is how long requests are still accepted after SIGTERM has failed the health checks.
	DrainDelay time.Duration

	LogLevel    slog.Level
	LogJSON     bool
	LogRefusals Refusals

	// Ignored has the variables that are set and have no effect here: those of envoyproxy/ratelimit,
	// and misspelt ones of cellgate.
	Ignored []Ignored
}

// Refusals is a choice of what the log says about refused requests.
type Refusals string

// The choices of Refusals.
const (
	NoRefusals    Refusals = "none"
	RefusalRules  Refusals = "rules"
	RefusalValues Refusals = "values" // the descriptor too, which may be personal data
)

// Ignored is a variable that has no effect, and why.
type Ignored struct {
	Name, Reason string
}

// Listen says where requests arrive. Addresses are host:port, and port 0 picks a free one.
type Listen struct {
	HTTP  string // /json, /check, /charge and /healthcheck
	Debug string // /rlconfig, /metrics and profiles

	GRPCNetwork string // "tcp" or "unix"
	GRPC        string
	GRPCTLS     *tls.Config // nil for plain text

	MaxConnectionAge      time.Duration
	MaxConnectionAgeGrace time.Duration
}

// Rules says where rules come from: from Paths, or from XDS if that is set.
type Rules struct {
	Paths          []string // files and directories
	IgnoreDotFiles bool
	XDS            *XDS

	// MergeDomains lets several files have the same domain.
	MergeDomains bool

	// CalendarMonths makes the unit month a month of the calendar in UTC, in place of 30 days.
	CalendarMonths bool

	// StartWithout serves before the first rules have arrived by xDS.
	StartWithout bool
}

// XDS locates a management server.
type XDS struct {
	Address      string
	TLS          *tls.Config // nil for plain text
	NodeID       string
	NodeMetadata map[string]any
	Headers      map[string]string

	MaxMessageBytes int // 0 for the default of package xds

	// The wait before connecting again grows from MinBackoff to MaxBackoff.
	MinBackoff, MaxBackoff time.Duration
	Jitter                 bool
}

// Store says where limits are counted.
type Store struct {
	URL        string // as limiter.Config has it; empty for counting in process
	TLS        *tls.Config
	Timeout    time.Duration       // 0 for the default of package limiter
	OnFailure  limiter.FailureMode // of the rules that have none
	LocalShare float64
	DenyCache  bool
	KeyPrefix  string
}

// Answers shapes decisions and responses.
type Answers struct {
	Shadow bool // no request is refused
	Quota  bool // every rule is in quota mode

	// Headers says which of cellgate's own header fields Envoy is asked to add.
	Headers Headers

	// LimitHeader, RemainingHeader and ResetHeader name the fields of envoyproxy/ratelimit. They
	// are all empty unless those are enabled.
	LimitHeader, RemainingHeader, ResetHeader string

	DynamicMetadata bool

	// FailureModeDeny says that Envoy refuses a request when the service answers with an error.
	FailureModeDeny bool
}

// Headers is a choice of response header fields.
type Headers string

// The choices of Headers.
const (
	NoHeaders    Headers = "none"
	RetryAfter   Headers = "retry-after" // with X-Should-Retry
	QuotaHeaders Headers = "quota"       // those, X-RateLimit-* and the IETF fields
)

// Metrics configures Prometheus metrics, which the debug port always serves.
type Metrics struct {
	Addr string // of a listener of their own, if any
	Path string // on that listener

	NearLimitRatio float32

	// Milliseconds reports the response time in milliseconds, under the same name.
	Milliseconds bool
}
