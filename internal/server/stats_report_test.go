package server

import (
	"fmt"
	"strings"
	"testing"
)

// This file tests that INFO, HELLO and CLIENT LIST follow the state of the server.

func expectFields(c *client, section string, want map[string]string) {
	c.t.Helper()
	for name, value := range want {
		if got := field(c, section, name); got != value {
			c.t.Errorf("%s:%s, want %s", name, got, value)
		}
	}
}

func expectPart(c *client, command, want string) {
	c.t.Helper()
	if got := c.run(command); !strings.Contains(got, want) {
		c.t.Errorf("%s: no %s in %s", command, want, got)
	}
}

func TestReportsOnReplication(t *testing.T) {
	parallel(t)
	master, replica := startServer(t, nil), startServer(t, nil)
	follows(t, replica, address(master))
	m, r := dial(t, master), dial(t, replica)
	expectPart(m, "HELLO", `"role" "master"`)
	expectPart(r, "HELLO", `"role" "replica"`)
	expectFields(r, "persistence", map[string]string{"async_loading": "0"})

	calls := 0
	eventually(t, "both report a rate", func() bool {
		calls++
		m.run(fmt.Sprintf("CL.THROTTLE %01000d 1 1 60", calls))
		return field(m, "stats", "instantaneous_output_repl_kbps") != "0.00" && field(r, "stats", "instantaneous_input_repl_kbps") != "0.00"
	})
	expectFields(m, "stats", map[string]string{"instantaneous_input_repl_kbps": "0.00", "sync_full": "1"})

	r.expect("REPLICAOF NO ONE", "OK")
	expectPart(r, "HELLO", `"role" "master"`)
	eventually(t, "the replica has left", func() bool { return field(m, "replication", "connected_slaves") == "0" })
	m.expect("CONFIG RESETSTAT", "OK")
	expectFields(m, "stats", map[string]string{"sync_full": "0", "total_net_repl_output_bytes": "0"})
}

func TestReportsOnZone(t *testing.T) {
	parallel(t)
	c := dial(t, startServer(t, nil))
	plain := c.run("HELLO")
	expectPart(c, "INFO server", `\navailability_zone:\r`)
	c.expect("CONFIG SET availability-zone eu-1a", "OK")
	expectFields(c, "server", map[string]string{"availability_zone": "eu-1a"})
	c.expect("HELLO", strings.TrimSuffix(plain, "]")+` "availability_zone" "eu-1a"]`)
}

func TestReportsOnWaitingClients(t *testing.T) {
	parallel(t)
	s := startServer(t, nil)
	c := dial(t, s)
	dial(t, s).send(encode("WAIT", "1", "0"))
	dial(t, s).send(encode("WAIT", "1", "3600000"))
	eventually(t, "both wait", func() bool { return field(c, "clients", "blocked_clients") == "2" })
	expectFields(c, "clients", map[string]string{"clients_in_timeout_table": "1"})
	expectPart(c, "CLIENT LIST", " argv-mem=12 ")
}

func TestReportsOnCluster(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		c := dial(t, startCluster(t, 2, 0, nil)[0])
		eventually(t, "the bus is counted", func() bool { return field(c, "clients", "cluster_connections") != "0" })
		c.expect("READONLY", "OK")
		expectPart(c, "CLIENT INFO", " flags=r ")
	})
}

func TestReportsOnMigration(t *testing.T) {
	parallel(t)
	c, target := dial(t, startServer(t, nil)), startServer(t, nil)
	expectFields(c, "stats", map[string]string{"migrate_cached_sockets": "0"})
	eventually(t, "the connection is kept", func() bool {
		c.run("CL.THROTTLE k 1 1 60")
		c.expect(fmt.Sprintf("MIGRATE 127.0.0.1 %d k 0 60000 REPLACE", target.config().Port), "OK")
		return field(c, "stats", "migrate_cached_sockets") == "1"
	})
}

func TestReportsOnExceededMemory(t *testing.T) {
	parallel(t)
	c := dial(t, startServer(t, nil))
	expectFields(c, "stats", map[string]string{"total_eviction_exceeded_time": "0"})
	c.expect("CONFIG SET maxmemory 1", "OK")
	eventually(t, "the time runs", func() bool { return field(c, "stats", "current_eviction_exceeded_time") != "0" })
	c.expect("CONFIG SET maxmemory 0", "OK")
	eventually(t, "it has stopped", func() bool { return field(c, "stats", "current_eviction_exceeded_time") == "0" })
	if field(c, "stats", "total_eviction_exceeded_time") == "0" {
		t.Error("the total is 0")
	}
}
