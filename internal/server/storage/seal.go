package storage

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/sys/bounded"
	"github.com/cellserver/cellserver/internal/sys/vfs"
)

// This file keeps a replica's proof that it is complete, which package server calls a seal, across a
// restart. The seal's file has it in the first line, and then the names and sizes of the files that it is
// true of. So it is void if somebody has removed or replaced those.

// maxSealBytes is the largest file of a seal. It has room for all files that an AOF's manifest can name.
const maxSealBytes = 8 << 20

func sealPath(c *config.Config) string { return c.Path(c.ClusterConfigFile) + ".seal" }

// SaveSeal keeps a seal, if that is not empty and the files have all keys. It must follow a CloseLog and
// an AtEnd that have both succeeded.
func (s *Store) SaveSeal(seal string) error {
	c := s.Config()
	isSaved := s.HasCompleteAOF() || (s.aof.Load() == nil && s.Snapshots.upToDate())
	if seal == "" || !isSaved || s.abandoned.Load() {
		_ = s.Disk.Remove(sealPath(c)) // an old one is void or still true
		return nil
	}
	return vfs.Replace(s.Disk, sealPath(c), []byte(seal+"\n"+s.listFiles(c)))
}

// LoadSeal returns the seal of the files that Load is about to read, or "".
func (s *Store) LoadSeal() string {
	c := s.Config()
	if !c.ClusterEnabled {
		return ""
	}
	file, err := s.Disk.Open(sealPath(c))
	if err != nil {
		return ""
	}
	defer file.Close()
	content, _ := bounded.ReadAll(file, maxSealBytes) // an unreadable seal proves nothing
	if seal, files, _ := strings.Cut(string(content), "\n"); files == s.listFiles(c) {
		return seal
	}
	return ""
}

// RemoveSeal returns nil once no later start can find the seal.
func (s *Store) RemoveSeal() error {
	path := sealPath(s.Config())
	return errors.Join(s.Disk.Remove(path), s.Disk.SyncDir(filepath.Dir(path)))
}

// listFiles describes what a start with this configuration would load.
func (s *Store) listFiles(c *config.Config) string {
	var list strings.Builder
	fmt.Fprintf(&list, "appendonly %t %q, limits-only %t\n", c.AppendOnly, c.AppendFilename, c.LimitsOnly)
	paths := []string{snapshotPath(c)}
	names, _ := s.Disk.List(aofFolder(c))
	for _, name := range names {
		paths = append(paths, filepath.Join(aofFolder(c), name))
	}
	for _, path := range paths {
		if file, err := s.Disk.Open(path); err == nil {
			size, _ := file.Size()
			fmt.Fprintf(&list, "%q %d\n", filepath.Base(path), size)
			_ = file.Close()
		}
	}
	return list.String()
}
