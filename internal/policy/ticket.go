package policy

import (
	"encoding/base64"
	"encoding/binary"

	"github.com/cespare/xxhash/v2"

	"github.com/cellserver/cellserver/internal/policy/policykey"
	"github.com/cellserver/cellserver/internal/slot"
)

// A TicketName is the end of a ticket's key: 12 bytes in base64. The first 4 are a hash of the prefix of
// the ticket's first caller, and the others a hash of that prefix and the ticket.
type TicketName [slot.TicketKeyBytes - slot.TicketNameAt]byte

// ownerLetters is how many letters of a TicketName depend on the caller alone.
const ownerLetters = 5

// NameTicket returns the name of a ticket whose first caller has that prefix.
func NameTicket(prefix, ticket []byte) (name TicketName) {
	var hashes [16]byte
	owner := xxhash.Sum64(prefix)
	binary.LittleEndian.PutUint64(hashes[:], owner)
	binary.LittleEndian.PutUint64(hashes[8:], xxhash.Sum64(ticket))
	binary.LittleEndian.PutUint64(hashes[4:], xxhash.Sum64(hashes[:]))
	base64.RawURLEncoding.Encode(name[:], hashes[:12])
	return name
}

// AppendKey appends the key of the ticket's record in a slot.
func (name *TicketName) AppendKey(b []byte, inSlot int) []byte {
	b = append(append(b, policykey.Start...), slotTags()[inSlot][:]...)
	return append(append(b, '}'), name[:]...)
}

// An Owner stands for an identity. Two identities seldom have the same.
type Owner [ownerLetters]byte

// OwnerOf returns the Owner of an identity's key, or of the first caller of a ticket's. It fails for
// any other key.
func OwnerOf(key []byte) (owner Owner, ok bool) {
	if slot.IsTicket(key) {
		return Owner(key[slot.TicketNameAt:]), true
	}
	prefix := policykey.Prefix(key)
	if prefix == nil {
		return owner, false
	}
	name := NameTicket(prefix, nil)
	return Owner(name[:]), true
}
