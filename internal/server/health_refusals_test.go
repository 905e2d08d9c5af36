package server

import (
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/server/badclients"
)

func TestClientThatCannotWorkIsNoticed(t *testing.T) {
	parallel(t)
	const admin, app = "AUTH old", "AUTH app x"
	inFakeTime(t, func(t *testing.T) {
		n := newTestCluster(t, 1, withSharedPassword).nodes[0]
		setup := n.dial()
		setup.expect(admin, "OK")
		setup.expect("ACL SETUSER app on >x ~a +get +eval", "OK")
		setup.expect("ACL SETUSER web on >x +select", "OK")
		for _, row := range []struct {
			dial           func() *client
			login, command string
			reason         badclients.Reason
			logged         string // "": it is not counted either
		}{
			{n.dial, admin, "SELECT 1", badclients.Database, "Connect it to standalone-port"},
			{n.dialPort, "AUTH web x", "SELECT 16", badclients.Database, "a database from 0 to 15"},
			{n.dialPort, admin, "HSET hunter2 f v", badclients.UnknownCommand, "no hashes"},
			{n.dialPort, admin, "CLIENT NEW hunter2", badclients.UnknownCommand, `"client|new"`},
			{n.dialPort, admin, "a\x1bb", badclients.UnknownCommand, `"a\x1bb"`},
			{n.dialPort, app, "EVAL redis.pcall('ZADD') 0", badclients.UnknownCommand, "no sorted sets"},
			{n.dialPort, app, "ECHO hunter2", badclients.Permission, "add +echo"},
			{n.dialPort, app, "SELECT 1", badclients.Database, "add +select"},
			{n.dialPort, app, "GET hunter2", badclients.Permission, "add a pattern"},
			{n.dialPort, app, "EVAL redis.pcall('INCR','a') 0", badclients.Permission, "add +incr"},
			{n.dial, app, "CLUSTER SLOTS", badclients.Permission, "add +cluster|slots"},
			{n.dialPort, "PING", "HELLO 3 AUTH app hunter2", badclients.Login, `user="app": its password is wrong`},
			{n.dialPort, "PING", "AUTH hunter2 x", badclients.Login, "does not exist"},
			{n.dialPort, "PING", "CL.THROTTLE hunter2 1 1 1", badclients.Login, "without logging in"},
			{n.dialPort, "PING", "hunter2", 0, ""},
			{n.dialPort, "PING", "HELLO 3", 0, ""},
			{n.dialPort, app, "CLUSTER SLOTS", 0, ""},
			{n.dialPort, app, "CLIENT MAINT_NOTIFICATIONS ON", 0, ""},
			{n.dialPort, app, "CLIENT SETINFO lib-name x", 0, ""},
		} {
			c, before, want := row.dial(), n.log(), n.server().reportState().Refusals
			c.run(row.login)
			c.run(row.command)
			c.run(row.command)
			logged, lines := n.log()[len(before):], 0
			if row.logged != "" {
				want[row.reason], lines = want[row.reason]+2, 1
			}
			if strings.Count(logged, "addr="+c.LocalAddr().String()) != lines || !strings.Contains(logged, row.logged) || strings.Contains(logged, "hunter2") {
				t.Errorf("%q is logged as %q", row.command, logged)
			}
			if got := n.server().reportState().Refusals; got != want {
				t.Errorf("after %q: got %v, want %v", row.command, got, want)
			}
		}
	})
}
