package server

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

func TestResentShutdownStopsOneNode(t *testing.T) {
	parallel(t)
	testenv.DefaultCases(t, "SHUTDOWN")
	for _, command := range []string{"SHUTDOWN", "SHUTDOWN NOSAVE NOW"} {
		onTestCluster(t, command, 3, nil, func(t *testing.T, c *testCluster) {
			reply := ""
			for i := range 40 {
				client := c.nodes[1+i%2].dialPort()
				fmt.Fprint(client, command+"\r\n")
				reply, _ = readReply(client.in)
				client.Close()
				time.Sleep(time.Duration(i) * 100 * time.Millisecond)
			}
			if !c.nodes[0].hasExited() || slices.ContainsFunc(c.nodes[1:], (*testNode).hasExited) || !fits("-ERR *ordinary port", reply) {
				t.Fatalf("not just the master has stopped, or the last reply is wrong: %s", reply)
			}
			master := c.awaitMaster(0, nil)
			fmt.Fprint(master.dial(), command+"\r\n")
			c.within(time.Minute, "the ordinary port obeys", master.hasExited)
		})
	}
}

func TestPortRefusesToCutOffRelays(t *testing.T) {
	parallel(t)
	const refused = "-ERR *cut the other nodes off*ordinary port*"
	onTestCluster(t, "one password", 3, withSharedPassword, func(t *testing.T, c *testCluster) {
		for _, n := range c.nodes[:2] {
			dialogue{
				{"AUTH old", "OK"},
				{"CONFIG SET requirepass new", refused},
				{"CONFIG SET timeout 77 REQUIREPASS new masterauth new", refused},
				{"CONFIG GET timeout", `["timeout" "0"]`},
				{"CONFIG SET masterauth new", refused},
				{"CONFIG SET masteruser nobody", refused},
				{"CONFIG SET tls-cluster yes", refused},
				{"CONFIG SET cluster-announce-port 1", refused},
				{"ACL SETUSER default resetpass >new", refused},
				{"ACL SETUSER default nopass", refused},
				{"ACL SETUSER default off", refused},
				{"ACL SETUSER default -@admin", refused},
				{"ACL SETUSER default nonsense", "-ERR Error in ACL SETUSER*"},
				{"CONFIG SET requirepass old", "OK"},
				{"ACL SETUSER default >second -keys", "OK"},
				{"ACL SETUSER app on >secret +ping", "OK"},
				{"ACL DELUSER app", "1"},
				{"CONFIG SET slowlog-max-len 7", "OK"},
				{"CONFIG GET slowlog-max-len", `["slowlog-max-len" "7"]`},
			}.run(t, n.dialPort())
		}
		c.nodes[0].expectLog("CONFIG SET on standalone-port holds on this node only", "users on standalone-port holds on this node only")
		dialogue{{"AUTH old", "OK"}, {"CONFIG SET requirepass new", "OK"}}.run(t, c.nodes[0].dial())
	})
	onTestCluster(t, "requirepass alone", 3, func(c *Config) { c.RequirePass = "old" }, func(t *testing.T, c *testCluster) {
		dialogue{
			{"AUTH old", "OK"},
			{"CONFIG SET requirepass new", refused},
			{"CONFIG SET masterauth new", refused},
			{"ACL SETUSER default resetpass >new", refused},
			{"ACL SETUSER default >second", "OK"},
			{"CONFIG SET masterauth old", "OK"},
		}.run(t, c.nodes[1].dialPort())
	})
	onTestCluster(t, "no password", 3, nil, func(t *testing.T, c *testCluster) {
		dialogue{{"CONFIG SET requirepass new", refused}, {"CONFIG SET protected-mode yes", refused}}.run(t, c.nodes[1].dialPort())
	})
	t.Run("a user for the nodes, and TLS", func(t *testing.T) {
		inFakeTime(t, func(t *testing.T) {
			a, users := newAuthority(t), filepath.Join(t.TempDir(), "users.acl")
			a.sign("node", a.cert)
			a.sign("next", a.cert)
			write := func(password string) {
				if err := os.WriteFile(users, []byte("user node on >"+password+" +cluster|bus +psync +replconf +ping +info\n"), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			write("secret")
			c := newTestCluster(t, 3, func(c *Config) {
				c.ACLFile, c.MasterUser, c.MasterAuth, c.TLSPort, c.TLS = users, "node", "secret", 7379, a.options("node", "yes")
				useTLSBetweenNodes(c)
			})
			write("other")
			client := c.nodes[1].dialPort()
			dialogue{{"ACL DELUSER node", refused}, {"ACL LOAD", refused}, {"CONFIG SET requirepass new", "OK"}}.run(t, client)
			if got := client.do("CONFIG", "SET", "tls-ca-cert-file", newAuthority(t).file("ca.crt")); !fits(refused, got) {
				t.Errorf("another authority: %s", got)
			}
			if got := client.do("CONFIG", "SET", "tls-cert-file", a.file("next.crt"), "tls-key-file", a.file("next.key")); got != "OK" {
				t.Errorf("a renewed certificate: %s", got)
			}
			c.nodes[2].dialPort().expect("AUTH new", "OK")
		})
	})
}
