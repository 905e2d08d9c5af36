package web

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/cellserver/cellserver/cluster"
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

// follow repeats a command that this node answered with refusal at the node that has its key. Any
// other error is returned as it is.
func (p *Port) follow(s *consoleSession, words []string, refusal error) (reply any, err error) {
	err = refusal
	for range maxRedirections {
		node, asking := redirection(p.View(), err)
		if node == nil {
			break
		}
		reply, err = p.doAt(node, s, asking, words)
		address := net.JoinHostPort(node.Host, strconv.Itoa(node.PortFor(false)))
		switch answer, answered := errors.AsType[errorReply](err); {
		case strings.HasPrefix(string(answer), "WRONGPASS"): // although this node has accepted it
			return nil, fmt.Errorf("WRONGPASS this is kept on the node %s, which does not know this user and password", address)
		case err != nil && !answered:
			return nil, fmt.Errorf("this is kept on the node %s: %w", address, err)
		}
	}
	return reply, err
}

func (p *Port) doAt(node *cluster.Node, s *consoleSession, asking bool, words []string) (any, error) {
	client := s.client
	if self := p.View().Self; self == nil || self.ID != node.ID {
		ctx, cancel := context.WithDeadline(context.Background(), client.deadline)
		defer cancel()
		conn, err := p.DialNode(ctx, node)
		if err != nil {
			return nil, err
		}
		defer conn.Close()
		if err := s.mayUse(conn); err != nil {
			return nil, err
		}
		if client, err = newConsoleClient(conn, client.deadline); err != nil {
			return nil, err
		}
		if s.password != "" {
			if err := client.authenticate(s.user, s.password); err != nil {
				return nil, err
			}
		}
	}
	if asking {
		if _, err := client.do("ASKING"); err != nil {
			return nil, err
		}
	}
	return client.do(words...)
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
