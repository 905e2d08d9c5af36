package guest_test

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/cellserver/cellserver/internal/testutil/respclient"
)

// This file runs in the guest only.

// patience is long, because the guest's processors are emulated.
const patience = 5 * time.Minute

// A setup names a server's settings.
type setup string

const (
	image      setup = "image"
	single     setup = "single"
	singleTLS  setup = "singleTLS"
	cluster    setup = "cluster"
	clusterTLS setup = "clusterTLS"
)

// A container is a control group with a server, a folder and an address of its own.
type container struct {
	t              *testing.T
	setup          setup
	ip, group, dir string
	command        []string
	server         *exec.Cmd
	ended          chan struct{}
}

// startContainer starts the server with a number, and fails the test if the kernel ever kills in its group.
func startContainer(t *testing.T, s setup, number, mib int, more ...string) *container {
	name := fmt.Sprint("cellserver-", number)
	c := &container{t: t, setup: s, ip: fmt.Sprint("127.0.0.1", number), group: "/sys/fs/cgroup/" + name, dir: "/data/" + name}
	check(t, os.Mkdir(c.group, 0o755))
	check(t, os.Mkdir(c.dir, 0o755))
	check(t, os.WriteFile(c.group+"/memory.oom.group", []byte("1"), 0)) // as a kubelet sets it
	c.resize(mib)
	c.command = []string{"/bin/redis-server", "--requirepass", password, "--masterauth", password, "--metrics-port", "9121"}
	if s != image {
		c.command = mountChart(t, s, strings.NewReplacer("$(POD_IP)", c.ip, "$(POD_NAME)", name))
	}
	c.command = append(c.command, "--bind", c.ip, "--metrics-bind", c.ip, "--dir", c.dir, "--policy-file", "/etc/policies.conf")
	c.command = append(c.command, "--unixsocket", c.dir+".socket")
	c.command = append(c.command, more...)
	c.start()
	t.Cleanup(func() {
		if c.groupFigure("memory.events", "oom_kill") > 0 {
			t.Errorf("the kernel has killed %s", name)
		}
		if log := c.log(); t.Failed() {
			t.Logf("the log of %s ends:\n%s", name, log[max(0, len(log)-2000):])
			if c.server.Process.Signal(syscall.SIGQUIT) == nil {
				<-c.ended
				t.Logf("its goroutines:\n%.20000s", c.log()[len(log):])
			}
		}
	})
	return c
}

// mountChart writes the chart's configuration file, and returns the command of its server.
func mountChart(t *testing.T, s setup, variables *strings.Replacer) (command []string) {
	for decoder := yaml.NewDecoder(strings.NewReader(readFile(t, "/charts/"+string(s)))); ; {
		var object struct {
			Kind     string
			Metadata struct{ Name string }
			Data     map[string]string
			Spec     struct {
				Template struct {
					Spec struct{ Containers []struct{ Command []string } }
				}
			}
		}
		err := decoder.Decode(&object)
		if err == io.EOF {
			return command
		}
		check(t, err)
		switch object.Kind + " " + object.Metadata.Name {
		case "ConfigMap cellserver":
			if os.Mkdir("/etc/cellserver", 0o755) == nil { // or else another server may be reading it
				check(t, os.WriteFile("/etc/cellserver/cellserver.conf", []byte(object.Data["cellserver.conf"]), 0o644))
			}
			if s == single || s == singleTLS {
				check(t, os.RemoveAll("/etc/passwords/node"))
			}
		case "StatefulSet cellserver":
			for _, word := range object.Spec.Template.Spec.Containers[0].Command {
				command = append(command, variables.Replace(word))
			}
		}
	}
}

func (c *container) resize(mib int) {
	check(c.t, os.WriteFile(c.group+"/memory.max", fmt.Append(nil, mib<<20), 0))
}

// exec returns a command that runs in the container.
func (c *container) exec(words ...string) *exec.Cmd {
	command := exec.Command("/bin/sh", append([]string{"-c", `echo $$ >$0/cgroup.procs && exec "$@"`, c.group}, words...)...)
	command.Dir, command.Env = c.dir, []string{"CELLSERVER_IMAGE=yes", "REDISCLI_AUTH=" + password}
	return command
}

func (c *container) start() {
	log, err := os.Create(c.dir + ".log")
	check(c.t, err)
	c.server, c.ended = c.exec(c.command...), make(chan struct{})
	pipe := io.MultiWriter(log) // as in a container, whose log is not in its own memory
	c.server.Stdout, c.server.Stderr = pipe, pipe
	check(c.t, c.server.Start())
	go func() {
		_ = c.server.Wait() // ProcessState has the result
		_ = log.Close()
		close(c.ended)
	}()
}

