package replication

// chunkBytes is how much memory the backlog takes at a time. It never moves what it holds, so readers need no copies.
const chunkBytes = 64 << 10

// spareChunks is how many empty chunks are kept: as many as a replica is sent in a turn, and as many again.
const spareChunks = 8

// A backlog holds the end of the stream. Its chunks are full except for the last; bytes that are in a chunk never change.
type backlog struct {
	chunks [][]byte
	begin  int64    // offset of the first byte
	end    int64    // offset after the last one
	spare  [][]byte // empty chunks
}

// restart drops everything. The next byte will have the given offset.
func (b *backlog) restart(offset int64) { *b = backlog{begin: offset, end: offset} }

func (b *backlog) append(data []byte) {
	b.end += int64(len(data))
	for len(data) > 0 {
		last := len(b.chunks) - 1
		if last < 0 || len(b.chunks[last]) == chunkBytes {
			if len(b.spare) == 0 {
				b.spare = append(b.spare, make([]byte, 0, chunkBytes))
			}
			n := len(b.spare) - 1
			b.chunks, b.spare[n] = append(b.chunks, b.spare[n]), nil
			b.spare = b.spare[:n]
			last++
		}
		n := min(len(data), chunkBytes-len(b.chunks[last]))
		b.chunks[last] = append(b.chunks[last], data[:n]...)
		data = data[n:]
	}
}

// from returns bytes from an offset on, though perhaps not all of them; none at the end.
func (b *backlog) from(offset int64) []byte {
	if offset == b.end {
		return nil
	}
	at := offset - b.begin
	return b.chunks[at/chunkBytes][at%chunkBytes:]
}

// trim drops chunks while at least size bytes remain and nothing from needed on is lost. It keeps a few of them for what comes next: a busy
// master would make so much garbage otherwise that collecting it took a tenth of its time.
func (b *backlog) trim(size, needed int64) {
	n := int64(0)
	for next := b.begin + chunkBytes; next <= needed && b.end-next >= size; next += chunkBytes {
		n++
	}
	if n > 0 {
		for _, chunk := range b.chunks[:min(int(n), spareChunks-len(b.spare))] {
			b.spare = append(b.spare, chunk[:0])
		}
		clear(b.chunks[:n])
		b.chunks = b.chunks[n:]
		b.begin += n * chunkBytes
	}
}
