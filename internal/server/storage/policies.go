package storage

import (
	"fmt"
	"path/filepath"
	"strings"
	"sync/atomic"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/policy"
	"github.com/cellserver/cellserver/internal/sys/bounded"
	"github.com/cellserver/cellserver/internal/sys/longlock"
	"github.com/cellserver/cellserver/internal/sys/vfs"
	"github.com/cellserver/cellserver/persistence"
)

// This file keeps a copy of the policies in force in dir, so that a start can be a reload like any other.
// The copy is a header and the stored form of a policy.Set. docs/dev/decisions/0041-kept-policies.md has the reasons.

// KeptPoliciesName is the name of the copy.
const KeptPoliciesName = "kept-policies.conf"

const (
	keptTitle        = "# The policies in force. The server writes this file: edit the policy-file instead.\n"
	keptHeaderFormat = "# policy-file %q dir %q stopped %d\n"
	maxKeptBytes     = persistence.MaxPoliciesBytes + 64<<10 // with the header's two paths
	unknownNanos     = -1
)

// keptPolicies is the content of a copy.
type keptPolicies struct {
	file, dir string
	// stoppedNanos is what dataNanos returned when the server stopped, or unknownNanos while it runs and after a crash.
	stoppedNanos int64
	stored       string
}

func keptPath(dir string) string { return filepath.Join(dir, KeptPoliciesName) }

// isOf reports whether the copy was made of the configured policy file. Its path may be the same from the root, or from
// dir, which may have moved. Links are not followed, because a deployment turns them to replace the file.
func (k *keptPolicies) isOf(c *config.Config) bool {
	file := filepath.Clean(c.Path(c.PolicyFile))
	fromDir, err := filepath.Rel(k.dir, k.file)
	return file == filepath.Clean(k.file) || err == nil && file == filepath.Join(c.Dir, fromDir)
}

// dataNanos returns the clock of the last write to the snapshot or the AOF, which is 0 without either, or unknownNanos.
func dataNanos(disk vfs.FS, c *config.Config) int64 {
	aof, aofErr := persistence.PeekAOF(placeOn(disk, c))
	snapshot, snapshotErr := persistence.PeekSnapshot(disk, snapshotPath(c))
	for _, err := range []error{aofErr, snapshotErr} {
		if err != nil && !isMissing(err) {
			return unknownNanos
		}
	}
	return max(aof.ClockNanos, snapshot.ClockNanos)
}

// ReadKeptPolicies returns the policies that were last in force under that configuration, or nil. An error says why a
// copy that is there does not count. It writes nothing, and needs no lock.
func ReadKeptPolicies(disk vfs.FS, c *config.Config) (*policy.Set, error) {
	if c.PolicyFile == "" || !c.Saves() {
		return nil, nil // the directory may be another server's
	}
	path := keptPath(c.Dir)
	file, err := disk.Open(path)
	if isMissing(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer file.Close()
	content, err := bounded.ReadAll(file, maxKeptBytes)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	var k keptPolicies
	_, header, _ := strings.Cut(string(content), "\n")
	if _, err := fmt.Sscanf(header, keptHeaderFormat, &k.file, &k.dir, &k.stoppedNanos); err != nil {
		return nil, fmt.Errorf("%s is damaged: its second line does not name the policy file", path)
	}
	if !k.isOf(c) {
		return nil, nil
	}
	// A release that keeps no copy may have applied other policies since.
	if k.stoppedNanos != unknownNanos && dataNanos(disk, c) > k.stoppedNanos {
		return nil, fmt.Errorf("%s is outdated: another server has saved data in that folder since", path)
	}
	return policy.ParseStored(path, string(content))
}

// policyCopy is what a store knows of its copy.
type policyCopy struct {
	writing longlock.Mutex
	last    keptPolicies          // that it has tried to write; the zero value: it keeps none
	err     atomic.Pointer[error] // of that try; nil: it has succeeded
}

// KeepPolicies makes the copy durable, unless it is up to date, and reports whether a restart would find these policies.
// They are those of a file, in their stored form. Call it regularly, since that repeats a write that has failed, and
// follows CONFIG SET.
func (s *Store) KeepPolicies(file, stored string) (isKept bool) {
	s.policies.writing.Lock()
	defer s.policies.writing.Unlock()
	return s.keepPolicies(keptPolicies{file: file, stoppedNanos: unknownNanos, stored: stored})
}

// ClosePolicies records in the copy how far the data has come. Call it after the last write of data, and before UnlockDir.
func (s *Store) ClosePolicies() {
	s.policies.writing.Lock()
	defer s.policies.writing.Unlock()
	if next := s.policies.last; next.dir != "" && !s.abandoned.Load() {
		s.Snapshots.wait() // a BGSAVE that finished later would pass for another server's
		next.stoppedNanos = dataNanos(s.Disk, s.Config())
		s.keepPolicies(next)
	}
}

func (s *Store) keepPolicies(next keptPolicies) (isKept bool) {
	p, c := &s.policies, s.Config()
	if next.dir = c.Dir; !c.Saves() {
		next = keptPolicies{}
	}
	if left := p.last.dir; left != "" && left != next.dir { // nothing would keep that copy up to date
		err := s.withLock(left, func() error { return s.Disk.Remove(keptPath(left)) })
		if err != nil && !isMissing(err) {
			s.Log.Warning("Could not remove %s, which this server no longer updates: %v", keptPath(left), err)
		}
	}
	var err error
	if next.dir != "" && (next != p.last || p.err.Load() != nil) {
		content := keptTitle + fmt.Sprintf(keptHeaderFormat, next.file, next.dir, next.stoppedNanos) + next.stored
		err = s.withLock(next.dir, func() error { return vfs.Replace(s.Disk, keptPath(next.dir), []byte(content)) })
	}
	isRetry := next == p.last && p.err.Load() != nil
	p.last = next
	if err != nil {
		if p.err.Store(&err); !isRetry {
			s.Log.Warning("Could not save the policies in force, so a restart may not have them: %v", err)
		}
		return false
	}
	if p.err.Store(nil); isRetry {
		s.Log.Notice("The policies in force are saved in %s again", keptPath(next.dir))
	}
	return next.dir != ""
}

// withLock changes a directory, unless another process has its lock.
func (s *Store) withLock(dir string, change func() error) error {
	release, err := s.dirs.acquire(s.Disk, dir)
	if err != nil {
		return err
	}
	defer release()
	return change()
}

// PoliciesError returns why the copy is not that of the policies in force, or nil.
func (s *Store) PoliciesError() error {
	if err := s.policies.err.Load(); err != nil {
		return *err
	}
	return nil
}
