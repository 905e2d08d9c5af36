package web

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/server/peer"
	"github.com/cellserver/cellserver/internal/slot"
)

// This file follows MOVED and ASK for the console. A command goes only to a node of this node's map,
// never to the address in a reply, and only with the credentials that the browser sent.

// maxRedirections allows for MOVED, then ASK, and once more for a slot that has just moved.
const maxRedirections = 3

// redirection returns the node to which an error sends the client, or nil.
func redirection(view *cluster.View, err error) (to *cluster.Node, asking bool) {
	reply, _ := errors.AsType[errorReply](err)
	words := strings.Fields(string(reply))
	if view == nil || len(words) != 3 || words[0] != "MOVED" && words[0] != "ASK" {
		return nil, false
	}
	n, err := strconv.Atoi(words[1])
	if err != nil || n < 0 || n >= slot.Count {
		return nil, false
	}
	if move, isOpen := view.Move(n); isOpen && words[0] == "ASK" {
		return view.Node(move.To), true
	}
	return view.Owner(n), words[0] == "ASK"
}

// ownerOf returns the master of an identity, or nil outside a cluster or if the slot has none.
func ownerOf(view *cluster.View, id string) *cluster.Node {
	if view == nil {
		return nil
	}
	return view.Owner(slot.Of([]byte(id)))
}

// doAnywhere runs a command at the node that has its key.
func (p *Port) doAnywhere(s *consoleSession, words ...string) (any, error) {
	reply, err := s.client.do(words...)
	if err != nil {
		return p.follow(s, words, err)
	}
	return reply, nil
}

// follow repeats a command that was answered with refusal at the node that has its key. Any other
// error is returned as it is.
func (p *Port) follow(s *consoleSession, words []string, refusal error) (reply any, err error) {
	err = refusal
	for range maxRedirections {
		node, asking := redirection(p.View(), err)
		if node == nil {
			break
		}
		commands := [][]string{words}
		if asking {
			commands = [][]string{{"ASKING"}, words}
		}
		results := p.doAt(s, node, commands...)
		if reply, err = results[len(results)-1].reply, results[len(results)-1].err; err != nil {
			err = explainAt(node, cmp.Or(results[0].err, err))
		}
	}
	return reply, err
}

func addressOf(node *cluster.Node) string {
	return net.JoinHostPort(node.Host, strconv.Itoa(node.PortFor(false)))
}

// explainAt adds the node to an error about a key, unless any node would have answered the same.
func explainAt(node *cluster.Node, err error) error {
	switch answer, answered := errors.AsType[errorReply](err); {
	case node == nil:
	case strings.HasPrefix(string(answer), "WRONGPASS"): // although this node has accepted it
		return signInError{"WRONGPASS", "this is kept on the node " + addressOf(node) + ", which does not know this user and password"}
	case !answered:
		return fmt.Errorf("this is kept on the node %s: %w", addressOf(node), err)
	}
	return err
}

// A nodeClient is a session's connection to another node, or why it has none.
type nodeClient struct {
	client *consoleClient
	err    error
}

type nodeDatabase struct {
	node string // its ID
	db   int
}

// doAt pipelines commands to a node, or to this server if node is nil. A session connects to each node
// at most once for each database.
func (p *Port) doAt(s *consoleSession, node *cluster.Node, commands ...[]string) []result {
	if node == nil {
		return s.client.doAll(commands)
	}
	if self := p.View().Self; self != nil && self.ID == node.ID {
		return s.client.doAll(commands)
	}
	other, found := s.others[nodeDatabase{node.ID, s.db}]
	if !found {
		other.client, other.err = p.dial(s, node)
		s.others[nodeDatabase{node.ID, s.db}] = other
	}
	if other.err != nil {
		return slices.Repeat([]result{{err: other.err}}, len(commands))
	}
	return other.client.doAll(commands)
}

// dial connects to another node as the session's user, in the session's database. A client that comes
// with an error must be closed too.
func (p *Port) dial(s *consoleSession, node *cluster.Node) (*consoleClient, error) {
	ctx, cancel := context.WithDeadline(context.Background(), s.client.deadline)
	defer cancel()
	conn, err := p.DialNode(ctx, node)
	if err != nil {
		return nil, err
	}
	client, err := newConsoleClient(conn, s.client.deadline)
	err = cmp.Or(err, s.mayUse(conn))
	if err == nil && s.db != 0 {
		err = p.introduce(client)
	}
	if err == nil && s.password != "" {
		err = client.authenticate(s.user, s.password)
	}
	if err == nil && s.db != 0 {
		_, err = client.do("SELECT", strconv.Itoa(s.db))
	}
	return client, err
}

// introduce tells another node that a connection to its ordinary port is a console's, which may select
// a database. That takes this node's login, which the other drops as it answers.
func (p *Port) introduce(client *consoleClient) error {
	err := peer.LogInAsPeer(client, client.in, p.Config())
	if err == nil {
		_, err = peer.Exchange(client, client.in, "CLUSTER", "BUS", "CONSOLE")
	}
	return err
}

var (
	errForwardLoopback = errors.New("open that node's console, as it would take your browser for a client on its own machine")
	errForwardPassword = errors.New("sign in with a password to reach it from here, or open that node's console")
)

// mayUse refuses a connection to another node that would lend the browser this node's rights. On
// loopback it would pass protected-mode, whatever the user. This node's place in the network and its
// certificate are for those whose password it has verified.
func (s *consoleSession) mayUse(conn net.Conn) error {
	_, hasCertificate := conn.(*tls.Conn)
	isRemote := !isLoopback(s.browser)
	switch {
	case isRemote && (isLoopback(conn.LocalAddr()) || isLoopback(conn.RemoteAddr())):
		return errForwardLoopback
	case (isRemote || hasCertificate) && !s.verified:
		return errForwardPassword
	}
	return nil
}

func isLoopback(address net.Addr) bool {
	tcp, ok := address.(*net.TCPAddr)
	return ok && tcp.IP.IsLoopback()
}
