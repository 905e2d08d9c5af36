package engine

// This file repeats package enginetest, which imports engine and so is out of reach here.

func (e *Engine) each(db int, visit func(key []byte, v Value)) {
	for cursor := e.ScanSegmentValues(db, 0, visit); cursor != 0; {
		cursor = e.ScanSegmentValues(db, cursor, visit)
	}
}

func (e *Engine) digest() (digest uint64) {
	for db := range Databases {
		e.each(db, func(key []byte, v Value) { digest ^= DigestOfValue(db, key, v) })
	}
	return digest
}
