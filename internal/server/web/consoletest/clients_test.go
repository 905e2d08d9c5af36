package consoletest

import (
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/internal/testutil/respclient"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// patience is how long a test waits for what must come.
const patience = time.Minute

// eventually waits until the condition holds.
func eventually(t *testing.T, what string, condition func() bool) {
	t.Helper()
	for deadline := time.Now().Add(patience); !condition(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("still not so: ", what)
		}
	}
}

// fits reports whether got is want, in which * stands for any text.
func fits(want, got string) bool {
	return regexp.MustCompile("(?s)^" + strings.ReplaceAll(regexp.QuoteMeta(want), `\*`, ".*") + "$").MatchString(got)
}

// A client fails its test if the connection fails.
type client struct {
	*respclient.Conn
	t *testing.T
}

func dial(t *testing.T, s *testServer) *client {
	t.Helper()
	conn, err := respclient.Dial(t.Context(), address(s))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return &client{conn, t}
}

// do returns a command's reply as Reply.String shows it. Each command has its own timeout, since the
// browser's steps between them may be slow.
func (c *client) do(words ...string) string {
	c.t.Helper()
	if err := c.SetDeadline(time.Now().Add(patience)); err != nil {
		c.t.Fatal(err)
	}
	reply, err := c.Do(words...)
	if err != nil {
		c.t.Fatalf("%q: %v", words, err)
	}
	return reply.String()
}

// run is do for a command written as one line.
func (c *client) run(line string) string {
	c.t.Helper()
	return c.do(strings.Fields(line)...)
}

func (c *client) expect(line, want string) {
	c.t.Helper()
	if got := c.run(line); got != want {
		c.t.Fatalf("%s\n got %s\nwant %s", line, got, want)
	}
}

// awaitInfo waits until a server's INFO has this line.
func awaitInfo(t *testing.T, s *testServer, line string) {
	t.Helper()
	c := dial(t, s)
	defer c.Close()
	if s.config.RequirePass != "" {
		c.expect("AUTH "+s.config.RequirePass, "OK")
	}
	eventually(t, "INFO has "+line, func() bool { return strings.Contains(c.run("INFO"), `\n`+line+`\r`) })
}

// clusterClient returns a client that knows one node.
func clusterClient(t *testing.T, s *testServer) *redis.ClusterClient {
	client := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{address(s)}, ReadTimeout: patience})
	t.Cleanup(func() { client.Close() })
	return client
}

// get200 returns the body of a route of the metrics port, which must answer with 200.
func get200(t *testing.T, s *testServer, path string) string {
	t.Helper()
	response, err := http.Get("http://" + testenv.Address(s.config.MetricsPort) + path)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s %s %v", path, response.Status, body, err)
	}
	return string(body)
}