func (c *container) stop() {
	check(c.t, c.server.Process.Signal(syscall.SIGTERM))
	<-c.ended
}

func (c *container) hasEnded() bool {
	select {
	case <-c.ended:
		return true
	default:
		return false
	}
}

func (c *container) log() string { return readFile(c.t, c.dir+".log") }

// waitFor fails if the server ends before the condition holds.
func (c *container) waitFor(what string, holds func() bool) {
	c.t.Helper()
	for began := time.Now(); ; time.Sleep(500 * time.Millisecond) {
		isLate := c.hasEnded() || time.Since(began) > patience
		if holds() {
			return
		}
		if isLate {
			c.t.Fatalf("%s: waited in vain until %s", c.ip, what)
		}
	}
}

// isReady is the chart's readiness probe.
func (c *container) isReady() bool {
	response, err := http.Get("http://" + c.ip + ":9121/readyz")
	if err != nil {
		return false
	}
	defer response.Body.Close()
	return response.StatusCode == http.StatusOK
}

func (c *container) ready() *container {
	c.t.Helper()
	c.waitFor("the server is ready", c.isReady)
	return c
}

// dial connects and logs in.
func (c *container) dial(port int) (*respclient.Conn, error) {
	nc, err := dialNearby(c.ip, port)
	if err != nil {
		return nil, err
	}
	if c.setup == singleTLS || c.setup == clusterTLS {
		nc = tls.Client(nc, &tls.Config{InsecureSkipVerify: true, CurvePreferences: []tls.CurveID{tls.X25519}})
	}
	return logIn(nc)
}

// dialUnix is for the work around a case, which emulated TCP and TLS would make slow.
func (c *container) dialUnix() (*respclient.Conn, error) {
	nc, err := net.Dial("unix", c.dir+".socket")
	if err != nil {
		return nil, err
	}
	return logIn(nc)
}

func logIn(nc net.Conn) (*respclient.Conn, error) {
	_ = nc.SetDeadline(time.Now().Add(2 * patience))
	conn := respclient.New(nc)
	reply, err := conn.Do("AUTH", password)
	if err == nil {
		err = reply.Err()
	}
	return conn, err
}

func (c *container) do(words ...string) string {
	c.t.Helper()
	conn, err := c.dialUnix()
	check(c.t, err)
	defer conn.Close()
	reply, err := conn.Do(words...)
	check(c.t, err)
	check(c.t, reply.Err())
	return reply.Raw
}

func (c *container) info(field string) int { return numberAfter(c.t, "\n"+field+":", c.do("INFO")) }

func (c *container) keys() int { return numberAfter(c.t, ":", c.do("DBSIZE")) }

func (c *container) groupFigure(file, name string) int {
	return numberAfter(c.t, "\n"+name+" ", "\n"+readFile(c.t, c.group+"/"+file))
}

func numberAfter(t *testing.T, prefix, text string) int {
	t.Helper()
	found := regexp.MustCompile(prefix + `(\d+)`).FindStringSubmatch(text)
	if found == nil {
		t.Fatalf("no %q in %s", prefix, text)
	}
	n, _ := strconv.Atoi(found[1])
	return n
}

// fillWithBudgets adds keys of a daily limit until the server refuses one.
func (c *container) fillWithBudgets() {
	c.t.Helper()
	conn, err := c.dialUnix()
	check(c.t, err)
	defer conn.Close()
	for c.info("oom_calls") == 0 {
		const calls = 200
		var commands []byte
		prefix := fmt.Sprintf("%0900d:", time.Now().UnixNano())
		for i := range calls {
			commands = respclient.Append(commands, "CL.THROTTLE", prefix+strconv.Itoa(i), "0", "1", "86400")
		}
		check(c.t, exchange(conn, commands, calls))
	}
}

// fill adds keys of an hourly limit until the server evicts some. Long names get there sooner.
func (c *container) fill() {
	c.t.Helper()
	conn, err := c.dialUnix()
	check(c.t, err)
	defer conn.Close()
	for before := c.info("evicted_keys"); c.info("evicted_keys") == before; {
		for range 10 {
			const calls = 200
			var commands []byte
			prefix := fmt.Sprintf("%0900d:", time.Now().UnixNano())
			for i := range calls {
				commands = respclient.Append(commands, "CL.THROTTLE", prefix+strconv.Itoa(i), "0", "1", "3600")
			}
			check(c.t, exchange(conn, commands, calls))
		}
	}
}

// exchange renews the connection's deadline, since the emulator can take longer than that for a fill.
func exchange(conn *respclient.Conn, commands []byte, replies int) error {
	_ = conn.SetDeadline(time.Now().Add(2 * patience))
	_, err := conn.Write(commands)
	for ; replies > 0 && err == nil; replies-- {
		err = respclient.Skip(conn.In)
	}
	return err
}
