package clients_test

import (
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// clusterPrograms are the programs in compat_test/clients that use a cluster: the language's folder, and what takes the place of its main
// program. Where nothing does, that program is told to use a cluster.
var clusterPrograms = []struct {
	folder, main, program string
	libraries             []string
}{
	{"go", "", "", []string{"go-redis", "rueidis"}},
	{"python", "main.py", "cluster.py", []string{"redis-py"}},
	{"node", "main.cjs", "cluster.cjs", []string{"node-redis", "ioredis"}},
	{"java", "Main", "ClusterMain", []string{"jedis", "lettuce"}},
	{"rust", "", "", []string{"redis-rs"}},
	{"php", "main.php", "cluster.php", []string{"phpredis", "predis"}},
	{"ruby", "main.rb", "cluster.rb", []string{"redis-rb"}},
}

// movingSlots is how many slots move from node to node, the first of all, while clients use the cluster.
const movingSlots = 20

// TestClusterClients: client libraries, with their default settings, find all keys of a cluster while slots move from node to node. No call
// fails, is forgotten or counted twice. The libraries in Go do so once more over TLS and as a user with few rights.
func TestClusterClients(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	const secret = "correct horse"
	files := harness.MakeCertificates(t)
	var nodes []*harness.Process
	var encrypted string // the port for TLS of the second node
	for i := range 6 {
		port := fmt.Sprint(testenv.FreePort(t))
		if i == 1 {
			encrypted = port
		}
		nodes = append(nodes, harness.StartNode(t, t.TempDir(), testenv.FreePort(t),
			"--tls-port", port, "--tls-cert-file", files.Certificate, "--tls-key-file", files.Key, "--tls-ca-cert-file", files.Authority,
			"--tls-auth-clients", "no", "--user", "app", "on", ">"+secret, "~go-redis:*", "~rueidis:*", "+@all", "-@admin", "-@dangerous"))
	}
	harness.JoinNodes(t, nodes, 1)
	_, plain, _ := net.SplitHostPort(nodes[1].Address)
	restricted := []string{"CELLSERVER_CA=" + files.Authority, "CELLSERVER_USER=app", "CELLSERVER_PASSWORD=" + secret}

	stop, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		moveSlots(t, nodes[:3], stop)
	}()
	t.Run("programs", func(t *testing.T) {
		for _, each := range clusterPrograms {
			t.Run(each.folder, func(t *testing.T) {
				t.Parallel()
				program := languages[slices.IndexFunc(languages, func(l language) bool { return l.folder == each.folder })].program(t)
				last := len(program) - 1
				program[last] = strings.TrimSuffix(program[last], each.main) + each.program
				for _, library := range each.libraries {
					t.Run(library, func(t *testing.T) {
						t.Parallel()
						throttleCluster(t, program, library, plain)
						if each.folder == "go" {
							throttleCluster(t, program, library, encrypted, restricted...)
						}
					})
				}
			})
		}
	})
	close(stop)
	<-stopped
	for _, redirection := range []string{"ASK", "MOVED"} {
		if !slices.ContainsFunc(nodes, func(p *harness.Process) bool {
			return strings.Contains(harness.GoRedis(t, p, nil).Info(t.Context(), "errorstats").Val(), "errorstat_"+redirection+":")
		}) {
			t.Errorf("no client has met %s", redirection)
		}
	}
}

// throttleCluster runs a program with keys of its own.
func throttleCluster(t *testing.T, program []string, library, port string, environment ...string) {
	t.Helper()
	const count = 100
	var keys []string
	for i := 0; len(keys) < count; i++ { // a fifth of them anywhere, the others in slots that move
		if key := fmt.Sprintf("%s:%s:%d", library, port, i); len(keys) < count/5 || slot.Of([]byte(key)) < movingSlots {
			keys = append(keys, key)
		}
	}
	command := testenv.Command(program[0], slices.Concat(program[1:], []string{library, "cluster"})...)
	command.Env = slices.Concat(os.Environ(), environment,
		[]string{"CELLSERVER_HOST=127.0.0.1", "CELLSERVER_PORT=" + port, "CELLSERVER_KEYS=" + strings.Join(keys, " ")})
	if out, err := command.CombinedOutput(); err != nil || !strings.HasSuffix(string(out), "ok\n") {
		t.Errorf("%v\n%.3000s", err, out)
	}
}

// moveSlots has redis-cli move the first slots from master to master, in a circle, until it is told to stop.
func moveSlots(t *testing.T, masters []*harness.Process, stop <-chan struct{}) {
	var ids []string
	for _, p := range masters {
		id, err := harness.GoRedis(t, p, nil).Do(t.Context(), "CLUSTER", "MYID").Text()
		if err != nil {
			t.Error(err)
			return
		}
		ids = append(ids, id)
	}
	for i := 0; ; {
		select {
		case <-stop:
			return
		default:
		}
		out, err := testenv.Command("redis-cli", "--cluster", "reshard", masters[0].Address, "--cluster-from", ids[i%len(ids)],
			"--cluster-to", ids[(i+1)%len(ids)], "--cluster-slots", strconv.Itoa(movingSlots), "--cluster-yes").CombinedOutput()
		switch {
		case err == nil:
			i++
		case !strings.Contains(string(out), "Nodes don't agree about configuration"): // replicas hear of the last move a moment later
			t.Errorf("reshard: %v\n%s", err, out[max(0, len(out)-1000):])
			return
		}
	}
}
