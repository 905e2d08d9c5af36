package clients_test

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestFirstCallRecipe runs the first example of docs/start/redis-clients.md.
func TestFirstCallRecipe(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	program := recipeProgram(t, "first-call.py", "@1@", harness.CodeBlocks(t, "start/redis-clients.md", "Limit requests", 1)[0])
	runRecipe(t, program, harness.Start(t).Address)
}

// TestTimeoutRecipes: with the settings in README.md, a call whose reply is late or lost fails,
// and is sent only once.
func TestTimeoutRecipes(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	extensions := map[string]string{
		"go-redis": ".go", "redis-py": ".py", "ioredis": ".cjs", "node-redis": ".cjs", "Jedis": ".java", "Lettuce": ".java",
	}
	for _, row := range tableRows(t, resultsPage, "Sending a call only once", len(extensions)) {
		library := strings.Fields(row[0])[0]
		t.Run(library, func(t *testing.T) {
			t.Parallel()
			p := harness.Start(t)
			for _, disconnects := range []bool{false, true} {
				// A timeout that passes before the client has reconnected would hide a resend.
				timeout := strings.NewReplacer()
				if disconnects {
					timeout = strings.NewReplacer("1000", "20000", "1.0", "20")
				}
				fills := []string{"@MILLISECONDS@", timeout.Replace("1000")}
				for i, code := range codeSpans(row[2]) {
					fills = append(fills, fmt.Sprintf("@%d@", i+1), timeout.Replace(code))
				}
				program := recipeProgram(t, "timeout-"+library+extensions[library], fills...)
				proxy := &replyLoser{target: p.Address, disconnects: disconnects}
				address := proxy.listen(t)
				// On a busy machine the timeout can pass before the call is sent.
				harness.WaitFor(t, "the call is sent", func() bool {
					runRecipe(t, program, address)
					return proxy.calls.Load() > 0
				})
				if calls := proxy.calls.Load(); calls != 1 {
					t.Errorf("the call was sent %d times (connection lost: %v)", calls, disconnects)
				}
			}
		})
	}
}

// A replyLoser is a proxy that counts calls of CL.THROTTLE and lets none be answered. It either
// disconnects, or holds the call back until the client has given up and sends something else.
type replyLoser struct {
	target      string
	disconnects bool
	calls       atomic.Int64
}

func (l *replyLoser) listen(t *testing.T) (address string) {
	return testenv.ServeOnLoopback(t, l.serve).String()
}

func (l *replyLoser) serve(client net.Conn) {
	defer client.Close()
	server, err := net.Dial("tcp", l.target)
	if err != nil {
		return
	}
	defer server.Close()
	go func() { _, _ = io.Copy(client, server) }() // ends when either is closed
	var held []byte
	for buffer := make([]byte, 4096); ; {
		n, err := client.Read(buffer)
		if err != nil {
			return
		}
		held = append(held, buffer[:n]...)
		calls := bytes.Count(buffer[:n], []byte("CL.THROTTLE"))
		l.calls.Add(int64(calls))
		if calls > 0 && l.disconnects {
			return
		}
		if calls == 0 {
			_, _ = server.Write(held) // if this fails, the client's next call does
			held = nil
		}
	}
}

// TestClusterRecipes: the code in the table of clients sends each call straight to the key's node.
func TestClusterRecipes(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	templates := map[string]string{"phpredis": "phpredis.php", "Predis": "predis.php", "ioredis": "ioredis.cjs", "redis-rb": "redis-rb.rb"}
	table, predisSetup := clientTable(t), harness.CodeBlocks(t, clientsPage, "In cluster mode", 1)[0]
	nodes := harness.CreateCluster(t, 3, 0)
	for _, p := range nodes {
		client := harness.GoRedis(t, p, nil)
		harness.WaitFor(t, "the cluster is up", func() bool {
			return strings.Contains(client.ClusterInfo(t.Context()).Val(), "cluster_state:ok")
		})
	}
	for library, template := range templates {
		t.Run(template, func(t *testing.T) {
			runRecipe(t, recipeProgram(t, "cluster-"+template, "@SEND@", table[library].send, "@SETUP@", predisSetup), nodes[0].Address)
			for _, p := range nodes {
				client := harness.GoRedis(t, p, nil)
				if errors := client.Info(t.Context(), "errorstats").Val(); strings.Contains(errors, "MOVED") {
					t.Errorf("calls were redirected: %s", errors)
				}
				client.ConfigResetStat(t.Context())
			}
		})
	}
}
