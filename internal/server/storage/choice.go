package storage

import (
	"fmt"
	"path/filepath"
	"time"

	"github.com/cellserver/cellserver/persistence"
)

// This file chooses the file that a start loads, or refuses the start. It changes no file before it has chosen.

// A refusal ends a start that cannot tell where the newest data is.
type refusal struct {
	reason error
	remedy string
}

func (r *refusal) Error() string { return r.reason.Error() + ". " + r.remedy }

func (r *refusal) Unwrap() error { return r.reason }

// choose sets l.order. A server that saves nothing overwrites nothing, so it is never refused.
func (l *load) choose() error {
	c := l.config
	l.files = l.store.peekFiles(c)
	l.order = l.files.order()
	if !c.Saves() {
		return nil
	}
	if persistence.CheckManifest(logPlace(c, l.store)) != nil {
		return l.refuseLostManifest()
	}
	switch {
	case l.order == unmarked:
		return l.chooseByKeys()
	case l.order == forked && !c.AppendOnly:
		return nil // this server goes on as the last one did, and leaves the AOF alone too
	case l.order == forked || l.order == copiedIn:
		return l.chooseSnapshotOrRefuse()
	}
	return nil
}

// chooseByKeys is for a snapshot without a mark. Redis does not record when it last wrote to its AOF either.
func (l *load) chooseByKeys() error {
	isSnapshotByRedis := !l.files.snapshot.ByCellserver
	if !isSnapshotByRedis && !l.order.loadsAOF(l.config) {
		return nil // it is the later file
	}
	aof, hasHadAll, err := l.replayAgainstSnapshot()
	if err != nil {
		return err
	}
	hasRedisWritten := l.files.isAOFByRedis() || aof.Throttles+aof.UndatedCalls > 0
	switch {
	case hasHadAll:
		l.order = aofAhead
	case isSnapshotByRedis && !hasRedisWritten && !l.files.hasReceipt():
		l.order = copiedIn
		return l.chooseSnapshotOrRefuse()
	}
	return nil
}

// chooseSnapshotOrRefuse is for files of which neither includes the other, unless the AOF is empty.
func (l *load) chooseSnapshotOrRefuse() error {
	aof, err := persistence.LoadLog(logPlace(l.config, l.store), l.options, persistence.Discard(l.data.KeepsString))
	if err != nil {
		return err
	}
	if aof.Entries+aof.Records > 0 || aof.Warning() != "" {
		return l.refuseSnapshot()
	}
	l.order = snapshotAhead
	return nil
}

func (l *load) refuseSnapshot() error {
	snapshot, aof := snapshotPath(l.config), aofFolder(l.config)
	if err := l.files.snapshotErr; err != nil {
		return &refusal{
			fmt.Errorf("%s cannot be read (%w), so the server cannot tell whether it is newer than the AOF in %s", snapshot, err, aof),
			fmt.Sprintf("To start from the AOF, move %s aside", snapshot),
		}
	}
	cause := "does not belong to"
	if l.order == forked {
		cause = "was saved by a server that had not loaded"
	}
	return &refusal{
		fmt.Errorf("%s (of %s) %s the AOF in %s (of %s), so each may have data that the other lacks",
			snapshot, utc(l.files.snapshot.ClockNanos), cause, aof, utc(l.files.aof.ClockNanos)),
		fmt.Sprintf("To start from the snapshot, move %[2]s aside. To start from the AOF, move %[1]s aside. "+
			"To keep the keys of both, start from the AOF, and give the snapshot to 'cellserver restore'", snapshot, aof),
	}
}

func (l *load) refuseLostManifest() error {
	c := l.config
	without := fmt.Sprintf("To start empty, since there is no usable %s", snapshotPath(c))
	if l.files.snapshotErr == nil {
		without = fmt.Sprintf("To start from %s, without any change since %s", snapshotPath(c), utc(l.files.snapshot.ClockNanos))
	}
	return &refusal{
		fmt.Errorf("%s is missing, although that folder has other files of an AOF", filepath.Join(aofFolder(c), c.AppendFilename+".manifest")),
		fmt.Sprintf("To start from the AOF, put the manifest back, or write a new one as docs/operate/persistence.md#a-lost-manifest shows. "+
			"%s, move %s aside", without, aofFolder(c)),
	}
}

func utc(nanos int64) string { return time.Unix(0, nanos).UTC().Format(time.DateTime + " UTC") }

// confirmChoice writes a receipt, with which the next start chooses alike if this one is killed.
func (l *load) confirmChoice() {
	if !l.config.Saves() {
		return
	}
	mark := l.files.mark()
	switch {
	case l.order == snapshotAhead:
		mark = persistence.AOFMark{Relation: persistence.AfterAOF, Stamp: l.files.aof}
	case l.order == noAOF:
		mark = persistence.AOFMark{}
	case l.order != filesAgree && l.order.loadsAOF(l.config):
		mark = persistence.AOFMark{Relation: persistence.WithAOF} // any AOF is ahead of that stamp
	}
	l.store.writeReceipt(l.config, mark)
}
