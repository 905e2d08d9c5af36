package server

import (
	"errors"
	"fmt"
	"io"
	"net"
	"strings"

	"github.com/cellserver/cellserver/command"
	"github.com/cellserver/cellserver/server/internal/health"
	"github.com/cellserver/cellserver/server/internal/refusals"
	"github.com/cellserver/cellserver/server/internal/relay"
	"github.com/cellserver/cellserver/server/internal/stats"
)

// This file tells package health of the errors that leave callers without a decision.

// isOfLimiters reports whether a limiter may use a command for its decisions.
func isOfLimiters(cmd *command.Command) bool {
	switch cmd.Name {
	case "cl.inspect", "cl.usage", "cl.assign", "cl.unassign", "dump", "restore", "restore-asking", "migrate":
		return false
	}
	return cmd.HasKeys() && cmd.Container == ""
}

func successes(t *stats.Totals) (calls uint64) {
	for i, c := range t.ByCommand {
		if c.Calls > c.Failed && isOfLimiters(command.All()[i]) {
			calls += c.Calls - c.Failed
		}
	}
	return calls
}

func (c *conn) describeClient(user string) string {
	text, _, _ := c.addresses()
	for _, field := range [][2]string{{"name", c.name}, {"library", c.libName}, {"user", user}} {
		if field[1] != "" {
			text += fmt.Sprintf(", %s %.64q", field[0], field[1])
		}
	}
	return text
}

// noteError counts an error reply to a command, which may be nil. words may be nil too.
func (c *conn) noteError(cmd *operation, words [][]byte, reply string) {
	if c == nil || c.console || cmd == nil || !isOfLimiters(&cmd.Command) {
		return
	}
	s := c.loop.server
	reply, _, _ = strings.Cut(strings.TrimPrefix(reply, "-"), "\r\n")
	if s.config().TestMode && strings.HasPrefix(cmd.Name, "cl.") {
		s.rejectedCalls.Add(reply)
	}
	code, _, _ := strings.Cut(reply[:min(len(reply), maxLoggedNameBytes)], " ")
	key := health.ErrorKey{Code: strings.Clone(code), Command: cmd.Name}
	switch {
	case code == "ASK", code == "NOAUTH", code == "NOPERM": // noteRefusal has the last two
		return
	case code == "NOSCRIPT" && len(words) > 1:
		key.Subject = string(words[1][:min(len(words[1]), maxLoggedNameBytes+1)])
	case strings.HasPrefix(reply, health.UnknownPolicy):
		key.Subject = health.UnknownPolicy
	}
	s.health.CountError(key, func() health.Error {
		e := health.ErrorOfReply(cmd.Name, reply)
		e.Client = c.describeClient(c.user.Name())
		if subject := key.Subject; subject == health.UnknownPolicy {
			digest := s.policies.Digest()
			e.IsMended = func() bool { return s.policies.Digest() != digest }
		} else if subject != "" {
			e.IsMended = func() bool { return s.scripts.Lookup([]byte(subject)) != nil }
		}
		return e
	})
}

// noteRefusedClient counts what noteRefusal logs.
func (c *conn) noteRefusedClient(r refusals.Refusal, explain func() string) {
	watch := &c.loop.server.health
	watch.CountError(health.ErrorKey{Code: r.Reason.String(), Command: r.Command, Subject: r.User}, func() health.Error {
		why := explain()
		e := health.Error{Kind: "errors", Client: c.describeClient(r.User), Remedy: strings.ToUpper(why[:1]) + why[1:] + "."}
		switch {
		case r.Reason == refusals.UnknownCommand:
			e.What = fmt.Sprintf("has refused the unknown command %q", r.Command)
			return e
		case r.Reason == refusals.Database:
			e.What = "has refused SELECT"
		case r.Reason == refusals.Permission:
			e.What = "has answered " + strings.ToUpper(r.Command) + " with NOPERM"
		case r.Command == "":
			e.Kind, e.What = "login", "has answered calls with NOAUTH"
		default:
			e.Kind, e.What = "login", "has refused a login (WRONGPASS)"
		}
		e.IsMended = watch.UntilLoginsChange()
		return e
	})
}

// noteFailedHandshake ignores a peer that only connects and leaves, as a health check does.
func (s *Server) noteFailedHandshake(peer net.Addr, err error) {
	failed, isOfSocket := errors.AsType[*net.OpError](err)
	if errors.Is(err, io.EOF) || isOfSocket && (failed.Op == "read" || failed.Op == "write") {
		return
	}
	s.health.CountError(health.ErrorKey{Code: "TLS"}, func() health.Error {
		return health.Error{Kind: "errors", What: fmt.Sprintf("has had a TLS handshake fail with %.120q", err), Client: peer.String(),
			Remedy: "Check that the client uses TLS, and the certificates of both sides.", Page: "docs/operate/security.md#tls"}
	})
}

func (s *Server) errorCounters(t *stats.Totals) []health.Counter {
	const memory, relays = "docs/operate/memory.md", "docs/operate/high-availability.md#errors"
	rejected, protected, refused := s.rejected.Load(), s.strangers.Load(), s.standalone.relay.Stats().Refused
	counter := func(total int64, cause health.Cause, kind, what, remedy, page string) health.Counter {
		return health.Counter{Total: total, Error: health.Error{Cause: cause, Kind: kind, What: what, Remedy: remedy, Page: page}}
	}
	return []health.Counter{
		counter(int64(t.EvictedClients), health.ByLoss, "evicted_clients", "has closed a client for lack of memory",
			"Look for clients that do not read their replies, or give it more memory.", memory+"#clients-and-scripts"),
		counter(rejected-protected+refused[relay.Full], health.ByClient, "clients", "has had no room for a new client",
			"Look for a leak with CLIENT LIST, or raise maxclients.", ""),
		counter(protected, health.ByClient, "login", "has kept a client out by protected mode (DENIED)", "Set requirepass.", "docs/operate/security.md"),
		counter(refused[relay.NoMaster]+refused[relay.ManyMasters]+refused[relay.Misconfigured], health.ByState, "errors",
			"has refused a client of standalone-port", "Its log has the error.", relays),
		counter(s.progress.stalls.Load(), health.Harmless, "", "has stalled on its disk or in a script", "", ""),
		counter(int64(t.OutputLimitCloses), health.Harmless, "", "has closed a client by client-output-buffer-limit", "", ""),
		counter(int64(s.policies.Status().Unknown), health.Harmless, "", "has had a call for a plan or override that its policy file lacks", "", ""),
	}
}
