package server

import (
	"fmt"
	"testing"
)

// TestBusReserve: a full node refuses clients, silent ones too, and lets other nodes in.
func TestBusReserve(t *testing.T) {
	parallel(t)
	everyShardCount(t, func(t *testing.T, configure func(*Config)) {
		withPassword := func(c *Config) {
			configure(c)
			inCluster(c)
			c.RequirePass, c.MasterAuth = "secret", "secret"
		}
		full, other := startServer(t, withPassword), dial(t, startServer(t, withPassword))
		admin := dial(t, full)
		dialogue{{"AUTH secret", "OK"}, {"CLUSTER ADDSLOTSRANGE 0 16383", "OK"}, {"CONFIG SET maxclients 1", "OK"}}.run(t, admin)
		const refusal = "-ERR max number of clients reached"
		caller := dial(t, full)
		caller.send(encode("AUTH", "secret") + encode("CL.THROTTLE", "k", "9", "1", "3600"))
		if got := caller.reply(); got != refusal && caller.reply() != refusal {
			t.Error("a client beyond maxclients is served")
		}
		var idle []*client
		for range busReserveSize + 10 {
			idle = append(idle, dial(t, full))
		}
		other.expect("AUTH secret", "OK")
		eventually(t, "the nodes meet", func() bool {
			return other.run(fmt.Sprintf("CLUSTER MEET 127.0.0.1 %d", full.config().Port)) == "OK"
		})
		for _, c := range idle {
			c.expectReplies("nothing", refusal)
			c.closed()
		}
		admin.expect("DBSIZE", "0")
		eventually(t, "the reserve is free", func() bool { return full.reserve.len() == 0 && full.clients() == 1 })
	})
}
