package server

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"

	"github.com/cellserver/cellserver/internal/server/health"
	"github.com/cellserver/cellserver/internal/server/problem"
	"github.com/cellserver/cellserver/internal/server/relay"
	"github.com/cellserver/cellserver/internal/server/stats"
	"github.com/cellserver/cellserver/resp"
)

// This file tells package health of the errors that belong to no command. A health check and a client
// with the wrong protocol look the same, so both get a note that says what they sent.

const errTLSAtPlainPort = resp.ProtocolError("ERR Protocol error: this port does not use TLS")

// beginsTLS reports whether a connection's first bytes are those of a TLS handshake.
func beginsTLS(data []byte) bool { return len(data) > 1 && data[0] == 0x16 && data[1] == 3 }

func (c *conn) noteProtocolError(err error) {
	what := "has closed a connection that broke the Redis protocol"
	switch err {
	case errTLSAtPlainPort:
		what = "has closed a connection that began TLS at a port without TLS"
	case resp.ErrCrossProtocol:
		what = "has closed a connection that sent HTTP to a Redis port"
	}
	c.noteStrayInput(what)
}

// noteStrayInput makes a note of input that is no command of ours.
func (c *conn) noteStrayInput(what string) {
	c.countError(health.ErrorKey{User: c.userName(), Code: what}, func() health.Error { return health.Error{What: what} })
}

// noteFailedHandshake ignores a peer that only connects and leaves.
func (s *Server) noteFailedHandshake(peer net.Addr, err error) {
	failed, isOfSocket := errors.AsType[*net.OpError](err)
	if errors.Is(err, io.EOF) || isOfSocket && (failed.Op == "read" || failed.Op == "write") {
		return
	}
	// Each error is a series of its own, so that a health check does not hide what a client sends.
	key := health.ErrorKey{Command: "TLS", Code: fmt.Sprintf("%.120q", err)}
	if isFailedTLSLogin(err) {
		key.Code, key.Weight = "", health.Failure
	}
	s.health.Tallies[0].CountError(key, func() health.Error {
		return health.Error{Kind: "errors", What: fmt.Sprintf("has had a TLS handshake fail with %.120q", err), Client: peer.String(),
			Remedy: "Check that the client uses TLS, and the certificates of both sides.", Page: "docs/operate/security.md#tls"}
	})
}

// isFailedTLSLogin reports whether a peer has done more than a check of the port does: one side has
// rejected the other's certificate, or it has sent a Redis command with arguments in plain text.
func isFailedTLSLogin(err error) bool {
	_, isClientRejected := errors.AsType[*tls.CertificateVerificationError](err)
	alert, isOfSocket := errors.AsType[*net.OpError](err)
	isServerRejected := isOfSocket && alert.Op == "remote error"
	record, isPlain := errors.AsType[tls.RecordHeaderError](err)
	isPlainCall := isPlain && record.RecordHeader[0] == '*' && !bytes.HasPrefix(record.RecordHeader[:], []byte("*1\r\n"))
	return isClientRejected || isServerRejected || isPlainCall
}

func (s *Server) errorCounters(t *stats.Totals) []health.Counter {
	const relays = "docs/operate/high-availability.md#errors"
	rejected, protected, refused := s.rejected.Load(), s.strangers.Load(), s.standalone.relay.Stats().Refused
	counter := func(total int64, weight health.Weight, kind, what, remedy, page string) health.Counter {
		return health.Counter{Total: total, Weight: weight, Error: health.Error{Kind: kind, What: what, Remedy: remedy, Page: page}}
	}
	return []health.Counter{
		counter(int64(t.EvictedClients), health.Loss, "evicted_clients", "has closed a client for lack of memory",
			problem.FindSlowClients, problem.SlowClientsPage),
		counter(rejected-protected+refused[relay.Full], health.Failure, "clients", "has had no room for a new client",
			problem.FreeClients, ""),
		counter(protected, health.Failure, "login", "has kept a client out by protected mode (DENIED)", "Set requirepass.", "docs/operate/security.md"),
		counter(refused[relay.ManyMasters]+refused[relay.Misconfigured], health.Failure, "errors",
			"has refused a client of standalone-port", "Its log has the error.", relays),
		// A cluster that has just formed is well. For as long as there is no master, other checks report that.
		counter(refused[relay.NoMaster], health.Note, "", "has found no master for a client of standalone-port", "", ""),
		counter(s.progress.stalls.Load(), health.Note, "", "has stalled on its disk or in a script", "", ""),
		counter(int64(t.OutputLimitCloses), health.Note, "", "has closed a client by client-output-buffer-limit", "", ""),
		counter(int64(s.policies.Status().Unknown), health.Note, "", "has had a call for a plan or override that its policy file lacks", "", ""),
	}
}
