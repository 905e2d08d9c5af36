package server

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server/relay"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

func withTLSPorts(t *testing.T, options config.TLSOptions) func(*Config) {
	return func(c *Config) {
		c.StandalonePort, c.TLSStandalonePort, c.TLSPort, c.TLS = testenv.FreePort(t), testenv.FreePort(t), testenv.FreePort(t), options
	}
}

// dialPort connects to tls-standalone-port, with the certificate in path.crt unless path is empty.
func (a *authority) dialPort(t *testing.T, s *Server, path string) *client {
	config := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "127.0.0.1"}
	config.RootCAs.AddCert(a.cert)
	if path != "" {
		pair, err := tls.LoadX509KeyPair(path+".crt", path+".key")
		if err != nil {
			t.Fatal(err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	tc := tls.Client(dialTo(t, "tcp", fmt.Sprint("127.0.0.1:", s.config().TLSStandalonePort)).Conn, config)
	if err := tc.Handshake(); err != nil { // the first command may come after the server's timeout for it
		t.Fatal(err)
	}
	return newClient(t, tc)
}

func TestRelayLendsNoRights(t *testing.T) {
	parallel(t)
	onTestCluster(t, "users", 3, nil, func(t *testing.T, c *testCluster) {
		master, via := c.nodes[0].dial(), c.nodes[1]
		master.expect("ACL SETUSER node on >secret +cluster|bus +psync +replconf +ping +info", "OK")
		master.expect("ACL SETUSER app on >app ~k +cl.throttle", "OK")
		master.expect("CONFIG SET requirepass admin", "OK")
		via.dialPort().expectPart("PING", "check masteruser and masterauth: CLUSTER: NOAUTH")
		via.dial().expect("CONFIG SET masteruser node masterauth secret", "OK")
		plain := via.dialPort()
		plain.expectPart("INFO", "-NOAUTH")
		plain.expectPart("AUTH app wrong", "-WRONGPASS")
		master.expectPart("ACL LOG", "addr="+plain.LocalAddr().String())
		plain.expect("AUTH app app", "OK")
		expectCall(plain, 1)
		plain.expectPart("INFO", "-NOPERM")
		plain.expectPart("CL.THROTTLE other 1 1 1", "-NOPERM")
		master.expect("CLIENT KILL "+plain.LocalAddr().String(), "OK")
		plain.closed()

		app := c.nodes[0].dial()
		app.expect("AUTH app app", "OK")
		app.expectPart("CLUSTER BUS RELAY id", "-NOPERM")
		master.expect("CLUSTER BUS RELAY another-node", "-"+string(relay.ErrNotMaster))
		via.dial().expect("CLUSTER BUS RELAY "+via.server().view.Load().Self.ID, "-"+string(relay.ErrNotMaster))
	})
	onTestCluster(t, "other machines", 3, func(c *Config) { c.EnableDebugCommand = "local" }, func(t *testing.T, c *testCluster) {
		remote := func(n *testNode) *client {
			conn, err := c.network.NewHost("192.0.2.1").Dial(t.Context(), "", n.ip+":6380")
			if err != nil {
				t.Fatal(err)
			}
			return newClient(t, conn)
		}
		remote(c.nodes[1]).expectPart("DEBUG SLEEP 0", "not allowed")
		c.nodes[1].dialPort().expect("DEBUG SLEEP 0", "OK")
		c.nodes[2].dial().expect("CONFIG SET protected-mode yes", "OK")
		remote(c.nodes[2]).expectReplies("the relay's setting", "-"+errProtected)
		c.nodes[0].dial().expect("CONFIG SET protected-mode yes", "OK")
		for _, n := range c.nodes {
			remote(n).expectReplies("the master's setting", "-"+errProtected)
			n.dialPort().expect("PING", "PONG")
		}
	})
	onTestCluster(t, "maxclients", 3, nil, func(t *testing.T, c *testCluster) {
		for _, full := range []*testNode{c.nodes[1], c.nodes[0]} {
			admin := full.dial()
			admin.run("PING")
			admin.expect(fmt.Sprint("CONFIG SET maxclients ", full.server().clients()+1), "OK")
			for range 2 {
				last := c.nodes[1].dialPort()
				last.expect("PING", "PONG")
				c.nodes[1].dialPort().expectReplies("one more", "-"+string(errMaxClients))
				full.dialPort().expect("PING", "-"+string(errMaxClients))
				last.Close()
				time.Sleep(time.Second)
			}
			admin.expect("CONFIG SET maxclients 100", "OK")
		}
	})
}

func TestRelayAndCertificates(t *testing.T) {
	parallel(t)
	inFakeTime(t, func(t *testing.T) {
		a, other := newAuthority(t), newAuthority(t)
		a.sign("server", a.cert)
		a.sign("client", a.cert)
		other.sign("client", other.cert)
		nodes := startCluster(t, 1, 1, withTLSPorts(t, a.options("server", "optional")))
		master, via := dial(t, nodes[0]), nodes[1]
		dial(t, via).expect("CONFIG SET tls-ca-cert-dir "+other.dir, "OK")
		const denied = "-DENIED The master needs a client certificate"
		for rule, want := range map[string][3]string{
			"no": {"PONG", "PONG", "PONG"}, "optional": {"PONG", "PONG", denied}, "yes": {"PONG", denied, denied},
		} {
			master.expect("CONFIG SET tls-auth-clients "+rule, "OK")
			for i, certificate := range []string{a.file("client"), "", other.file("client")} {
				a.dialPort(t, via, certificate).expectPart("PING", want[i])
			}
		}
		master.expect("CLUSTER BUS RELAY "+idsOf(nodes)[0]+" 127.0.0.1:1 127.0.0.1:2 tls", "-"+string(relay.ErrNeedsTLS))

		onlyTLS := nodes[0].config().Clone()
		onlyTLS.Port, onlyTLS.StandalonePort = 0, 0
		nodes[0].settings.Store(onlyTLS)
		dialPort(t, via).expect("PING", "-"+string(relay.ErrNeedsTLS))
	})
}
