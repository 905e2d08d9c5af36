//go:build unix

package testenv

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"
)

// sleepers starts a grandchild, which holds the standard output for as long as it lives.
const sleepers = "sleep 600 & echo started; wait"

// started starts a command and waits for its first line.
func started(t *testing.T, command *exec.Cmd) (output *os.File) {
	t.Helper()
	output, end, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer end.Close()
	command.Stdout = end
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	if line, err := bufio.NewReader(output).ReadString('\n'); line != "started\n" {
		t.Fatalf("%q, %v", line, err)
	}
	return output
}

// expectEnd waits until no process holds the other end of a pipe.
func expectEnd(t *testing.T, output *os.File) {
	t.Helper()
	defer output.Close()
	output.SetDeadline(time.Now().Add(time.Minute))
	if _, err := io.ReadAll(output); err != nil {
		t.Error("a process is left:", err)
	}
}

func TestKilledTestLeavesNoProcess(t *testing.T) {
	const isChild = "CELLSERVER_TEST_CHILD"
	if os.Getenv(isChild) != "" {
		stopped := Command("sh", "-c", "trap '' HUP; echo started; exec sleep 600")
		stopped.Stderr = os.Stdout
		started(t, stopped)
		stopped.Process.Signal(syscall.SIGSTOP)
		running := Command("sh", "-c", sleepers)
		running.Stdout = os.Stdout
		fmt.Println(running.Run())
		return
	}
	child := Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), isChild+"=1")
	output := started(t, child)
	child.Process.Kill()
	child.Wait()
	expectEnd(t, output)
}

func TestEndWithTest(t *testing.T) {
	var output *os.File
	command := Command("sh", "-c", sleepers)
	t.Run("start", func(t *testing.T) {
		EndWithTest(t, command)
		output = started(t, command)
	})
	expectEnd(t, output)
	command.Wait()
}
