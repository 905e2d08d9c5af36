package server

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// healthOf returns the kinds of a server's problems, and the texts of its problems and notes.
func healthOf(s *Server) (kinds, texts string) {
	r := s.health.Report()
	return strings.Join(r.Kinds, " "), fmt.Sprint(r.Problems, r.Notes)
}

// TestWhichErrorsAreAProblem repeats each row's commands five times, in a minute of their own. The user app
// works all the while.
func TestWhichErrorsAreAProblem(t *testing.T) {
	parallel(t)
	const admin, app, shop, nobody = "AUTH old", "AUTH app x", "AUTH shop x", "PING"
	inFakeTime(t, func(t *testing.T) {
		c := newTestCluster(t, 3, func(c *Config) { withSharedPassword(c); c.Shards = 2 })
		master, replica := c.nodes[0], c.nodes[1]
		for _, n := range c.nodes {
			setup := n.dial()
			setup.expect(admin, "OK")
			setup.expect("ACL SETUSER app on >x ~* +@all", "OK")
			setup.expect("ACL SETUSER shop on >x ~a +get +cl.throttle +eval", "OK")
		}
		for _, row := range []struct {
			on              *testNode
			login, commands string
			kind, text      string // of the problem; without a kind, of a note; "": there is neither
		}{
			{master, admin, "COMMANDLOG LEN slow", "", `unknown command "commandlog"`},
			{replica, admin, "COMMANDLOG LEN slow", "", `unknown command "commandlog"`},
			{master, shop, "SLOWLOG GET", "", "SLOWLOG GET with NOPERM"},
			{replica, shop, "CLUSTER MYID", "", "CLUSTER MYID with NOPERM"},
			{master, nobody, "GET / HTTP/1.0", "", "GET with ERR"},
			{master, nobody, "OPTIONS / HTTP/1.0", "", "unknown command before a login"},
			{master, nobody, "HELLO 3", "", "HELLO with NOAUTH"},
			{master, nobody, "PING", "", ""},
			{master, shop, "TYPE a; MEMORY USAGE a; OBJECT ENCODING a; DUMP a; CL.USAGE a; SCAN 0", "", "TYPE with NOPERM"},
			{master, app, "PFCOUNT a; XINFO STREAM a", "", `unknown command "pfcount"`},
			{replica, app, "GET a", "", "MOVED"},
			{replica, admin, "CLUSTER BUS RELAY nobody; REPLCONF nothing 1", "", ""},
			{master, shop, "PSYNC ? -1", "", "PSYNC with NOPERM"},
			{master, app, "CL.THROTTLE a x 1 1", "", "5 of 1,005 failed"},
			{master, app, "CL.THROTTLE a", "", "5 of 1,005 failed"},
			{master, app, "MULTI; NOTHING a b; EXEC", "", "5 of 1,005 failed"},
			{replica, app, "CL.THROTTLE a 1 1 1", "", "MOVED"},
			{replica, app, "MULTI; INCR a; EXEC", "", "MOVED"},
			{master, app, "EVAL return{err='limit_exceeded'} 0", "", "that the script returns"},
			{master, app, "EVAL return{err='subscription_limit_exceeded'} 0", "", "that the script returns"},
			{master, app, "EVALSHA " + shaOf("return(1)") + " 0; EVAL return(1) 0; SCRIPT FLUSH; SCRIPT LOAD return(1)", "", ""},

			{master, shop, "CL.THROTTLE a x 1 1", "errors", `user "shop"`},
			{master, shop, "CL.THROTTLE b 1 1 1", "errors", "+cl.throttle"},
			{master, shop, "EVAL redis.pcall('INCR','a') 0", "errors", "INCR"},
			{master, app, "CL.PTHROTTLE a x 1 1", "errors", "CL.PTHROTTLE"},
			{master, app, "CL.THROTLE a 1 1 1", "errors", `"cl.throtle"`},
			{master, app, "ZADD a 1 b", "errors", "no sorted sets"},
			{master, app, "HMGET a b c", "errors", "no hashes"},
			{master, app, "ZCARD a", "errors", "no sorted sets"},
			{master, app, "GETBIT a 1", "errors", `"getbit"`},
			{master, shop, "GET b", "errors", "+get"},
			{master, shop, "PTTL a", "errors", "+pttl"},
			{master, app, "MGET a b", "errors", "CROSSSLOT"},
			{master, nobody, "GET a", "login", "NOAUTH"},
			{master, app, "XADD a * b c", "errors", `"xadd"`},
			{master, app, "SELECT 1", "errors", "standalone-port"},
			{master, app, "EVAL return(1) 2 a", "errors", "Number of keys"},
			{master, app, "EVAL error('limit_exceeded') 0", "errors", "a script's error"},
			{master, app, "EVAL return(redis.pcall('HGET','a','b')) 0", "errors", "a script's error"},
			{master, admin, "MULTI; NOTHING a b; EXEC", "errors", "EXECABORT"},
			{master, app, "EVALSHA " + shaOf("return(2)") + " 0", "errors", "No client loads this script"},
			{master, nobody, "AUTH shop wrong", "login", `user "shop"`},
			{master, nobody, "HELLO 3 AUTH hunter2 x", "login", "does not exist"},
			{master, nobody, "CL.THROTTLE a 1 1 1", "login", "NOAUTH"},
		} {
			time.Sleep(time.Minute)
			if kinds, texts := healthOf(row.on.server()); kinds != "" || texts != "[] []" {
				t.Fatalf("a minute after the row before %q: %s %s", row.commands, kinds, texts)
			}
			works, client := master.dial(), row.on.dial()
			works.expect(app, "OK")
			works.send(strings.Repeat(transactionOfOneCall, 1000))
			for range 3000 {
				works.reply()
			}
			client.run(row.login)
			for range 5 {
				for command := range strings.SplitSeq(row.commands, "; ") {
					client.run(command)
				}
			}
			time.Sleep(2 * time.Second)
			if kinds, texts := healthOf(row.on.server()); kinds != row.kind || !strings.Contains(texts, row.text) ||
				row.text == "" && texts != "[] []" || strings.Contains(texts, "hunter2") {
				t.Errorf("%q gives %q with %s, want %q with %q", row.commands, kinds, texts, row.kind, row.text)
			}
			works.Close()
			client.Close()
		}
	})
}

