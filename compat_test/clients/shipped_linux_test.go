package clients_test

import (
	"bytes"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/respclient"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestAsShipped runs the clients and limiters as a user of the chart does: see README.md.
func TestAsShipped(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	c := startChartCluster(t)
	environment := []string{
		"CELLSERVER_USER=app", "CELLSERVER_PASSWORD=app-secret", "CELLSERVER_DB=1",
		"CELLSERVER_URL=redis://app:app-secret@" + relayed{t, c}.clientAddress() + "/1",
	}
	run := func(folder, name string, test func(t *testing.T)) {
		if testenv.Heavy() || folder == "go" || folder == "python" {
			t.Run(name, func(t *testing.T) {
				c.master(t).Do(t, "FLUSHALL")
				test(t)
				if keys := c.master(t).Do(t, "INFO", "keyspace"); !strings.Contains(keys, "db1:") || strings.Contains(keys, "db0:") {
					t.Errorf("want keys in database 1 only: %s", keys)
				}
			})
		}
	}
	for _, language := range languages {
		for _, library := range language.libraries {
			if library.lacks != "user" {
				run(language.folder, library.name, func(t *testing.T) {
					testClient(t, relayed{t, c}, append(language.program(t), library.name), environment, language.limits)
				})
			}
		}
	}
	for _, language := range counterLanguages {
		for _, argument := range language.arguments {
			run(language.folder, argument, func(t *testing.T) {
				testCounters(t, relayed{t, c}, append(counterProgram(t, language.folder), argument), environment...)
			})
		}
	}
	for _, user := range []string{"app", "support"} {
		sendHandshakes(t, relayed{t, c}.clientAddress(), user)
	}
	for _, n := range c.nodes {
		if n.HasLogged("Refused the client") {
			t.Errorf("%s has refused a command: %s", n.Address, n.Do(t, "ACL", "LOG"))
		}
	}
}

// sendHandshakes sends what StackExchange.Redis does as it connects, and the health checks of Spring
// (INFO server) and phpredis (ECHO).
func sendHandshakes(t *testing.T, address, user string) {
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(harness.Patience))
	client, login := respclient.New(conn), fmt.Sprintf("AUTH %s %[1]s-secret", user)
	// A managed or a standalone Redis refuses these too, and the library goes on.
	mayFail := []string{"CONFIG GET timeout", "CONFIG GET replica-read-only", "CONFIG GET databases", "SENTINEL MASTERS", "CLUSTER NODES"}
	for _, command := range slices.Concat(
		[]string{"HELLO 2 " + login + " SETNAME web", login, "CLIENT SETNAME web", "CLIENT SETINFO lib-name SE.Redis", "CLIENT ID"},
		mayFail,
		[]string{"INFO replication", "INFO server", "GET __Booksleeve_TieBreak", "ECHO tracer", "SELECT 1"},
		[]string{"SUBSCRIBE __Booksleeve_MasterChanged", "PING", "UNSUBSCRIBE tracer", "QUIT"},
	) {
		reply, err := client.Do(strings.Fields(command)...)
		if err != nil || strings.HasPrefix(reply.Raw, "-") != slices.Contains(mayFail, command) {
			t.Errorf("%s sends %s: %q, %v", user, command, reply.Raw, err)
		}
	}
}

// relayed is a cluster as the clients of its last node see it, which is never the master.
type relayed struct {
	t *testing.T
	c *portCluster
}

func (r relayed) clientAddress() string { return testenv.Address(r.c.nodes[2].standalonePort) }

func (r relayed) restart() {
	next := r.c.nodes[0]
	if next == r.c.master(r.t) {
		next = r.c.nodes[1]
	}
	r.c.handOver(r.t, next)
}

func startChartCluster(t *testing.T) *portCluster {
	c := newChartCluster(t)
	c.startAll(t)
	if shards := c.master(t).Do(t, "CONFIG", "GET", "shards"); !strings.Contains(shards, "2") {
		t.Fatalf("want two shards, got %s", shards)
	}
	return c
}

// newChartCluster starts no node yet.
func newChartCluster(t *testing.T) *portCluster {
	c, addresses := newPortCluster(t)
	c.useChart(t, addresses)
	return c
}

// useChart changes only the paths and addresses in what the chart renders. The addresses replace the pods' names.
func (c *portCluster) useChart(t *testing.T, addresses []string) {
	configDir, passwordDir := t.TempDir(), t.TempDir()
	pairs := []string{
		"/etc/durable.conf", absolute(t, "../../deploy/durable.conf"), "/etc/cellserver", configDir, "/etc/passwords", passwordDir,
		"dir /data", "", "* -::*", "127.0.0.1", "$(POD_IP)", "127.0.0.1", "$(POD_NAME).cellserver-pods.default.svc", "localhost",
	}
	for i, address := range addresses {
		pairs = append(pairs, fmt.Sprintf("cellserver-%d.cellserver-pods.default.svc:6379", i), address)
	}
	local := strings.NewReplacer(pairs...)
	config, command := renderServer(t)
	harness.WriteText(t, filepath.Join(configDir, "cellserver.conf"), local.Replace(config))
	for _, word := range command[1:] {
		c.arguments = append(c.arguments, local.Replace(word))
	}
	for _, user := range []string{"default", "node", "app", "support", "sync", "cellgate"} {
		harness.WriteText(t, filepath.Join(passwordDir, user), user+"-secret")
	}
	c.password = "default-secret"
}

// renderServer returns the chart's configuration file and command line.
func renderServer(t *testing.T) (config string, command []string) {
	helm := testenv.Command(realredis.Tool(t, "helm"), "template", "cellserver", "../../deploy/chart",
		"--set=config=shards 2", "--show-only=templates/config.yaml", "--show-only=templates/server.yaml")
	helm.Env = []string{"HOME=" + t.TempDir()}
	out, err := helm.Output()
	for decoder := yaml.NewDecoder(bytes.NewReader(out)); err == nil && (config == "" || command == nil); {
		var object struct {
			Data map[string]string
			Spec struct {
				Template struct {
					Spec struct{ Containers []struct{ Command []string } }
				}
			}
		}
		err = decoder.Decode(&object)
		config += object.Data["cellserver.conf"]
		if containers := object.Spec.Template.Spec.Containers; len(containers) > 0 {
			command = containers[0].Command
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	return config, command
}
