package server

import "testing"

// TestFreeBuffers: buffers that have grown are kept up to a size, and all together up to another.
func TestFreeBuffers(t *testing.T) {
	parallel(t)
	for _, row := range []struct {
		size int
		want bool
	}{{outputBytes - 1, false}, {outputBytes, true}, {pauseOutputBytes, true}, {pauseOutputBytes + 1, false}} {
		pool := bufferPool{size: outputBytes, largest: pauseOutputBytes}
		pool.give(make([]byte, 1, row.size))
		if got := pool.take(); (cap(got) == row.size) != row.want || len(got) > 0 {
			t.Errorf("a buffer of %d bytes: kept %v, want %v", row.size, !row.want, row.want)
		}
	}
	pool := bufferPool{size: outputBytes, largest: pauseOutputBytes}
	for range 2 * keptBytes / pauseOutputBytes {
		pool.give(make([]byte, 0, pauseOutputBytes))
	}
	if got := len(pool.free) * pauseOutputBytes; got != keptBytes {
		t.Errorf("%d bytes are kept, not %d", got, keptBytes)
	}
	for len(pool.free) > 0 {
		pool.take()
	}
	if pool.kept != 0 {
		t.Errorf("%d bytes too many are counted", pool.kept)
	}
}
