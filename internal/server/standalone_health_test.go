package server

import (
	"crypto/tls"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

func (n *testNode) isReady() bool {
	s := n.server()
	return s != nil && len(s.obstacles()) == 0
}

func withSharedPassword(c *Config) { c.RequirePass, c.MasterAuth = "old", "old" }

func TestNodeThatCannotRelayIsNotReady(t *testing.T) {
	parallel(t)
	testenv.DefaultCases(t, "its password is wrong")
	expectCause := func(n *testNode, cause string) {
		n.cluster.within(2*testTimeout, "it says "+cause, func() bool { return strings.Contains(fmt.Sprint(n.server().obstacles()), cause) })
	}
	onTestCluster(t, "it is cut off from the master alone", 3, nil, func(t *testing.T, c *testCluster) {
		leader, master, n := c.nodes[0], c.nodes[1], c.nodes[2]
		master.dial().expect("CLUSTER FAILOVER", "OK")
		n.dial().expectPart("INFO cluster", "cluster_leader:a:6379")
		for round := range 5 {
			time.Sleep(testTimeout + time.Duration(round)*230*time.Millisecond)
			open := n.dialPort()
			expectCall(open, round+1)
			c.network.Cut(n.ip, master.ip)
			c.network.Cut(master.ip, n.ip)
			expectCause(n, "it does not answer at "+master.ip)
			expectNoReply(open)
			time.Sleep(20 * time.Second)
			n.dialPort().expectPart("PING", "it does not answer")
			if n.isReady() || !leader.isReady() || !master.isReady() {
				t.Error("the wrong nodes are ready")
			}
			c.isolate(n, c.network.Heal)
			c.within(2*testTimeout, "it is ready", n.isReady)
		}
	})
	onTestCluster(t, "its password is wrong", 3, withSharedPassword, func(t *testing.T, c *testCluster) {
		n := c.nodes[2]
		dialogue{{"AUTH old", "OK"}, {"CONFIG SET masterauth typo", "OK"}}.run(t, n.dial())
		expectCause(n, "check masteruser and masterauth")
		dialogue{{"AUTH old", "OK"}, {"CONFIG SET masterauth old", "OK"}}.run(t, n.dial())
		c.within(testTimeout, "it is ready", n.isReady)
	})
}

func TestFailoverLeavesANodeReady(t *testing.T) {
	parallel(t)
	testenv.DefaultCases(t, "the leader is killed")
	for name, fail := range map[string]func(*testNode){
		"is killed":  (*testNode).kill,
		"is stopped": (*testNode).terminate,
		"is cut off": func(n *testNode) { n.cluster.isolate(n, n.cluster.network.Cut) },
		"hangs": func(n *testNode) {
			n.setDisk(diskHangs)
			for range 4 { // so that all loops hang
				fmt.Fprint(n.dial(), writtenCall+"\r\n")
			}
		},
	} {
		for i, who := range []string{"the leader ", "another master "} {
			onTestCluster(t, who+name, 3, nil, func(t *testing.T, c *testCluster) {
				master, others := c.nodes[i], slices.Delete(slices.Clone(c.nodes), i, i+1)
				master.dial().run("CLUSTER FAILOVER")
				time.Sleep(testTimeout)
				logged := len(c.nodes[2].log())
				fail(master)
				for range 200 {
					time.Sleep(100 * time.Millisecond)
					synctest.Wait()
					if !slices.ContainsFunc(others, (*testNode).isReady) {
						t.Fatalf("no node is ready: %q", others[0].server().obstacles())
					}
				}
				c.awaitMaster(0, master)
				if news := c.nodes[2].log()[logged:]; strings.Count(news, "Connecting to")+strings.Count(news, "Error condition") > 4 {
					t.Errorf("the failover's log is about reconnecting:\n%s", news)
				}
				if name == "hangs" {
					master.setDisk(diskWorks)
					c.awaitAllUp()
					if strings.Contains(master.log(), "TAKEOVER") {
						t.Error("a node that has only stalled advises TAKEOVER")
					}
				}
			})
		}
	}
}

func TestHalfWrittenCertificates(t *testing.T) {
	parallel(t)
	testenv.DefaultCases(t, "an empty key")
	for name, spoil := range map[string]func(a *authority) error{
		"a certificate without its key": func(a *authority) error { return os.Rename(a.file("next.crt"), a.file("node.crt")) },
		"an empty key":                  func(a *authority) error { return os.Truncate(a.file("node.key"), 0) },
		"a part of the authorities": func(a *authority) error {
			other, _ := os.ReadFile(newAuthority(a.t).file("ca.crt"))
			return os.WriteFile(a.file("ca.crt"), append(other, "-----BEGIN CERTIFICATE-----\nMII"...), 0o600)
		},
	} {
		testenv.Run(t, name, func(t *testing.T) {
			inFakeTime(t, func(t *testing.T) {
				a := newAuthority(t)
				a.sign("node", a.cert)
				a.sign("next", a.cert)
				c := newTestCluster(t, 3, func(c *Config) {
					c.TLSPort, c.TLS, c.TLSAutoReloadSeconds = 7379, a.options("node", "yes"), 1
					useTLSBetweenNodes(c)
				})
				if err := spoil(a); err != nil {
					t.Fatal(err)
				}
				time.Sleep(testTimeout)
				c.nodes[0].kill()
				expectCall(c.nodes[1].dialPort(), 1)
				expectCall(c.nodes[2].dialPort(), 2)
				c.nodes[1].expectLog("the old ones remain in use")
			})
		})
	}
}

func useTLSBetweenNodes(c *Config) {
	c.TLSCluster, c.TLSReplication, c.ClusterNodes = true, true, strings.ReplaceAll(c.ClusterNodes, "6379", "7379")
}

// TestTLSInThreeRounds follows docs/operate/security.md, with a call after each restart.
func TestTLSInThreeRounds(t *testing.T) {
	testenv.SkipUnlessAll(t)
	inFakeTime(t, func(t *testing.T) {
		a, c, calls := newAuthority(t), newTestCluster(t, 3, nil), 0
		a.sign("node", a.cert)
		for _, change := range []func(*Config){
			func(c *Config) { c.TLSPort, c.TLSStandalonePort, c.TLS = 7379, 7380, a.options("node", "no") },
			useTLSBetweenNodes,
			func(c *Config) { c.Port, c.StandalonePort = 0, 0 },
		} {
			for _, n := range c.nodes {
				c.stop(n)
				change(&n.config)
				c.startAll()
				time.Sleep(3 * testTimeout)
				c.within(0, "it stays ready", n.isReady)
				var client *client
				if n.config.TLSCluster {
					client = dialTo(t, "tcp", n.ip+":7380")
					client = newClient(t, tls.Client(client.Conn, &tls.Config{InsecureSkipVerify: true}))
				} else {
					client = n.dialPort()
				}
				calls++
				expectCall(client, calls)
				client.Close()
			}
		}
	})
}