const transactionOfOneCall = multiCommand + "*5\r\n$11\r\nCL.THROTTLE\r\n$1\r\na\r\n$1\r\n1\r\n$1\r\n1\r\n$1\r\n1\r\n" + execCommand

func TestFailedReadsCountAmongThoseThatWork(t *testing.T) {
	parallel(t)
	s := startServer(t, nil)
	c := dial(t, s)
	c.expect("ACL SETUSER shop on >x ~a +get", "OK")
	c.expect("AUTH shop x", "OK")
	for range 400 {
		c.run("GET a")
	}
	for range 4 {
		c.run("GET b")
	}
	if kinds, texts := healthOf(s); kinds != "" || !strings.Contains(texts, "4 of 404 failed") {
		t.Errorf("got %q with %s, want only a note", kinds, texts)
	}
}

// TestNodesCauseNoNotes: what nodes answer each other in a failover or a restart is nobody's mistake.
func TestNodesCauseNoNotes(t *testing.T) {
	parallel(t)
	onTestCluster(t, "with a password", 3, withSharedPassword, func(t *testing.T, c *testCluster) {
		expectNothing := func(after string) {
			c.awaitAllUp()
			time.Sleep(3 * testTimeout)
			for _, n := range c.nodes {
				if kinds, texts := healthOf(n.server()); kinds != "" || texts != "[] []" {
					t.Errorf("after %s, %s has %q with %s", after, n, kinds, texts)
				}
			}
		}
		for _, n := range c.nodes {
			n.kill()
			time.Sleep(3 * testTimeout)
			n.start()
			expectNothing("a crash of " + n.name)
			c.stop(n)
			n.start()
			expectNothing("a restart of " + n.name)
			c.stop(c.nodes...)
			for _, n := range c.nodes {
				n.start()
				time.Sleep(time.Second)
			}
			expectNothing("a restart of all")
		}
	})
}

func TestFailedLoginsCountAmongThoseOfTheirUser(t *testing.T) {
	parallel(t)
	s := startServer(t, withSharedPassword)
	c := dial(t, s)
	for range 300 {
		c.expect("AUTH old", "OK")
	}
	for _, want := range []string{"", "", "", "login"} { // 4 of 304
		c.run("AUTH wrong")
		if kinds, texts := healthOf(s); kinds != want {
			t.Errorf("got %q with %s, want %q", kinds, texts, want)
		}
	}
}

// TestCallsOfOneBatchCountForTheirOwnUsers needs no server that runs, so it decides what a batch contains.
func TestCallsOfOneBatchCountForTheirOwnUsers(t *testing.T) {
	parallel(t)
	s := newServer(t, func(c *Config) { c.Shards = 1 })
	if err := s.acl.SetUser("shop", []string{"on"}); err != nil {
		t.Fatal(err)
	}
	l, cmd := s.loops[0], s.commands.named([]byte("cl.throttle"))
	large, small := s.newConn(&scripted{}), s.newConn(&scripted{})
	small.user = s.acl.User("shop")
	b := l.takeBatch()
	for _, c := range []*conn{large, large, small, small, small, small, large} {
		l.add(b, c, cmd, 0)
	}
	l.bookBatch(b)
	noteError(small, cmd, nil, "ERR")
	if _, texts := healthOf(s); !strings.Contains(texts, "1 of 4 failed") {
		t.Error(texts)
	}
}

func TestHealthHasDetailsOnlyForOperators(t *testing.T) {
	parallel(t)
	s := startServer(t, nil)
	admin := dial(t, s)
	clients := map[string]*client{}
	for user, rules := range map[string]string{"shop": "+@all", "app": "+info +eval", "support": "+info +cl.top"} {
		admin.expect("ACL SETUSER "+user+" on >x ~* "+rules, "OK")
		clients[user] = dial(t, s)
		clients[user].expect("AUTH "+user+" x", "OK")
	}
	for range 3 {
		clients["shop"].run("CL.CHECK api alice 1")
		clients["shop"].run("alice")
		clients["shop"].run("ACL SETUSER shop hunter2")
		clients["shop"].run("EVAL error('hunter2') 0")
	}
	private := []string{"alice", "shop", clients["shop"].LocalAddr().String(), "hunter2"}
	for _, row := range []struct {
		user, command, privacy string
		shown                  []string
	}{
		{"app", "INFO health", "no", nil},
		{"app", "EVAL return(redis.call('INFO','health')) 0", "no", nil},
		{"support", "INFO health", "no", private[:3]},
		{"support", "INFO health", "hash", private[1:3]},
		{"support", "INFO health", "cut", private[1:3]},
	} {
		admin.expect("CONFIG SET top-keys-privacy "+row.privacy, "OK")
		reply := clients[row.user].run(row.command)
		shown := slices.DeleteFunc(slices.Clone(private), func(text string) bool { return !strings.Contains(reply, text) })
		if !slices.Equal(shown, row.shown) || !strings.Contains(reply, "problem0:") {
			t.Errorf("%+v shows %q in %s", row, shown, reply)
		}
	}
}
