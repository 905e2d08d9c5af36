package persistence

import (
	"errors"
	"strings"
	"syscall"
	"testing"

	"github.com/cellserver/cellserver/internal/sys/vfs/vfstest"
)

// limitWrites makes writes to the files whose names contain a text fail as at a limit on file size.
func limitWrites(disk *vfstest.Disk, name string) {
	disk.FailWith(func(op vfstest.Operation) error {
		if op.Kind == vfstest.OpWrite && strings.Contains(op.Name, name) {
			return syscall.EFBIG
		}
		return nil
	})
}

// TestFileSizeLimit: a rewrite replaces an increment that can't grow, and includes what that has missed,
// once. It is due by itself, unless automatic rewrites are off.
func TestFileSizeLimit(t *testing.T) {
	for _, policy := range []Policy{Always, EverySecond, No} {
		for _, percentage := range []int{0, 100} {
			s := openShop(t, onDisk(vfstest.NewDisk(1)), Settings{Policy: policy, RewritePercentage: percentage, RewriteMinBytes: 1 << 20})
			s.set(0, "before", later)
			s.wait(2 * second)
			limitWrites(s.disk, s.log.disk.current.name)
			s.set(0, "meanwhile", later)
			s.swap(0, 1)
			s.wait(2 * second)
			if err, due := s.log.Err(), s.log.RewriteDue(s.now); !errors.Is(err, syscall.EFBIG) || due != (percentage > 0) {
				t.Fatalf("%v, %d%%: %v, a rewrite is due: %t", policy, percentage, err, due)
			}
			must(t, s.rewrite())
			s.set(0, "after", later)
			must(t, s.pass())
			s.wait(2 * second)
			must(t, s.log.Persist())
			must(t, s.log.Close())
			got, _ := s.reload()
			sameState(t, got, s.state)
		}
	}
}

// TestFileSizeLimitForAllFiles: rewrites that can't help are postponed, and lose nothing.
func TestFileSizeLimitForAllFiles(t *testing.T) {
	s := openShop(t, onDisk(vfstest.NewDisk(1)), Settings{Policy: EverySecond, RewritePercentage: 100, RewriteMinBytes: 1 << 20})
	limitWrites(s.disk, "")
	s.set(0, "meanwhile", later)
	s.wait(2 * second)
	if err := s.rewrite(); !errors.Is(err, syscall.EFBIG) || s.log.RewriteDue(s.now) {
		t.Fatalf("%v, the next is due: %t", err, s.log.RewriteDue(s.now))
	}
	s.disk.FailWith(nil)
	s.wait(2 * second)
	must(t, s.log.Close())
	got, _ := s.reload()
	sameState(t, got, s.state)
}
