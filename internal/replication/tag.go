package replication

import (
	"fmt"
	"hash/crc32"
)

// tagDigits is how many digits at the end of a tagged ID are a checksum of the others.
const tagDigits = 8

// TagID makes the ID of a master's history recognizable to IsTagged. A master calls it before it
// tells a replica the ID. It changes neither a tagged ID nor that of a relayed stream.
//
// The tag says that the master records its offset in its files. Any replica, a Redis too, hands it
// back with PSYNC, so the master learns this even if it has lost those files.
func (s *Stream) TagID() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.relayed {
		s.history.ID = tagged(s.history.ID)
	}
}

// IsTagged reports whether TagID made the ID. One random ID in 2³² passes by chance.
func IsTagged(id string) bool { return len(id) == idDigits && id == tagged(id) }

func tagged(id string) string {
	random := id[:max(0, len(id)-tagDigits)]
	return fmt.Sprintf("%s%08x", random, crc32.ChecksumIEEE([]byte(random)))
}
