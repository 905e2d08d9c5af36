package persistence

import (
	"fmt"
	"testing"

	"github.com/cellserver/cellserver/internal/sys/vfs/vfstest"
)

// A slot's source deletes its keys once Persist has returned at the target.
func TestPersistOutlastsPowerCut(t *testing.T) {
	for seed := range uint64(20) {
		s := openShop(t, onDisk(vfstest.NewDisk(seed)), Settings{Policy: Always})
		for i := range 100 {
			s.set(0, fmt.Sprint("key", i), later)
		}
		AppendTogether(s.shards[:], s.now)
		if seed%2 == 0 {
			s.log.Flush() // which does not sync
		}
		must(t, s.log.Persist())
		s.disk.Crash()
		got, _ := s.reload()
		sameState(t, got, s.state)
	}
}
