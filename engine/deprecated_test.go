package engine

import (
	"testing"

	"github.com/cellserver/cellserver/keyspace"
)

// onSet is a sink of a type that cannot be compared.
type onSet struct {
	Effects
	call func()
}

func (s onSet) Set(int, uint64, []byte, int64) { s.call() }

func TestDeprecatedMethods(t *testing.T) {
	hasher := keyspace.NewHasher()
	e := New(hasher)
	key := Key{Hash: hasher.Sum([]byte("k")), Bytes: []byte("k")}
	e.Watch(key)
	var told string
	for i, sink := range []Effects{onSet{call: func() { told += "a" }}, onSet{call: func() { told += "b" }}, nil} {
		e.Record(sink)
		e.Store(key, 2e18+int64(i))
	}
	if told != "ab" {
		t.Errorf("the sinks were told %q, want each once", told)
	}
	if got := e.Changes(key); got != 3 {
		t.Errorf("Changes = %d, want 3", got)
	}
	e.Get(key)
	before := e.Stats()
	e.ResetStats()
	if got := e.Stats(); before.Hits != 1 || got != (Stats{Changes: 3}) {
		t.Errorf("ResetStats made %+v of %+v", got, before)
	}
}
