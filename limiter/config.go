package limiter

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"strings"
	"time"
)

// Config configures a Limiter. The zero Config decides in process, and logs a warning that it does.
type Config struct {
	// URL locates the store. If it is empty, limits hold for this Limiter alone, and exactly: Lease,
	// Split and the failure modes then have nothing to do, and a Policy is its Fallback.
	//
	//	redis://user:password@host:6379/0          a single server, or any node of a cluster
	//	rediss://host:6379                         the same with TLS
	//	redis://host1:6379?addr=host2:6379         further nodes of a cluster to start from
	//	redis://host1:26379?addr=host2:26379&master_set=name   Sentinels
	//	unix:///run/cellserver.sock?db=0&password=secret
	//
	// With master_set, the user and password are the master's; those of the Sentinels go in the
	// parameters sentinel_username and sentinel_password. Only a unix URL may have the parameter password.
	// Any other parameter is an error.
	URL string

	// TLS supplies certificate authorities, client certificates and other settings. Setting it
	// turns TLS on, whatever the scheme of URL.
	TLS *tls.Config

	// Timeout is how long the store may take before a call's failure mode applies. It should be
	// several times the network's round trip. The default is 100 ms, or 500 ms for a call with a limit
	// that is FailClosed, but at most half of the time that the call's context has left. A call that
	// waits has [Limiter.Wait]'s default.
	//
	// The time that this process takes to send a command and to read its reply does not count, up to
	// a second. So a process that is short of CPU keeps using the store. If the store closes a
	// connection, or a cluster has a new master, calls may wait for the longest of the timeouts, counted
	// from then.
	Timeout time.Duration

	// PolicyTimeout extends Timeout for a call with a Policy, a reservation and a charge with an ID. A
	// decision or a charge uses at most half of the time that its context has left. The default is Timeout
	// if that is set, and otherwise 100 ms.
	PolicyTimeout time.Duration

	// ConnectTimeout bounds an attempt to connect, and how long New blocks. By default New blocks for
	// 1 s at most, and an attempt may take that or PolicyTimeout, whichever is longer.
	ConnectTimeout time.Duration

	// MaxPending is the number of commands that may be queued or unanswered for each master. Further
	// calls get their failure mode at once. By default any number may wait for a master that keeps up, and
	// 10,000 for one that is failing or has been silent for a second.
	MaxPending int

	// Prefix begins every stored key that is not Verbatim. The default is "rl:". It may not
	// contain braces.
	Prefix string

	// LocalShare is the share of each limit, from 0.0001 to 1, that FailLocal grants in this
	// process. With n instances, 1/n keeps their sum near the limit. The default is 1.
	LocalShare float64

	// MaxLocalBytes bounds the memory for decisions made in process. When it runs short, the keys
	// that were used least are forgotten. A sixteenth of it is for the store's last answers, a
	// sixteenth for charges that wait for the store, as much for those that a full store has refused,
	// and half as much for how identities stood in policies. The default is 64 MiB, and the minimum 8 MiB.
	MaxLocalBytes int

	// DisableDenyCache has the store asked even about a call that it refused a moment ago. Without
	// it, a reset or refund by another process can take a second to be seen.
	DisableDenyCache bool

	// Logger gets a record when a master fails and when it recovers. The default is slog.Default().
	// It is called from a goroutine of its own, so a log that blocks delays no call.
	Logger *slog.Logger

	// Observer, if set, is told of every decision and of the store's health.
	Observer Observer
}

// An Observer collects metrics or traces. Package promlimit has one for Prometheus.
//
// Its methods are called concurrently. They must return quickly and must not call the Limiter.
type Observer interface {
	// ObserveDecision is called before Allow, Check, Decide, Reserve, Acquire or Wait returns d. For
	// Wait and ReserveWait, elapsed covers only the last attempt, and no sleep.
	ObserveDecision(ctx context.Context, d Decision, elapsed time.Duration)

	// ObserveHealth is called with the cause when the Limiter stops using the master at addr, or that
	// master refuses a command which a limit needs. It is called with nil when that has ended or the
	// Limiter no longer needs the master.
	//
	// Failure modes can also decide while all masters work. addr is then "policy NAME" for a policy that
	// the store rejects, or "some calls" if too few calls fail to open a circuit breaker.
	ObserveHealth(addr string, err error)
}

