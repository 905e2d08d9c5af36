//go:build unix

package testenv

import (
	"cmp"
	"io"
	"os/exec"
	"sync"
	"syscall"
	"testing"
)

// A group is a process group. Its leader is a shell that kills the group when its input ends, which
// happens at the latest when this process does. Unlike Pdeathsig, that reaches grandchildren too,
// such as nginx's workers.
type group struct {
	leader *exec.Cmd
	input  io.Closer
}

func startGroup() (*group, error) {
	// The kernel sends SIGHUP to an orphaned group that has a stopped member.
	leader := exec.Command("/bin/sh", "-c", `trap '' HUP; read -r line; kill -s KILL 0`)
	leader.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	input, err := leader.StdinPipe()
	if err != nil {
		return nil, err
	}
	return &group{leader, input}, leader.Start()
}

func (g *group) add(command *exec.Cmd) {
	command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pgid: g.leader.Process.Pid}
}

var sharedGroup = sync.OnceValues(startGroup)

func endWithProcess(command *exec.Cmd) {
	g, err := sharedGroup()
	if err != nil {
		command.Err = cmp.Or(command.Err, err) // Start returns it
		return
	}
	g.add(command)
}

// EndWithTest has a command, and all that it leaves running, killed as soon as the test ends.
// Call it before the command starts.
func EndWithTest(t testing.TB, command *exec.Cmd) {
	t.Helper()
	g, err := startGroup()
	if err != nil {
		t.Fatal(err)
	}
	g.add(command)
	t.Cleanup(func() {
		g.input.Close()
		_ = g.leader.Wait() // the error says that it was killed
	})
}
