package upgrade

import (
	"os"
	"path/filepath"
	"testing"
)

// TestStoredOrigins has a replica tell its own master from another. That other master is older than the replica's
// keys, so a replica that had lost its origin would copy it.
func TestStoredOrigins(t *testing.T) {
	t.Parallel()
	eachRelease(t, "origin-replica", func(t *testing.T, release string) {
		for unused := range storedFiles {
			dir, want := fixture(t, release, "origin-replica")
			otherDir, _ := fixture(t, release, "origin-other")
			other := startFrom(t, otherDir, unused, "")
			replica := startFrom(t, dir, unused, "--replicaof 127.0.0.1 "+other.port)
			replica.await("started without data", "INFO", "health")
			compare(t, replica.databases(), want)

			dir, _ = fixture(t, release, "origin-replica")
			masterDir, _ := fixture(t, release, "origin-master")
			master := startFrom(t, masterDir, unused, "--repl-diskless-sync-delay 0")
			replica = startFrom(t, dir, unused, "--replicaof 127.0.0.1 "+master.port)
			replica.takeOver(master)
			compare(t, replica.databases(), want)
		}
	})
}

// TestStoredReplicationID: only the file beside its AOF tells a replica that the master has all its changes.
func TestStoredReplicationID(t *testing.T) {
	t.Parallel()
	eachRelease(t, "origin-replica", func(t *testing.T, release string) {
		for _, hasID := range []bool{true, false} {
			masterDir, _ := fixture(t, release, "origin-master")
			master := startFrom(t, masterDir, "appendonlydir", "--repl-diskless-sync-delay 0") // a snapshot keeps the history
			dir, _ := fixture(t, release, "origin-replica")
			if !hasID {
				check(t, os.Remove(filepath.Join(dir, "appendonly.aof.replid")))
			}
			startFrom(t, dir, "dump.rdb", "--replicaof 127.0.0.1 "+master.port).takeOver(master)
			if _, err := os.Stat(filepath.Join(dir, "dump.rdb.diverged")); (err == nil) == hasID {
				t.Errorf("a replica that has the ID: %t, has set its keys aside: %t", hasID, err == nil)
			}
		}
	})
}
