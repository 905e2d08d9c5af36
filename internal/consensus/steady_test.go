package consensus

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"
)

// brokenStore fails a number of times.
type brokenStore struct {
	*raft.InmemStore
	failures int
}

func (s *brokenStore) SetUint64(key []byte, value uint64) error {
	if s.failures > 0 {
		s.failures--
		return errors.New("no space left on device")
	}
	return s.InmemStore.SetUint64(key, value)
}

// TestFullDisk: a vote that can't be saved is saved later, and the log says so once.
func TestFullDisk(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		told := 0
		s := &steadyStore{StableStore: &brokenStore{raft.NewInmemStore(), 2}, ctx: t.Context(), log: func(string) { told++ }}
		if err := s.SetUint64([]byte("CurrentTerm"), 7); err != nil {
			t.Fatal(err)
		}
		if got, err := s.GetUint64([]byte("CurrentTerm")); got != 7 || err != nil || told != 1 {
			t.Errorf("term %d, %v; told %d times", got, err, told)
		}
	})
}
