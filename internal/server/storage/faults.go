package storage

import (
	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/persistence"
)

// This file says what a failing disk means for commands.

// IsFailing reports whether the AOF or the snapshots that the configuration asks for can't be written.
func (s *Store) IsFailing(c *config.Config) bool {
	aof := s.aof.Load()
	return s.snapshotsFail(c) || aof != nil && aof.Err() != nil
}

func (s *Store) snapshotsFail(c *config.Config) bool {
	return s.Snapshots.failed.Load() && len(c.Save) > 0
}

// DiskTrouble returns why all writes must be refused, as the reply to them, or nil. That takes a
// setting which puts durability before decisions.
func (s *Store) DiskTrouble(c *config.Config) error {
	if aof := s.aof.Load(); aof != nil && c.AppendFsync == persistence.Always.String() {
		if err := aof.Err(); err != nil {
			return argv.ReplyError(persistence.Misconfigured(err))
		}
	}
	if c.StopWritesOnBGSaveError && s.snapshotsFail(c) {
		return errSnapshotBroken
	}
	return nil
}

const errSnapshotBroken = argv.ReplyError("MISCONF Redis is configured to save RDB snapshots, but it's currently unable to persist to disk. " +
	"Commands that may modify the data set are disabled, because this instance is configured to report errors during writes if RDB snapshotting fails " +
	"(stop-writes-on-bgsave-error option). Please check the Redis logs for details about the RDB error.")

// SnapshotTrouble returns why a server without an AOF must refuse changes to callers, as the reply to
// them, or nil. Not even a shutdown could save them. An explicit stop-writes-on-bgsave-error no accepts
// that.
func (s *Store) SnapshotTrouble(c *config.Config) error {
	if s.snapshotsFail(c) && !c.Given("stop-writes-on-bgsave-error") {
		return errChangeUnsaved
	}
	return nil
}

const errChangeUnsaved = argv.ReplyError("MISCONF Errors writing the RDB snapshot, and there is no AOF, " +
	"so this change could not be saved. The server log has the cause.")

// Forgets reports whether a crash now could lose changes that have been answered.
func (s *Store) Forgets(c *config.Config) bool {
	aof := s.aof.Load()
	return !c.AppendOnly || c.AppendFsync != persistence.Always.String() || aof != nil && aof.Trouble() != nil
}
