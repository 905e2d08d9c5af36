package harness

import (
	"os"
	"os/exec"
	"testing"

	"golang.org/x/sys/unix"
)

// StartWithFullPipe starts a command whose output goes to a pipe that is full, and that nobody reads.
// The channel is closed when it has ended.
func StartWithFullPipe(t *testing.T, command *exec.Cmd) chan struct{} {
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer writer.Close()
	size, err := unix.FcntlInt(writer.Fd(), unix.F_GETPIPE_SZ, 0)
	if err == nil {
		_, err = writer.Write(make([]byte, size))
	}
	if command.Stdout, command.Stderr = writer, writer; err == nil {
		err = command.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() {
		_ = command.Wait() // ProcessState tells how it ended
		close(ended)
	}()
	t.Cleanup(func() {
		_ = command.Process.Kill() // fails only where it has ended
		<-ended
		reader.Close()
	})
	return ended
}
