package keyspace

import (
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/slot"
)

func TestMayHave(t *testing.T) {
	hasher := NewHasher()
	s := NewStrings(hasher.Sum)
	put := func(key []byte) { s.Put(StringEntry{}, hasher.Sum(key), key, []byte("v"), Never, 0, 0, false) }
	ticket := []byte("cl:{abc}" + strings.Repeat("x", slot.TicketKeyBytes-slot.TicketNameAt))
	for _, key := range [][]byte{ticket, {}} {
		if put(key); !s.MayHave(key) {
			t.Errorf("%q is denied", key)
		}
	}
	for last := range 256 {
		key := []byte{'k', byte(last)}
		if s.MayHave(key) {
			t.Errorf("%q may be there, though only a ticket has ended so", key)
		}
		if put(key); !s.MayHave(key) {
			t.Errorf("%q is denied", key)
		}
	}
	if s.Clear(); s.MayHave([]byte("k}")) {
		t.Error("an ending has outlasted Clear")
	}
}
