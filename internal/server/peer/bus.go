package peer

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"strconv"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server/network"
)

// This file connects this node to others of its cluster. It comes to another's port like a client, authenticates, and says CLUSTER BUS. From
// then on the connection is package consensus's, and its loop has nothing to do with it any more: a loop that nobody else needs can rest, and one
// that is busy keeps no node waiting. So there is one port, with one set of rules for who may come.

// DialNode connects to the bus of another node. Package consensus chooses the address, and checks who answers.
func DialNode(ctx context.Context, over network.Network, c *config.Config, to *cluster.Node) (net.Conn, error) {
	port := strconv.Itoa(to.PortFor(c.TLSCluster))
	conn, err := DialServer(ctx, over, c, net.JoinHostPort(to.Host, port), c.TLSCluster)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	if err = askForBus(conn, c); !stop() {
		err = fmt.Errorf("%s does not answer: %w", conn.RemoteAddr(), ctx.Err())
	}
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	return conn, nil
}

// askForBus makes a new connection to a server one of the bus. The other says nothing more until it is spoken to, so no byte is lost with the
// reader.
func askForBus(conn net.Conn, c *config.Config) error {
	in := bufio.NewReader(conn)
	err := LogInAsPeer(conn, in, c)
	if err == nil {
		_, err = Exchange(conn, in, "CLUSTER", "BUS")
	}
	return err
}
