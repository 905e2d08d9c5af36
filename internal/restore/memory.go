package restore

import (
	"fmt"
	"io/fs"

	"github.com/cellserver/cellserver/internal/sys/cgroup"
)

// workBytes is what a restore takes for its connections, a batch and their garbage.
const workBytes = 8 << 20

// checkMemory fails unless the control group can spare so many bytes. A restore may run in a server's
// container, where the kernel would kill both. A file does not tell in advance how much that server
// will grow, so the check is repeated after each batch.
func checkMemory(root fs.FS, needBytes int64) error {
	h := cgroup.ReadHeadroom(root)
	if needBytes <= h.SpareBytes() {
		return nil
	}
	return fmt.Errorf("the container, with a limit of %d MiB, is %d MiB short of memory: "+
		"raise its limit, or run the restore alone in a container of 64 MiB", h.LimitBytes>>20, (needBytes-h.SpareBytes()+1<<20-1)>>20)
}
