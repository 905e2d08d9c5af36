package server

import (
	"context"
	"strings"
	"testing"
)

// TestBus: a connection from another node leaves the clients once it speaks, and ends with the server, even if it says nothing more.
func TestBus(t *testing.T) {
	parallel(t)
	everySetting(t, func(t *testing.T, configure func(*Config)) {
		s := startServer(t, func(c *Config) {
			configure(c)
			inCluster(c)
		})
		client := dial(t, s)
		clients := func() int { return strings.Count(client.run("CLIENT LIST"), "id=") }
		node, hasty := dial(t, s), dial(t, s)
		// No PING: OK could queue behind its reply, and queued output is dropped when hasty is closed.
		eventually(t, "the server knows all three", func() bool { return clients() == 3 })
		if got := node.run("CLUSTER BUS"); got != "OK" || clients() != 3 {
			t.Errorf("%s, and %d clients", got, clients())
		}
		hasty.send(encode("CLUSTER", "BUS") + "*")
		if got := hasty.reply(); got != "OK" {
			t.Error(got)
		}
		hasty.send("1")
		hasty.closed()
		node.send("x")
		eventually(t, "the node is no client", func() bool { return clients() == 1 })
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		if err := s.Shutdown(ctx); err != nil {
			t.Error(err)
		}
		node.closed()
	})
}