// A PermitObserver is an Observer that is also told about the places of Concurrency limits, and of
// policies on requests in flight.
type PermitObserver interface {
	Observer

	// ObservePermits is called with 1 when the Limiter takes a place in the limit of that name, and
	// with -1 when its Permit is released or its Reservation is settled.
	ObservePermits(name string, change int)

	// ObservePermitLost is called when such a place has expired, or the store has forgotten it.
	ObservePermitLost(name string)
}

// A ChargeObserver is an Observer that is also told about charges that the Limiter has given up.
type ChargeObserver interface {
	Observer

	// ObserveChargeDropped is called for tokens of a charge, a refund or a settlement that the store may
	// never have received: it rejected them, their reply was lost, or they waited for it until their
	// window had ended, their room had run out or the Limiter was closed. A refund's tokens are
	// negative. The name is that of the limit or policy.
	ObserveChargeDropped(name string, tokens int64)
}

const (
	// defaultTimeout suits a store in another zone, or one that waits for its disk.
	defaultTimeout = 100 * time.Millisecond

	// defaultLeastTimeout is what remains of the default Timeout for a call whose context is about to end.
	defaultLeastTimeout = 5 * time.Millisecond

	// defaultClosedTimeout is the default Timeout of a call that would otherwise be refused.
	defaultClosedTimeout = 500 * time.Millisecond

	defaultConnectTimeout = time.Second

	defaultPrefix = "rl:"
	minLocalShare = 0.0001
	minLocalBytes = 8 << 20
	maxPrefix     = 256 // bytes
)

func (c *Config) setDefaults() {
	c.PolicyTimeout = cmp.Or(c.PolicyTimeout, c.Timeout, defaultTimeout)
	c.Timeout = cmp.Or(c.Timeout, min(c.PolicyTimeout, defaultTimeout))
	c.ConnectTimeout = cmp.Or(c.ConnectTimeout, min(max(defaultConnectTimeout, c.PolicyTimeout), time.Hour))
	c.Prefix = cmp.Or(c.Prefix, defaultPrefix)
	c.LocalShare = cmp.Or(c.LocalShare, 1)
	c.MaxLocalBytes = cmp.Or(c.MaxLocalBytes, 64<<20)
	c.Logger = cmp.Or(c.Logger, slog.Default())
}

func (c *Config) answerBytes() int { return c.MaxLocalBytes / 16 }
func (c *Config) outboxBytes() int { return c.MaxLocalBytes / 16 }
func (c *Config) policyBytes() int { return c.MaxLocalBytes / 32 }

// validate returns all faults of a Config whose defaults are set.
func (c *Config) validate() error {
	var faults []error
	check := func(ok bool, fault string) {
		if !ok {
			faults = append(faults, errors.New("limiter: "+fault))
		}
	}
	check(c.Timeout >= 10*time.Microsecond && c.Timeout <= time.Hour,
		"Timeout must be from 10µs to 1h")
	check(c.PolicyTimeout >= c.Timeout && c.PolicyTimeout <= max(c.Timeout, time.Hour),
		"PolicyTimeout must be from Timeout to 1h")
	check(c.ConnectTimeout >= time.Millisecond && c.ConnectTimeout <= time.Hour,
		"ConnectTimeout must be from 1ms to 1h")
	check(c.MaxPending >= 0, "MaxPending is negative")
	check(!strings.ContainsAny(c.Prefix, "{}"), "Prefix contains a brace")
	check(len(c.Prefix) <= maxPrefix, "Prefix is longer than 256 bytes")
	check(c.LocalShare >= minLocalShare && c.LocalShare <= 1, "LocalShare must be from 0.0001 to 1")
	check(c.MaxLocalBytes >= minLocalBytes, "MaxLocalBytes is below 8 MiB")
	check(c.TLS == nil || c.URL != "", "TLS is set, but URL is empty")
	return errors.Join(faults...)
}
