package storage

import (
	"strings"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/sys/bounded"
	"github.com/cellserver/cellserver/internal/sys/vfs"
)

// This file remembers the address of the master that a replica has last copied, outside a cluster, in a
// file of one line. A master refuses calls for a replica that has its lost keys. It must not do so for
// one that has been moved over from another master, and only the address tells the two apart.

// maxLastMasterBytes has room for the longest host name and a port.
const maxLastMasterBytes = 512

func lastMasterPath(c *config.Config) string { return snapshotPath(c) + ".master" }

// lastMaster returns the address as replicaof has it, or "" if it is not known.
func (s *Store) lastMaster(c *config.Config) string {
	file, err := s.Disk.Open(lastMasterPath(c))
	if err != nil {
		return ""
	}
	defer file.Close()
	line, _ := bounded.ReadAll(file, maxLastMasterBytes)
	return strings.TrimSpace(string(line))
}

// recordLastMaster is for a replica that has just resynced.
func (s *Store) recordLastMaster() {
	c := s.Config()
	if !c.Saves() || c.ReplicaOf == "" || s.lastMaster(c) == c.ReplicaOf {
		return
	}
	if err := vfs.Replace(s.Disk, lastMasterPath(c), []byte(c.ReplicaOf+"\n")); err != nil {
		s.Log.Verbose("Could not save the master's address: %v", err)
	}
}

// HasKeysFromElsewhere reports whether the keys are known to be a copy of another master than the configured one.
func (s *Store) HasKeysFromElsewhere() bool {
	c := s.Config()
	last := s.lastMaster(c)
	return last != "" && !strings.EqualFold(last, c.ReplicaOf)
}
