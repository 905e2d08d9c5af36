package relay

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/server/linger"
	"github.com/cellserver/cellserver/internal/server/peer"
)

// This file connects a new client to the master, or says why it cannot.

const (
	// The pause between two attempts on one route doubles from firstRetry to longestRetry. A new master
	// may hear of its promotion a moment after this node.
	firstRetry, longestRetry = 2 * time.Millisecond, time.Second
	// staleAfter is how long a client must have waited for the end of its input to mean that it has
	// timed out. Its calls must not count then.
	staleAfter = 250 * time.Millisecond
)

// SeveralMasters is the error reply in a cluster that has more than one master with slots.
const SeveralMasters = "ERR standalone-port needs a cluster with one master, and this one has several. Use a cluster client on the ordinary port"

var errNoTLSPort = errors.New("it has no tls-port, and what came by TLS goes on only by TLS")

var errNoAnswer = errors.New("it does not answer")

// A refusal is an error reply that ends a connection.
type refusal struct {
	reason Reason
	reply  string
}

func (r *refusal) Error() string { return r.reply }

// waitTimeout is a little longer than the slowest failover, which is that of a master that hangs.
func (r *Relay) waitTimeout() time.Duration {
	return 3*r.nodeTimeout() + 2*time.Second
}

func (r *Relay) nodeTimeout() time.Duration {
	return time.Duration(r.options.Config().ClusterNodeTimeoutMillis) * time.Millisecond
}

// connect waits for a master, and returns a link to it, or no link if it is this node. The error is
// a refusal, unless the relay stops.
func (r *Relay) connect(conn net.Conn, client *Client) (net.Conn, *route, error) {
	began := time.Now()
	for {
		via := r.route.Load()
		link, err := r.connectBy(via, client, began.Add(r.waitTimeout()))
		_, isFinal := errors.AsType[*refusal](err)
		waited := time.Since(began)
		switch {
		case err == nil && waited > staleAfter && linger.PeerClosed(conn):
			if link != nil {
				_ = link.Close()
			}
			return nil, nil, &refusal{NoMaster, "MASTERDOWN The client closed its connection before a master answered. No command was executed"}
		case err == nil || isFinal || r.serving.Err() != nil:
			return link, via, err
		case waited >= r.waitTimeout():
			return nil, nil, &refusal{NoMaster, fmt.Sprintf("MASTERDOWN No master has answered in %v: %v", r.waitTimeout(), err)}
		}
	}
}

// connectBy tries one route until it ends or the deadline has come.
func (r *Relay) connectBy(via *route, client *Client, deadline time.Time) (link net.Conn, err error) {
	ctx, cancel := context.WithDeadline(via.ctx, deadline)
	defer cancel()
	for pause := firstRetry; ; pause = min(2*pause, longestRetry) {
		switch m, failed := r.options.Map(), r.failure.Load(); {
		case m.IsMaster:
			return nil, nil
		case via.kind == otherNode:
			if link, err = r.openLink(ctx, &via.node, client); err == nil {
				return link, nil
			}
			err = explain(&via.node, err)
		case m.View.Census.Owners > 1:
			err = &refusal{ManyMasters, SeveralMasters}
		case m.IsTrusted:
			err = errors.New("no master serves all slots. This node's log has the reason")
		case m.HearsLeader && failed != nil:
			err = failed.cause
		case m.HearsLeader:
			err = errors.New("this node reaches no master")
		default:
			err = errors.New("this node reaches neither a master nor a majority of the cluster")
		}
		if _, isFinal := errors.AsType[*refusal](err); isFinal {
			return nil, err
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return nil, err
		}
	}
}

// explain words an error of openLink for the client. It is a refusal if trying again is useless.
func explain(master *cluster.Node, err error) error {
	answer, _ := errors.AsType[peer.AnsweredError](err)
	name := fmt.Sprintf("the master, node %.8s", master.ID)
	switch text := string(answer); {
	case text == "" && err != errNoTLSPort, strings.HasPrefix(text, "TRYAGAIN "):
		return fmt.Errorf("%s: %w", name, err)
	case text == maxClientsReply:
		return &refusal{Full, text}
	case strings.HasPrefix(text, "DENIED "):
		return &refusal{Denied, text}
	case text != "":
		err = fmt.Errorf("check masteruser and masterauth: %w", err)
	}
	return &refusal{Misconfigured, fmt.Sprintf("ERR This node cannot relay to %s: %v", name, err)}
}

// openLink connects to a node, which has accepted a Request when it returns.
func (r *Relay) openLink(ctx context.Context, to *cluster.Node, client *Client) (net.Conn, error) {
	c := r.options.Config()
	secured := c.TLSCluster || client == nil && c.StandalonePort == 0 && to.TLSPort != 0 // as all clients would
	if client != nil && client.TLS {
		if to.TLSPort == 0 {
			return nil, errNoTLSPort
		}
		secured = true
	}
	link, err := peer.DialServer(ctx, r.options.Network, c, net.JoinHostPort(to.Host, strconv.Itoa(to.PortFor(secured))), secured)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = link.Close() })
	in := bufio.NewReaderSize(link, 64) // the master sends nothing unasked, so no byte is lost with it
	if err = peer.LogInAsPeer(link, in, c); err == nil {
		_, err = peer.Exchange(link, in, Request{to.ID, client}.words()...)
	}
	if !stop() {
		err = errNoAnswer
	}
	if err != nil {
		_ = link.Close()
		return nil, err
	}
	return link, nil
}
