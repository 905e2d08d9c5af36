package persistence

// A preloader is a Sink that stores faster if it is told the next keys beforehand: in a table that
// is larger than the processor's cache, it can then wait for the memory of all of them at once.
type preloader interface {
	Preload(db int, keys [][]byte)
}

// batchKeys is how many keys a storeBatch holds back, and batchKeyBytes roughly how many bytes of them.
const (
	batchKeys     = 64
	batchKeyBytes = 16 << 10
)

// A storeBatch holds back calls of Store, and makes them in order once their keys are preloaded.
type storeBatch struct {
	sink    Sink
	preload preloader

	db    int
	keys  [][]byte
	tats  []int64
	bytes []byte // of the keys
}

func (b *storeBatch) store(db int, key []byte, tatNanos int64) {
	if db != b.db || len(b.keys) == batchKeys || len(b.bytes) >= batchKeyBytes {
		b.flush()
	}
	b.db = db
	b.bytes = append(b.bytes, key...) // if this moves the bytes, earlier keys keep the old ones
	b.keys = append(b.keys, b.bytes[len(b.bytes)-len(key):])
	b.tats = append(b.tats, tatNanos)
}

// flush must come before the sink is told anything else, and at the end.
func (b *storeBatch) flush() {
	if len(b.keys) == 0 {
		return
	}
	b.preload.Preload(b.db, b.keys)
	for i, key := range b.keys {
		b.sink.Store(b.db, key, b.tats[i])
	}
	b.keys, b.tats, b.bytes = b.keys[:0], b.tats[:0], b.bytes[:0]
}

// afterBatch is a StringSink that gets its strings in order with the keys of a batch.
type afterBatch struct {
	StringSink
	batch *storeBatch
}

func (s afterBatch) StoreString(db int, key, value []byte, expiryMillis int64) {
	s.batch.flush()
	s.StringSink.StoreString(db, key, value, expiryMillis)
}
