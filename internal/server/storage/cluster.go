package storage

import (
	"errors"
	"fmt"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/replication/revision"
	"github.com/cellserver/cellserver/persistence"
)

// This file has what a node of a cluster needs to know of its files.

// ClockOfFiles returns the last time in the files that Load will read, or 0.
func (s *Store) ClockOfFiles(c *config.Config) int64 {
	files := s.peekFiles(c)
	if files.order().loadsAOF(c) && persistence.IsClock(files.aof.ClockNanos) {
		return files.aof.ClockNanos
	}
	// The step undoes the rounding of Redis's time. The load reports damage.
	return max(0, files.snapshot.ClockNanos-int64(clockStep))
}

// SavedRevision returns a revision that the next start would find, if it knows one.
func (s *Store) SavedRevision() (saved revision.Revision, known bool) {
	switch aof, last := s.aof.Load(), s.Snapshots.revision.Load(); {
	case s.IsLoading():
		return saved, false
	case aof != nil:
		saved = aof.SavedRevision()
		return saved, !saved.IsZero() || s.Stream.Revision().IsZero()
	case last != nil:
		return *last, true
	case s.includesAOF(s.Config()): // it is off, and the next start may load either file
		return saved, true
	}
	s.Snapshots.mu.Lock()
	defer s.Snapshots.mu.Unlock()
	return s.Snapshots.found.Revision, true
}

// adviseOnDamage gives the error of a load the advice for a node whose keys are on other nodes too.
func (l *load) adviseOnDamage(err error) error {
	refused, isRefusal := errors.AsType[*refusal](err)
	if !isRefusal && !errors.Is(err, persistence.ErrDamage) {
		return err
	}
	if !l.config.ClusterEnabled || !l.store.HasCopiesInCluster() {
		return err
	}
	advice := fmt.Sprintf("Other nodes of the cluster have these keys. On this node only, move %s and %s aside, keep %s, and "+
		"start it again: it then copies from the node that has the most", l.config.AppendDirname, l.config.DBFilename, l.config.ClusterConfigFile)
	if isRefusal {
		refused.remedy = advice
		return refused
	}
	if damage, ok := errors.AsType[*persistence.DamageError](err); ok {
		damage.Advice = advice
		return damage
	}
	return fmt.Errorf("%w. %s", err, advice)
}

// warnOfOtherDatabases logs the keys that a node has loaded, and that none of its ports serves.
func (l *load) warnOfOtherDatabases() {
	if others := l.keys() - l.data.Len(0); others > 0 && l.config.ClusterEnabled && !l.config.HasStandalonePort() {
		l.store.Log.Warning("%d keys are in other databases than 0, which a cluster serves only on standalone-port. "+
			"Set that port on all nodes, and keep to one master", others)
	}
}
