package consoletest

import (
	"net"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestConsoleWithOnlyKeys: without a policy file the page has no word about customers. It gives a
// verdict only for a limit that was entered or has refused, and offers only what works.
func TestConsoleWithOnlyKeys(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	s := startServer(t, withMetrics(t))
	c := dial(t, s)
	addSupportUser(t, s)
	exhaustIn(t, s, 5, "user123")
	exhaustIn(t, s, 8, "user123")
	exhaust(c, "gate:{shop:user=bob}:1/1h")
	c.run("INCRBY counter 9007199254740993")
	c.run("CL.THROTTLE sliding SLIDING 100 60 7")
	p := openConsole(t, s)
	p.shows("top", "user123 database 5", "user123 database 8")
	p.lacks("customer")

	p.find("counter")
	p.shows("key-verdict", "9,007,199,254,740,993", "It never expires.")
	p.lacks("next call", "Reset key")
	p.typeCredentials("support", "secret")
	p.confirm()
	p.shows("key-verdict", "It holds a plain string", "you need +getrange +pttl")
	p.press("key", "Delete key")
	p.shows("dialog-body", "that data is lost")
	p.confirm()
	c.expect("EXISTS counter", "0")

	p.find("sliding")
	p.checkLimit("15 30 60")
	p.shows("key-note", "another algorithm")
	p.checkLimit("SLIDING 100 60")
	p.shows("standing", "7 of 100")

	p.find("bob")
	p.shows("key-verdict", "No key of this name was found")
	p.lacks("customer", "next call", "Reset key")
	p.press("other-keys", "gate:{shop:user=bob}:1/1h")
	p.shows("key-verdict", "Recent calls were refused")

	p.find("user123")
	p.shows("key-kind", "in database 5")
	p.shows("key-verdict", "refused about 1 time", "free again in about 60 minutes")
	p.lacks("customer", "Block", "call passes", "enter the limit")
	p.shows("key-note", "The next call is refused", "the limit that last refused this key: 1 per hour.")
	p.checkLimit("0 1 3600")
	p.shows("key-note", "The next call is refused")
	p.press("key", "Reset key")
	p.shows("dialog-title", "Reset the key user123 in database 5?")
	p.confirm()
	p.shows("key-verdict", "Nothing is counted for this key now")
	p.shows("key-note", "The next call passes")
	c.expect("SELECT 5", "OK")
	c.expect("CL.THROTTLE user123 0 1 3600", "[0 1 0 -1 3600]")

	c.expect("ACL SETUSER support clearselectors", "OK")
	p.press("other-keys", "database 8")
	p.shows("key-summary", "in database 8", "because that needs the permission +del")
	p.lacks("Reset key")
	c.expect("ACL LOG", "[]")
	p.load(p.Eval("location.href"))
	p.shows("key-summary", "in database 8", "Reset key")

	replica := startServer(t, withMetrics(t))
	follows(t, replica, testenv.Address(s.config.Port))
	p.visit(replica)
	p.find("user123")
	p.shows("key-summary", "This key is in use", "only the master knows", "this server is a replica")
	p.shows("top-note", "Only the master knows") // the first ranking may come before the role
	p.lacks("customer", "Reset key", "refused nobody")
}

// TestConsoleKeyBesideCustomer: with a policy file a key is still shown as a key. If its name is a
// customer's too, each button changes only its own.
func TestConsoleKeyBesideCustomer(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	s := startServer(t, withConsolePolicies(t))
	c := dial(t, s)
	exhaust(c, "user123")
	exhaustIn(t, s, 2, "elsewhere")
	p := openConsole(t, s)
	p.press("top", "elsewhere") // which must not move the search for customers to its database
	p.shows("key-kind", "in database 2")
	p.find("user123")
	p.shows("key-verdict", "Recent calls were refused")
	p.lacks("call passes", "Reset all usage")
	p.press("as-customer", "Show it as a customer")
	p.lacks("call passes")
	p.press("summary", "Block")
	p.shows("dialog-body", "A block reaches policies only.")
	p.confirm()
	expectStatus(t, c, 2, "user123", "api", "1")

	p.find("cl:{user123}")
	p.shows("key-verdict", "Policies keep this key")
	p.lacks("Delete key", "Reset key")
	p.press("key-verdict", "Find user123")
	p.shows("find-note", "both a key and a customer")
	p.shows("verdict", "Every call through a policy is refused")
	p.fitsWidths()
	p.press("summary", "Reset all usage")
	p.confirm()
	c.expect("EXISTS user123", "1")
	p.press("key", "Reset key")
	p.confirm()
	c.expect("EXISTS user123", "0")
	expectStatus(t, c, 2, "user123", "api", "1")
}

// TestConsoleFollowsARestart: an open page shows no old state while the server is away, and has the
// parts about customers once the server is back with a policy file.
func TestConsoleFollowsARestart(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	s := startServer(t, withMetrics(t))
	exhaust(dial(t, s), "acme")
	p := openBrowser(t, "Failed to load resource")
	p.visit(s)
	p.find("acme")
	p.shows("key-verdict", "Recent calls were refused")

	port := s.config.MetricsPort
	if err := s.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	p.shows("find-note", "The server does not answer.")
	p.lacks("Recent calls", "Reset key")
	eventually(t, "the port is free", func() bool {
		listener, err := net.Listen("tcp", testenv.Address(port))
		return err == nil && listener.Close() == nil
	})
	s = startServer(t, func(c *Config) {
		withConsolePolicies(t)(c)
		c.MetricsPort = port
	})
	dial(t, s).expect("CL.ASSIGN acme PLAN pro", "OK")
	p.shows("find-title", "Find a customer or key")
	p.shows("plan", "Plan pro")
	p.await(`document.getElementById("list-form").checkVisibility()`)
}
