package consensus

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/replication/revision"
	"github.com/cellserver/cellserver/internal/sys/bounded"
	"github.com/cellserver/cellserver/internal/sys/vfs"
)

// A record is what a member knows, and its file has: who it is, and the map. It is never changed.
type record struct {
	ID     string
	Joined bool // the map is the state of a log, or will be when the member has met others
	Founds bool // the log is to begin with this map
	Map    *cluster.Topology

	Cluster   string    `json:",omitempty"` // the cluster's ID: see nameCluster
	Recovery  *recovery `json:",omitempty"` // the latest, if there was any
	ResetsLog bool      `json:",omitempty"` // the Raft directory is still that of before Recovery

	Saved    revision.Revision `json:",omitzero"`  // see saved.go
	EndedRun revision.Revision `json:",omitzero"`  // the same
	Forks    cluster.Forks     `json:",omitempty"` // see forks.go
}

func (r *record) generation() uint64 {
	if r.Recovery == nil {
		return 0
	}
	return r.Recovery.Generation
}

func (r *record) isReplica() bool {
	n := r.Map.Node(r.ID)
	return n != nil && !n.IsMaster()
}

// maxRecordBytes is the largest file that is read. A map in which every slot is a range of its own, and is
// moving, takes a few megabytes.
const maxRecordBytes = 64 << 20

// load reads the file; nil if there is none.
func load(disk vfs.FS, path string) (*record, error) {
	file, err := disk.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer file.Close()
	content, err := bounded.ReadAll(file, maxRecordBytes)
	if err != nil {
		return nil, fmt.Errorf("cannot read %s: %w", path, err)
	}
	if bytes.Contains(content, []byte("vars currentEpoch ")) && !json.Valid(content) {
		return nil, fmt.Errorf("%s is not a map that cellserver has written, but Redis's or Valkey's: move it away, "+
			"and bring the keys into a new cluster as docs/operate/backup.md describes", path)
	}
	var r record
	if err := json.Unmarshal(content, &r); err != nil || r.ID == "" || r.Map == nil || r.ResetsLog && r.Recovery == nil {
		return nil, fmt.Errorf("%s is not a map that cellserver has written (%v): restore it, or move it away and "+
			"replace the node as docs/operate/runbooks.md describes", path, err)
	}
	return &r, nil
}

func (r *record) save(disk vfs.FS, path string) error {
	content, err := json.MarshalIndent(r, "", " ")
	if err != nil {
		return err
	}
	return vfs.Replace(disk, path, append(content, '\n'))
}

// isNewcomerTo reports whether the member has never been in a cluster's map, and is not in that one either.
func (r *record) isNewcomerTo(t *cluster.Topology) bool {
	return r.Map.Index == 0 && t.Node(r.ID) == nil
}
