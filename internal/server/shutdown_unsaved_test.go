package server

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/sys/vfs/vfstest"
)

// refuseWrites makes a disk read-only.
func refuseWrites(op vfstest.Operation) error {
	switch op.Kind {
	case vfstest.OpOpen, vfstest.OpList, vfstest.OpRead, vfstest.OpSync:
		return nil
	}
	return syscall.EROFS
}

// A server that cannot write stays up only if stopping would lose something.
func TestStopOnReadOnlyDisk(t *testing.T) {
	parallel(t)
	const long, short = "CL.THROTTLE long 9 1 3600", "CL.THROTTLE short 9 1 2"
	const withAOF, withSnapshots, both, never = "yes", "no", "yes no", ""
	for _, row := range []struct {
		steps  []string
		endsIf string // appendonly has one of these values
	}{
		{[]string{"start read-only"}, both},
		{[]string{"start read-only", short}, withAOF},
		{[]string{"start read-only", long}, never},
		{[]string{"start read-only", long, "wait"}, both},
		{[]string{"start read-only", long, "wait", short}, withAOF},
		{[]string{"start", long, "stop", "start read-only"}, both},
		{[]string{"start", long, "stop", "start read-only", short}, withAOF},
		{[]string{"start", long, "stop", "start read-only", long}, never},
		{[]string{"start", long, "SAVE", "turn read-only", "FLUSHALL"}, never},
		{[]string{"start", long, "stop", "start read-only", "lose the snapshot"}, never},
		{[]string{"start", long, "SAVE", "turn read-only"}, both},
		{[]string{"start", long, "SAVE", "turn read-only", short}, withAOF},
		{[]string{"start", long, "SAVE", "fill the disk", short, "record an offset"}, withAOF},
		{[]string{"start", long, "SAVE", "turn read-only", long}, never},
		{[]string{"start", long, "turn read-only"}, withAOF},
	} {
		for _, appendOnly := range []string{withAOF, withSnapshots} {
			t.Run(appendOnly+": "+strings.Join(row.steps, ", "), func(t *testing.T) {
				inFakeTime(t, func(t *testing.T) {
					d := &diskServer{t: t, disk: vfstest.NewDisk(1), configure: func(c *Config) {
						c.Dir, c.Shards, c.Save = ".", 2, []config.SavePoint{{Seconds: 1 << 20, Changes: 1}}
						if c.ClusterEnabled = false; appendOnly == withSnapshots {
							onlySnapshots(c)
						}
					}}
					for _, step := range row.steps {
						d.take(step)
					}
					if ends, want := d.mayEnd("SHUTDOWN"), strings.Contains(row.endsIf, appendOnly); ends != want {
						t.Errorf("the server ends: %t, want %t", ends, want)
					}
					ends := d.endsSoon()
					d.end()
					if err := <-d.served; ends && err != ErrServerClosed {
						t.Error("the server ends with an error:", err)
					}
				})
			})
		}
	}
}

// take takes a step of TestStopOnReadOnlyDisk. Any other than those below is a command.
func (d *diskServer) take(step string) {
	switch step {
	case "start":
		d.start()
	case "start read-only":
		d.startFailing(refuseWrites)
	case "turn read-only":
		d.disk.FailWith(refuseWrites)
	case "fill the disk":
		d.fail(vfstest.OpWrite)
	case "stop":
		d.end()
	case "wait":
		setTime(d.Server, frozenTime(d.t).Add(2*time.Hour))
	case "lose the snapshot":
		d.disk.FailWith(nil)
		if err := d.disk.Remove(d.config().DBFilename); err != nil {
			d.t.Fatal(err)
		}
		d.disk.FailWith(refuseWrites)
	case "record an offset":
		if aof := d.store.AOF(); aof != nil {
			aof.RecordOffset(1)
			aof.Flush()
		}
	default:
		if reply := dial(d.t, d.Server).run(step); strings.HasPrefix(reply, "-") && !strings.Contains(reply, "is in effect") {
			d.t.Errorf("%s: %s", step, reply)
		}
	}
}
