package masterlink

import (
	"bufio"
	"io"

	"github.com/cellserver/cellserver/internal/replication"
	"github.com/cellserver/cellserver/internal/server/peer"
	"github.com/cellserver/cellserver/persistence"
)

// This file keeps a full resync outside a cluster from erasing the only copy of the keys. See doc.go.

// Files is what the guard needs of the server's storage.
type Files interface {
	// Saves reports whether the server writes an AOF or snapshots.
	Saves() bool
	// HasLiveKeys reports whether any key has not expired.
	HasLiveKeys() bool
	// PlaceOfKeys returns the history of the keys, which the stream does not know after a start from the AOF.
	PlaceOfKeys() persistence.StreamPlace
	// HasKeysFromElsewhere reports whether the keys are known to be a copy of another master than the configured one.
	HasKeysFromElsewhere() bool
	// SetKeysAside returns nil once the keys may be replaced.
	SetKeysAside() error
	// RecordFollowed is called after each resync.
	RecordFollowed()
	// NewOrigin returns the origin of a server that has no data now.
	NewOrigin() persistence.Origin
}

func (f *Follower) hasGuard() bool { return f.Files != nil && !f.Config().ClusterEnabled }

// A stake is what a replica has to lose in one attempt to resync.
type stake struct {
	replication.Claim
	isIncluded bool // the master has all those changes
}

// stakeOf returns nil if the guard has nothing to protect.
func (f *Follower) stakeOf(k *Link) *stake {
	if !f.hasGuard() || !f.Files.Saves() || !f.Files.HasLiveKeys() {
		return nil
	}
	place := f.Files.PlaceOfKeys()
	return &stake{Claim: replication.Claim{
		Origin: f.Stream.Origin(), ID: place.ID, Offset: place.Offset, MasterHost: k.Host, MasterPort: k.Port,
		IsStranger: f.Files.HasKeysFromElsewhere(),
		// The walk over the keys has waited for the step that made the link, and so for its consent.
		Consent: replication.Consent(k.consent.Load()),
	}}
}

// claim tells a cellserver what is at stake. It must come between Introduce and Ask.
func (s *stake) claim(conn io.ReadWriter) error {
	reply, err := peer.Exchange(conn, bufio.NewReader(conn), "REPLCONF", "capa", s.Capability())
	s.isIncluded = reply == "+"+replication.ClaimIncluded
	return err
}

// prepareFullResync sets the keys aside unless the master is known to have all their changes.
func (f *Follower) prepareFullResync(s *stake, answer replication.Answer) error {
	if s == nil {
		return nil
	}
	if answer.ID == s.ID && answer.Offset >= s.Offset { // only the backlog was too short
		s.isIncluded = true
	}
	if s.isIncluded {
		return nil
	}
	return f.Files.SetKeysAside()
}

// mayHoldOut reports whether there are keys to lose that no operator has given up.
func (s *stake) mayHoldOut() bool { return s != nil && !s.isIncluded && s.Consent != replication.ToAny }

// isBlank reports whether a copy comes from a master that does not say how it started, and has nothing at all.
func isBlank(found *persistence.Found) bool {
	return found.Origin.IsZero() && found.Entries+found.Expired+found.OtherTypes+found.OtherStrings+found.LongKeys+found.OtherDatabases == 0
}

// adoptOrigin runs in the step that replaces the keys by a copy with that origin.
func (f *Follower) adoptOrigin(s *stake, origin persistence.Origin) {
	if !f.hasGuard() {
		return
	}
	if origin.IsZero() {
		origin.Nanos = f.Clock.Now()
	}
	f.Stream.SetOrigin(origin)
	if s != nil && s.isIncluded { // then so are the changes of this server's own replicas
		f.Stream.SetEarlier(s.ID, s.Offset)
	} else {
		f.Stream.SetEarlier("", 0)
	}
}

// resynced ends the consent, which must not cover a later start of the master.
func (f *Follower) resynced(k *Link) {
	k.consent.Store(int32(replication.ToNone))
	k.sawBlankCopy = false
	if f.hasGuard() {
		f.Files.RecordFollowed()
	}
}

// Allow gives the consent for the link's next resync.
func (k *Link) Allow(consent replication.Consent) { k.consent.Store(int32(consent)) }

// HoldsOut reports whether the replica keeps its keys because its master started without data.
func (k *Link) HoldsOut() bool { return k.holdsOut.Load() }
