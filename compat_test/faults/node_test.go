//go:build linux

package faulttest

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/respclient"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

const (
	password = "secret"
	maxNodes = 8 // in one test: each has its users on all others
)

// A node is a server with its directory, through all its restarts. Only dial and starts may be
// used outside the test's goroutine.
type node struct {
	c      *cluster
	name   string // also its masteruser
	shard  int
	binary string
	config []string
	dir    string
	bindIP string // where clients reach it
	ip     string // that it announces
	// hostname, if set, is a second IP that always leads to this node. To the server it acts like
	// a name that follows a pod, and it needs no DNS.
	hostname string

	id      string
	starts  atomic.Int32
	process *exec.Cmd // nil: stopped
	exited  chan struct{}
	conn    *respclient.Conn
}

func (n *node) String() string { return n.name }

// launch starts the process without waiting for it.
func (n *node) launch() {
	c := n.c
	lines := []string{
		"bind " + n.bindIP, fmt.Sprint("port ", c.network.port),
		"metrics-bind " + n.bindIP, fmt.Sprint("metrics-port ", c.httpPort),
		fmt.Sprintf("dir %q", n.dir), `save ""`, "shards 2",
		"requirepass " + password, "masterauth " + password, "masteruser " + n.name,
		"cluster-enabled yes", fmt.Sprint("cluster-node-timeout ", nodeTimeout.Milliseconds()),
		"cluster-announce-ip " + n.ip, fmt.Sprintf("cluster-announce-hostname %q", n.hostname),
	}
	for i := range maxNodes {
		lines = append(lines,
			fmt.Sprintf("user node%d on >%s +psync +replconf +ping +cluster|bus", i, password),
			fmt.Sprintf("user migrate-node%d on >%s ~* +@all", i, password))
	}
	conf := filepath.Join(c.dir, n.name+".conf")
	must(c.t, os.WriteFile(conf, []byte(strings.Join(append(lines, n.config...), "\n")), 0o600))
	must(c.t, os.MkdirAll(n.dir, 0o700))
	out, err := os.OpenFile(n.logPath(), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	must(c.t, err)
	defer out.Close()

	cmd, exited := testenv.Command(n.binary, conf), make(chan struct{})
	cmd.Stdout, cmd.Stderr = out, out
	n.starts.Add(1)
	must(c.t, cmd.Start())
	n.process, n.exited = cmd, exited
	go func() {
		_ = cmd.Wait() // the status is in cmd.ProcessState
		close(exited)
	}()
}

func (n *node) start() { n.startAt(n.ip) }

// startAt starts the node on an address, and waits until it answers.
func (n *node) startAt(ip string) {
	n.ip = ip
	n.c.network.assign(ip, n)
	n.launch()
	eventually(n.c.t, n.name+" to start", func() error {
		_, loading := n.try("DBSIZE")
		reply, err := n.try("CLUSTER MYID")
		n.id = reply.Text
		return errors.Join(loading, err)
	})
	n.c.step("%v (%.8s) started at %s", n, n.id, ip)
}

func (n *node) signal(s syscall.Signal) {
	n.c.step("%v gets signal %d (%v)", n, s, s)
	must(n.c.t, n.process.Process.Signal(s))
}

// wait waits for the process to exit, and returns its exit code.
func (n *node) wait() int {
	select {
	case <-n.exited:
	case <-time.After(timeout):
		n.c.t.Fatalf("%v does not exit", n)
	}
	code := n.process.ProcessState.ExitCode()
	n.process = nil
	n.disconnect()
	n.c.network.vacate(n.ip, refusing)
	return code
}

// stop ends nodes at the same moment.
func stop(s syscall.Signal, nodes ...*node) {
	for _, n := range nodes {
		n.signal(s)
	}
	for _, n := range nodes {
		if code := n.wait(); s == syscall.SIGTERM && code != 0 {
			n.c.t.Errorf("%v exits with %d after SIGTERM", n, code)
		}
	}
}

func kill(nodes ...*node) { stop(syscall.SIGKILL, nodes...) }

func (n *node) wipe() {
	n.c.step("%v loses its disk", n)
	must(n.c.t, os.RemoveAll(n.dir))
}

func (n *node) logPath() string { return filepath.Join(n.c.dir, n.name+".log") }

func (n *node) log() string {
	text, err := os.ReadFile(n.logPath())
	must(n.c.t, err)
	return string(text)
}

// dial returns an authenticated connection.
func (n *node) dial() (*respclient.Conn, error) {
	socket, err := net.DialTimeout("tcp", n.c.network.address(n.bindIP), timeout)
	if err != nil {
		return nil, err
	}
	conn := respclient.New(socket)
	conn.SetDeadline(time.Now().Add(timeout))
	reply, err := conn.Do("AUTH", password)
	if err = errors.Join(err, reply.Err()); err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}

func (n *node) disconnect() {
	if n.conn != nil {
		n.conn.Close()
		n.conn = nil
	}
}

// try sends a command on a connection that stays open. An error reply is an error too.
func (n *node) try(format string, args ...any) (reply respclient.Reply, err error) {
	select {
	case <-n.exited:
		n.c.t.Fatalf("%v has exited", n)
	default:
	}
	if n.conn == nil {
		if n.conn, err = n.dial(); err != nil {
			return reply, fmt.Errorf("%v: %w", n, err)
		}
	}
	command := fmt.Sprintf(format, args...)
	n.conn.SetDeadline(time.Now().Add(timeout))
	if reply, err = n.conn.Do(strings.Fields(command)...); err != nil {
		n.disconnect()
	}
	if err = errors.Join(err, reply.Err()); err != nil {
		return reply, fmt.Errorf("%v: %s: %w", n, command, err)
	}
	return reply, nil
}

// do repeats a command until it succeeds, as an operator does during an election.
func (n *node) do(format string, args ...any) (reply respclient.Reply) {
	n.c.t.Helper()
	eventually(n.c.t, "a command to succeed", func() (err error) {
		reply, err = n.try(format, args...)
		return err
	})
	return reply
}

// reports returns an error unless the reply to a command contains all the texts.
func (n *node) reports(command string, texts ...string) error {
	reply, err := n.try("%s", command)
	for _, text := range texts {
		if err == nil && !strings.Contains(reply.Raw, text) {
			err = fmt.Errorf("%v: %s lacks %q", n, command, text)
		}
	}
	return err
}

func (n *node) stateOK() error { return n.reports("CLUSTER INFO", "cluster_state:ok") }

// ready asks the readiness probe.
func (n *node) ready() error {
	client := http.Client{Timeout: timeout, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Get(fmt.Sprintf("http://%s:%d/readyz", n.bindIP, n.c.httpPort))
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%v is not ready: %s", n, body)
	}
	return err
}

func (n *node) meet(others ...*node) {
	n.c.step("%v meets %v", n, others)
	for _, other := range others {
		n.do("CLUSTER MEET %s %d", other.ip, n.c.network.port)
	}
}
