package plansync

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/cellserver/cellserver/internal/sys/cgroup"
)

// GCPercent is the setting of Go's collector that the estimates below assume. Collecting so often
// is cheap, because the rows hold no pointers.
const GCPercent = 25

// These estimates lie above what BenchmarkSyncMemory in compat_test/process measures.
const (
	// rowBytes is what the sync takes for a row, beside one and a half times the cells that it uses.
	rowBytes = 100
	// Replies, caches and their garbage take workBytesPerRow for the first rows, up to maxWorkBytes.
	workBytesPerRow, maxWorkBytes = 8 << 10, 16 << 20

	// keyBytes is what a server takes for a customer, beside one and a half times the id and values.
	keyBytes = 100
	// Its buffers for the AOF and replicas take bufferBytesPerKey for the first keys, up to maxBufferBytes.
	bufferBytesPerKey, maxBufferBytes = 512, 8 << 20
	// Its replies leave workBytesPerRow of garbage, up to a share of its container and maxGarbageBytes.
	garbageShare, maxGarbageBytes = 16, 32 << 20

	// The CSV reader holds copiesOfRow copies of a row while its buffers grow, and cellBytes for a cell.
	copiesOfRow, cellBytes = 6, 100
	// longRowBytes is the length from which that matters.
	longRowBytes = 128 << 10
)

// A volume is a number of rows, and the length of the cells in them that the sync uses.
type volume struct{ rows, bytes int64 }

func (v *volume) add(id string, values ...string) {
	v.rows++
	v.bytes += int64(len(id))
	for _, value := range values {
		v.bytes += int64(len(value))
	}
}

func (v volume) bytesInSync() int64 {
	return v.rows*rowBytes + v.bytes*3/2 + min(v.rows*workBytesPerRow, maxWorkBytes)
}

func (v volume) bytesInServer() int64 {
	return v.rows*keyBytes + v.bytes*3/2 + min(v.rows*bufferBytesPerKey, maxBufferBytes)
}

// A shortage is the error of a sync that does not fit into its container.
type shortage struct{ error }

func isShortage(err error) bool { return errors.As(err, &shortage{}) }

// A guard keeps a sync within the memory that its control group has left. See doc.go.
type guard struct {
	root fs.FS // nil: there is no limit
	// start is the headroom before the sync took any of it.
	start cgroup.Headroom
	file  volume
	// maxFile is maxRows and maxUsedBytes, which hold without a control group too.
	maxFile volume
	steps   int
	// keptBytes is the estimate for the rows that are in memory, and not only counted.
	keptBytes int64
}

func newGuard(root fs.FS) *guard {
	g := &guard{root: root, maxFile: volume{maxRows, maxUsedBytes}}
	g.start = g.headroom()
	return g
}

func (g *guard) headroom() cgroup.Headroom {
	if g.root == nil {
		return cgroup.Headroom{}
	}
	return cgroup.ReadHeadroom(g.root)
}

// bytesToCompare is what the group needs until the first change, for the rows that have been counted.
func (g *guard) bytesToCompare() int64 {
	need := g.file.bytesInSync()
	if g.start.IsShared {
		need += min(g.file.rows*workBytesPerRow, g.start.LimitBytes/garbageShare, maxGarbageBytes)
	}
	return need
}

func (g *guard) fitsFile() bool { return g.bytesToCompare() <= g.start.SpareBytes() }

// step is called for each row or reply. Once in each batch of them, it fails if the group has no
// memory to spare.
func (g *guard) step() error {
	g.steps++
	if g.steps%batchSize != 0 {
		return nil
	}
	return g.checkFor(volume{})
}

// checkFor fails unless there is room now for a server in the group to store these customers. The
// user sync may not ask a server where it runs, so any other process is taken for one.
func (g *guard) checkFor(stored volume) error {
	now, need := g.headroom(), int64(0)
	if now.IsShared {
		need = stored.bytesInServer()
	}
	if need > now.SpareBytes() {
		return shortage{fmt.Errorf("the container, with a limit of %d MiB, is %d MiB short of memory: %s",
			mebibytes(now.LimitBytes), mebibytes(need-now.SpareBytes()), g.advice(now))}
	}
	return nil
}

// refuseFile returns the error for a file that has been counted to its end, and does not fit.
func (g *guard) refuseFile() error {
	return shortage{fmt.Errorf("the container, with a limit of %d MiB, has too little memory to spare (%d MiB at the start): %s",
		mebibytes(g.start.LimitBytes), max(g.start.SpareBytes(), 0)>>20, g.advice(g.start))}
}

// programBytes covers the program without any row, and the largest reserve of a cgroup.Headroom.
const programBytes = 32 << 20

func (g *guard) advice(h cgroup.Headroom) string {
	need := fmt.Sprintf("%d rows need about %d MiB", g.file.rows, mebibytes(g.bytesToCompare()))
	if h.IsShared {
		need += fmt.Sprintf(", and up to %d MiB more if a server in this container stores them", mebibytes(g.file.bytesInServer()))
	}
	return fmt.Sprintf("%s; split the file, or run the sync alone in a container of at least %d MiB",
		need, mebibytes(programBytes+g.file.bytesInSync()))
}

// mebibytes rounds up.
func mebibytes(bytes int64) int64 { return (bytes + 1<<20 - 1) >> 20 }
