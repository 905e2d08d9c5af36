package replication

import (
	"errors"
	"fmt"
	"strings"

	"github.com/cellserver/cellserver/persistence"
)

// This file lets a replica that has keys to lose tell its master about them, before PSYNC:
//
//	REPLCONF capa "cellserver-keys=ORIGIN CONSENT ID OFFSET HOST PORT [stranger]"
//
// The master answers ClaimIncluded if it has all changes of those keys, and otherwise OK, as Redis and
// earlier releases always do. If the claim rules a full resync out, it answers PSYNC with HeldReply.

const (
	claimPrefix = "cellserver-keys="
	claimFormat = "%s %d %q %d %q %d"
	// strangerSuffix comes last, where a master that does not know it ignores it.
	strangerSuffix = " stranger"
	// maxClaimBytes has room for the longest host name.
	maxClaimBytes = 512

	// ClaimIncluded is the status reply to a claim whose changes the master has.
	ClaimIncluded = claimPrefix + "included"
	// HeldReply is the error reply to PSYNC for which Ask returns ErrHeld.
	HeldReply = "NOMASTERLINK Can't SYNC: this master started without data, and the replica has keys"
)

// ErrHeld says that a replica keeps its keys instead of copying its master.
var ErrHeld = errors.New("the master started without data, and this replica has keys")

// A Consent says for which keys of another origin a replica gives up its own.
type Consent int32

const (
	// ToNone is that of a replica which has only lost its connection, or has restarted.
	ToNone Consent = iota
	// ToOlder is for a master that Sentinel has chosen. It lets a server that has started without data
	// rejoin those that kept theirs, but not the other way round.
	ToOlder
	// ToAny is an operator's.
	ToAny
)

// A Claim describes a replica's keys.
type Claim struct {
	Origin  persistence.Origin
	Consent Consent
	ID      string // of the history that they are a copy of; "": unknown
	Offset  int64  // in that history

	MasterHost string // as the replica's replicaof has it
	MasterPort int
	IsStranger bool // the keys are known to come from a master at another address
}

// Capability returns the claim as an argument of REPLCONF capa.
func (c Claim) Capability() string {
	text := claimPrefix + fmt.Sprintf(claimFormat, c.Origin, c.Consent, c.ID, c.Offset, c.MasterHost, c.MasterPort)
	if c.IsStranger {
		text += strangerSuffix
	}
	return text
}

// ParseClaim returns nil if the capability is no claim.
func ParseClaim(capability []byte) *Claim {
	if len(capability) > maxClaimBytes {
		return nil
	}
	text, isClaim := strings.CutPrefix(string(capability), claimPrefix)
	if !isClaim {
		return nil
	}
	var c Claim
	var origin string
	text, c.IsStranger = strings.CutSuffix(text, strangerSuffix)
	if _, err := fmt.Sscanf(text, claimFormat, &origin, &c.Consent, &c.ID, &c.Offset, &c.MasterHost, &c.MasterPort); err != nil {
		return nil
	}
	c.Origin = persistence.ParseOrigin(origin)
	return &c
}

// HoldsOutAgainst reports whether the replica must not copy a master whose keys have that origin.
func (c Claim) HoldsOutAgainst(master persistence.Origin) bool {
	switch {
	case c.Consent == ToAny, master.ID == 0, master.ID == c.Origin.ID:
		return false
	case c.Consent == ToOlder, c.Origin.ID == 0:
		// The IDs cannot tell which start came first, nor whether keys that have passed through a Redis or
		// an earlier release descend from the master's.
		return master.Nanos >= c.Origin.Nanos
	}
	return true
}

// WasLostBy reports whether the keys of a replica that holds out are those that its master has lost: they
// are a copy of a master at that address, from before this one started without data. Under Sentinel, such
// a master gives in to the replica once that is promoted: see ToOlder.
func (c Claim) WasLostBy(master persistence.Origin) bool {
	return IsTagged(c.ID) && !c.IsStranger && master.Nanos >= c.Origin.Nanos
}

// Origin returns that of the server's keys.
func (s *Stream) Origin() persistence.Origin {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.origin
}

// SetOrigin gives the origin of keys that came from files, from a master, or from nowhere.
func (s *Stream) SetOrigin(o persistence.Origin) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.origin = o
}

// SetEarlier records that the keys have all changes of a history that the stream has left, up to an
// offset. The ID "" stands for none.
func (s *Stream) SetEarlier(id string, offset int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.earlier = History{ID: id, Offset: offset}
}

// Includes reports whether the keys are known to have all changes of a history up to an offset.
func (s *Stream) Includes(id string, offset int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	within := func(knownID string, end int64) bool { return id != "" && id == knownID && offset <= end }
	h := s.history
	return within(h.ID, h.Offset) || within(h.PreviousID, h.PreviousEnd) || within(s.earlier.ID, s.earlier.Offset)
}
