package consoletest

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/slot"
)

// expectKey searches for a key as the user support, and checks the answer's fields after the name.
func expectKey(t *testing.T, s *testServer, name, want string) {
	t.Helper()
	var got json.RawMessage
	postAsSupport(t, s, "/key", map[string]any{"Name": name}, &got)
	if want = strings.TrimSuffix(`{"name":`+jsString(name)+","+want, ",") + "}"; string(got) != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

// exhaustIn is exhaust in another database. It waits until the statistics have that database.
func exhaustIn(t *testing.T, s *testServer, db int, key string) {
	t.Helper()
	c := dial(t, s)
	c.expect(fmt.Sprint("SELECT ", db), "OK")
	exhaust(c, key)
	eventually(t, "the database has keys", func() bool {
		return regexp.MustCompile(fmt.Sprintf(`cellserver_keys\{db="%d"\} [1-9]`, db)).MatchString(get200(t, s, "/metrics"))
	})
}

// TestConsoleReadsEveryKindOfKey: the manual's user learns what a key holds. That changes no key,
// and leaves nothing that an operator would take for an attack or a failed decision.
func TestConsoleReadsEveryKindOfKey(t *testing.T) {
	t.Parallel()
	start := frozenTime(t).Truncate(time.Hour)
	s := startFrozenServer(t, start, withMetrics(t))
	c := dial(t, s)
	const hidden = `"string","needs":["+getrange","+pttl"]`
	rows := []struct{ command, asSupport, asReader string }{
		{"CL.THROTTLE bucket 15 30 60 16", `"timestamp","ends_in_ms":32000`, ""},
		{"CL.THROTTLE window WINDOW 5 60", `"timestamp","ends_in_ms":60000`, ""},
		{"CL.THROTTLE oversized 15 30 60 17", `"none","refusals":1,"refused_by":{"arguments":["15","30","60"],"text":"30 per minute (16 at once)"}`, ""},
		{"CL.ACQUIRE permits 5 30000 holder", `"permits","ends_in_ms":30000,"held":1`, ""},
		{"CL.THROTTLE sliding SLIDING 5 60", `"sliding","needs":["+pttl"]`, `"sliding","ends_in_ms":120000`},
		{"CL.THROTTLE log LOG 5 60", `"log","needs":["+pttl"]`, `"log","ends_in_ms":60000`},
		{"INCRBY counter 42", hidden, `"string","ends_in_ms":-1,"number":"42"`},
		{"SET token secret EX 60", hidden, `"string","ends_in_ms":60000`},
		{"SET digits 0000000000000000000001x", hidden, `"string","ends_in_ms":-1`},
		{"SET past 1600000000000000000", hidden, `"string","ends_in_ms":-1,"number":"1600000000000000000"`},
	}
	for _, row := range rows {
		key := strings.Fields(row.command)[1]
		c.run(row.command)
		before := c.do("GET", key)
		c.run("ACL DELUSER support")
		addSupportUser(t, s)
		expectKey(t, s, key, `"found":[{"db":0,"kind":`+row.asSupport+`}]`)
		if row.asReader != "" {
			c.expect("ACL SETUSER support +getrange +pttl", "OK")
			expectKey(t, s, key, `"found":[{"db":0,"kind":`+row.asReader+`}]`)
		}
		if after := c.do("GET", key); after != before {
			t.Errorf("%s was %s, and is %s", key, before, after)
		}
	}
	s.hooks.SetTime(start.Add(time.Hour))
	for _, name := range []string{"bucket", "window", "permits", "sliding", "log", "token", "unknown", "*"} {
		expectKey(t, s, name, "")
	}
	c.expect("ACL LOG", "[]")
	c.run("CL.USAGE bucket no-such-policy")
	if !strings.Contains(get200(t, s, "/metrics"), `cellserver_decisions_total{outcome="error"} 0`) {
		t.Error("a search counts as a failed decision")
	}
}

// TestConsoleSearchesAllDatabases: the search and the ranking cover what the user may see, and name
// the rest.
func TestConsoleSearchesAllDatabases(t *testing.T) {
	t.Parallel()
	s := startServer(t, withMetrics(t))
	c := dial(t, s)
	addSupportUser(t, s)
	exhaustIn(t, s, 2, "alice")
	exhaustIn(t, s, 5, "rl:{Alice}:api:1/1h")
	exhaustIn(t, s, 8, "alice")
	exhaustIn(t, s, 8, "alice")
	expectRanking := func(want string) {
		t.Helper()
		var got json.RawMessage
		if postAsSupport(t, s, "/ranking", map[string]any{"By": "DENIED"}, &got); string(got) != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
	const bucket, library = `"kind":"timestamp","ends_in_ms":3600000`, `{"name":"rl:{Alice}:api:1/1h","score":1,"db":5}`
	const limit = `"refused_by":{"arguments":["0","1","3600"],"text":"1 per hour"}`
	expectKey(t, s, "alice", `"found":[{"db":2,`+bucket+`,"refusals":1,`+limit+`},{"db":8,`+bucket+`,"refusals":3,`+limit+`}],`+
		`"similar":[{"name":"rl:{Alice}:api:1/1h","score":1,"rule":"1/1h","db":5}]`)
	c.expect("SELECT 8", "OK")
	c.expect("DEL alice", "1") // an empty database keeps its refusals
	expectRanking(`{"keys":[{"name":"alice","score":3,"db":8},{"name":"alice","score":1,"db":2},` + library + `]}`)

	c.expect("CONFIG SET top-keys-privacy hash", "OK")
	expectKey(t, s, "alice", `"found":[{"db":2,`+bucket+`}],"unranked":"top-keys-privacy masks the names in the ranking"`)
	c.expect("CONFIG SET top-keys-privacy no", "OK")
	expectKey(t, s, "cl:x", `"no_delete":"this user may not delete a key of this name"`)
	c.expect("ACL SETUSER support -select +select|2", "OK")
	expectRanking(`{"keys":[{"name":"alice","score":1,"db":2}],"skipped":[5,8]}`)
	c.expect("ACL SETUSER support -cl.top clearselectors", "OK")
	expectKey(t, s, "alice", `"found":[{"db":2,`+bucket+`}],"skipped":[5,8],`+
		`"unranked":"that needs the permission +cl.top","no_delete":"that needs the permission +del"`)
	c.expect("ACL LOG", "[]")

	c.expect("ACL SETUSER support resetkeys ~bob", "OK")
	if failure := postAsSupport(t, s, "/key", map[string]any{"Name": "alice"}, new(any)); !strings.HasPrefix(failure, "NOPERM") {
		t.Errorf("a key of somebody else: %q", failure)
	}
}

// TestConsoleFindsAKeyAtAnyNode: every node shows the master's key and refusals, and follows a key
// whose slot is moving.
func TestConsoleFindsAKeyAtAnyNode(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 2, 1, withMetrics(t))
	n := slot.Of([]byte("alice"))
	if view := nodes[0].hooks.View(); view.Owner(n) != view.Self {
		nodes[0], nodes[1] = nodes[1], nodes[0]
	}
	owner, next, ids := dial(t, nodes[0]), dial(t, nodes[1]), idsOf(nodes)
	for range 50 {
		exhaust(owner, "{alice}:old")
	}
	next.expect(fmt.Sprintf("CLUSTER SETSLOT %d IMPORTING %s", n, ids[0]), "OK")
	owner.expect(fmt.Sprintf("CLUSTER SETSLOT %d MIGRATING %s", n, ids[1]), "OK")
	for _, s := range nodes {
		addSupportUser(t, s)
		eventually(t, "the node knows of the move", func() bool {
			move, _ := s.hooks.View().Move(n)
			return move.Migrating
		})
	}
	next.expect("ASKING", "OK")
	next.run("CL.THROTTLE {alice}:new LOG 5 3600")
	for i, s := range nodes {
		for name, want := range map[string]string{"{alice}:old": `"refusals":`, "{alice}:new": `"kind":"log"`} {
			var got json.RawMessage
			postAsSupport(t, s, "/key", map[string]any{"Name": name}, &got)
			if !strings.Contains(string(got), want) || strings.Contains(string(got), `"none"`) {
				t.Errorf("node %d: %s, want %s", i, got, want)
			}
		}
	}
}
