package consensus

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"strconv"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/consensus/raftlog"
)

// This file has the directory in which raft keeps its log, its vote and its snapshots.

const (
	storeFile = "log.db"
	// lockTimeout is how long to wait for a process that still has the store open while it exits.
	lockTimeout = 2 * time.Second
)

// openStore opens the log and reads all of it, so that damage stops the start instead of a running node.
func openStore(folder string) (store *raftlog.Store, err error) {
	err = catchPanic(func() (err error) {
		store, err = raftlog.Open(filepath.Join(folder, storeFile), lockTimeout)
		if err != nil {
			return err
		}
		index, err := store.LastIndex()
		for ; err == nil && index > 0; index-- {
			err = store.GetLog(index, new(raft.Log))
		}
		if errors.Is(err, raft.ErrLogNotFound) { // a snapshot has replaced the rest
			return nil
		}
		return err
	})
	if err != nil && store != nil {
		_ = store.Close()
		return nil, err
	}
	return store, err
}

// catchPanic returns a panic of do as an error. That is how bbolt and raft report most damage, and a
// file that was cut short faults where it is mapped.
func catchPanic(do func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("%v", cause)
		}
	}()
	return do()
}

// explainStore adds the file and the remedy to an error from opening the directory.
func explainStore(folder string, err error) error {
	file := filepath.Join(folder, storeFile)
	var system syscall.Errno
	switch {
	case errors.Is(err, bolterrors.ErrTimeout):
		return fmt.Errorf("%s is locked by another process: stop that, or give each node its own dir or cluster-config-file", file)
	case errors.As(err, &system):
		return fmt.Errorf("%s can't be used (%w): check the permissions and the free space of %s", file, err, folder)
	}
	return fmt.Errorf("%s or a snapshot beside it is damaged (%w): move %s away and start again, "+
		"and the node will keep its ID and keys and get the Raft log from the others", file, err, folder)
}

// removeStore deletes what an earlier group has left, unless another process is using it.
func removeStore(folder string) error {
	switch store, err := openStore(folder); {
	case err == nil:
		_ = store.Close()
	case errors.Is(err, bolterrors.ErrTimeout):
		return explainStore(folder, err)
	}
	return os.RemoveAll(folder)
}

// replayLog returns the map that the node's whole log leads to, including entries that it does not
// know to be committed, and the term of the last entry. known is a committed map.
func (g *group) replayLog(known *cluster.Topology) (t *cluster.Topology, term uint64) {
	replay := newMachine(func(*cluster.Topology) {}, g.log)
	if replay.state, _ = g.machine.latest(); known.Index > replay.state.Index {
		replay.state = known
	}
	first, _ := g.store.FirstIndex() // 0 after an error, like an empty log
	last, _ := g.store.LastIndex()
	for index := max(first, replay.state.Index+1); index <= last; index++ {
		var entry raft.Log
		if g.store.GetLog(index, &entry) == nil && entry.Type == raft.LogCommand {
			replay.Apply(&entry)
		}
	}
	term, _ = strconv.ParseUint(g.raft.Stats()["last_snapshot_term"], 10, 64)
	if entry := new(raft.Log); g.store.GetLog(last, entry) == nil {
		term = max(term, entry.Term)
	}
	return replay.state, term
}

// rejoinWithoutLog keeps a node that has lost its log out of Raft until the others have committed an
// entry without it. Then a majority has all that this node has ever acknowledged, and it can no longer
// help an outdated leader or candidate.
func (m *Member) rejoinWithoutLog(g *group) {
	m.options.Log(fmt.Sprintf("%s lacks entries that this node has had: it waits for a majority of voters among the "+
		"other nodes. If there is none, send CLUSTER FAILOVER TAKEOVER", g.folder))
	for ; g.ctx.Err() == nil; g.wait(askLeaderEvery) {
		if m.askAnyone(g.ctx, &cluster.Change{Action: cluster.Resume, By: g.self}) == nil {
			g.stream.suspended.Store(false)
			return
		}
	}
}
