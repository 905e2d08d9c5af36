package consensus

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/sys/vfs"
	"github.com/cellserver/cellserver/internal/sys/vfs/vfstest"
)

// options are those of a lone member whose IDs count up.
func options(disk vfs.FS, learned *int) Options {
	ids := byte('a')
	return Options{Disk: disk, Path: "nodes.conf", Self: cluster.Node{Host: "127.0.0.1", Port: 7000}, Learn: func() { *learned++ }, NodeTimeout: func() time.Duration { return time.Second },
		NewID: func() string {
			ids++
			return strings.Repeat(string(ids-1), 40)
		}}
}

// TestAloneAcrossRestarts: what a member has said is in its file, and so is who it is; a reset forgets the one, and if hard also the other.
func TestAloneAcrossRestarts(t *testing.T) {
	t.Parallel()
	disk, learned := vfstest.NewDisk(1), 0
	m, err := Open(options(disk, &learned))
	if err != nil {
		t.Fatal(err)
	}
	_, first := m.Map()
	add := &cluster.Change{Action: cluster.AddSlots, By: first, Slots: []cluster.Range{{First: 0, Last: 9}}}
	if err := m.Change(add); err != nil || learned != 2 {
		t.Fatal(err, learned)
	}
	if err := m.Change(add); err == nil || err.Error() != "ERR Slot 0 is already busy" || learned != 2 {
		t.Error(err, learned)
	}
	disk.Crash()
	moved := options(disk, &learned)
	moved.Self.Port, moved.NewID = 7001, func() string { return strings.Repeat("z", 40) }
	m, err = Open(moved)
	if err != nil {
		t.Fatal(err)
	}
	if known, self := m.Map(); self != first || known.Owner(9) != known.Node(first) || known.Node(first).Port != 7001 {
		t.Errorf("%s has %v after a crash", self, known.Slots(self))
	}
	for _, hard := range []bool{false, true} {
		if err := m.Reset(hard); err != nil {
			t.Fatal(err)
		}
		if known, self := m.Map(); (self != first) != hard || known.Owner(9) != nil {
			t.Errorf("after a reset, hard %t, %s has %v", hard, self, known.Slots(self))
		}
	}
}

// TestNoChangeWithoutFile: while the file can't be written, the map stays as it is.
func TestNoChangeWithoutFile(t *testing.T) {
	t.Parallel()
	disk, learned := vfstest.NewDisk(1), 0
	m, err := Open(options(disk, &learned))
	if err != nil {
		t.Fatal(err)
	}
	_, self := m.Map()
	disk.FailWith(func(vfstest.Operation) error { return errors.New("broken") })
	err = m.Change(&cluster.Change{Action: cluster.AddSlots, By: self, Slots: []cluster.Range{{First: 0, Last: 9}}})
	if known, _ := m.Map(); err == nil || !strings.HasPrefix(err.Error(), "ERR The map can't be saved") || known.Owner(0) != nil {
		t.Errorf("%v; slot 0 belongs to %v", err, known.Owner(0))
	}
}

func TestForeignFile(t *testing.T) {
	t.Parallel()
	disk, learned := vfstest.NewDisk(1), 0
	if err := vfs.Replace(disk, "nodes.conf", []byte("vars currentEpoch 1 lastVoteEpoch 0\n")); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(options(disk, &learned)); err == nil || !strings.Contains(err.Error(), "nodes.conf is not a map that cellserver has written") {
		t.Error(err)
	}
}
