package scriptstore

import (
	"bytes"
	"crypto/sha1"

	"github.com/cellserver/cellserver/internal/script/scriptlog"
)

// This file lets a master find the scripts that a replica lacks although it has the same history, as after
// a full resync from a server that stores none.

const (
	// listPrefix begins a list, which a replica sends as a capability. Earlier releases ignore it.
	listPrefix = "cellserver-scripts="
	// nameBytes is how much of each script's SHA1 follows, in binary.
	nameBytes = 8
	// maxListBytes is more than the list of a full store needs, and less than any server's limit for a command.
	maxListBytes = 512 << 10
)

// List returns the capability that lists the stored scripts. A full store returns "", because what it
// lacks would only replace what it has.
func (s *Store) List() string {
	if s.isFull.Load() {
		return ""
	}
	list := []byte(listPrefix)
	s.Cache.EachPinned(func(name [sha1.Size]byte, _ string) { list = append(list, name[:nameBytes]...) })
	return string(list)
}

// ParseList returns a copy of the list in a capability, which is not nil, or false for any other word.
func ParseList(capability []byte) (list []byte, ok bool) {
	list, ok = bytes.CutPrefix(capability, []byte(listPrefix))
	if !ok || len(list)%nameBytes != 0 || len(list) > maxListBytes {
		return nil, false
	}
	return append([]byte{}, list...), true
}

// RecordMissing records the stored scripts again that are not on a list from ParseList.
func (s *Store) RecordMissing(list []byte) {
	listed := make(map[[nameBytes]byte]bool, len(list)/nameBytes)
	for at := 0; at < len(list); at += nameBytes {
		listed[[nameBytes]byte(list[at:])] = true
	}
	var missing []string
	s.Cache.EachPinned(func(name [sha1.Size]byte, text string) {
		if !listed[[nameBytes]byte(name[:])] {
			missing = append(missing, text)
		}
	})
	for _, text := range missing {
		s.record(scriptlog.Change{Verb: scriptlog.Load, Text: text})
	}
}
