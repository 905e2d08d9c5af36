package keyspace

import "github.com/cellserver/cellserver/internal/slot"

// endings has a bit for the last byte of each key that a Strings has had since it was cleared. Keys of
// one kind end alike, as all of assignments do in a bracket, so a new counter is seldom looked for
// among the strings. Tickets are left out, since they end in any byte.
type endings [4]uint64

func (e *endings) add(key []byte) {
	if len(key) > 0 && !slot.IsTicket(key) {
		last := key[len(key)-1]
		e[last/64] |= 1 << (last % 64)
	}
}

// MayHave reports whether Find may find the key. It reads nothing of the table's entries.
func (s *Strings) MayHave(key []byte) bool {
	if len(key) == 0 {
		return true
	}
	last := key[len(key)-1]
	return s.endings[last/64]>>(last%64)&1 != 0 || slot.IsTicket(key)
}
