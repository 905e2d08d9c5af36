package consensus

import (
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
)

// A steadyStore keeps raft's term and vote. Where these can't be written, raft ends the process; but the disk's trouble is no reason to stop
// deciding. So the store waits until it works again. Meanwhile the node votes for nobody, and decides only as long as its lease lasts.
type steadyStore struct {
	raft.StableStore
	ctx context.Context // ends with the group
	log func(line string)
}

// retryEvery is how often the store tries again.
const retryEvery = time.Second

// Set stores a value.
func (s *steadyStore) Set(key, value []byte) error {
	return s.insist(func() error { return s.StableStore.Set(key, value) })
}

// SetUint64 stores a number.
func (s *steadyStore) SetUint64(key []byte, value uint64) error {
	return s.insist(func() error { return s.StableStore.SetUint64(key, value) })
}

func (s *steadyStore) insist(write func() error) error {
	for told := false; ; told = true {
		err := write()
		if err == nil {
			return nil
		}
		if !told {
			s.log(fmt.Sprintf("the vote can't be saved, so this node takes no part in changes until it can: %v", err))
		}
		select {
		case <-time.After(retryEvery):
		case <-s.ctx.Done():
			select {} // what is not saved must not be said, and the process is about to end
		}
	}
}
