package persistence

// item is a batch of effects, the emptying of a database, a swap of two databases, or a record of a script.
type item struct {
	batch   *Batch // nil: db was emptied or
	db      int
	with    int // swapped with this,
	swapped bool

	script [][]byte // if set, the item is only this record

	continues bool // the batch is of one step with the batch before it
}

// bytesOf is about how much memory the items take.
func bytesOf(items []item) (bytes int) {
	for _, i := range items {
		if i.batch != nil {
			bytes += i.batch.bytes()
		}
		for _, word := range i.script {
			bytes += len(word)
		}
	}
	return bytes
}

// merge makes the items that wait for another attempt as small as possible, so that a long disk failure takes little more
// memory than the keys that changed. It moves nothing past a swap of databases.
func merge(items []item) []item {
	var out []item
	merged := &Batch{}
	flushed := map[int]bool{}
	finish := func() {
		if merged.Len() > 0 {
			out = append(out, item{batch: merged})
		}
		merged = &Batch{}
		clear(flushed)
	}
	for _, i := range items {
		switch {
		case i.batch != nil:
			merged.absorb(i.batch)
		case i.script != nil:
			out = append(out, i)
		case i.swapped:
			finish()
			out = append(out, i)
		default:
			merged.Flush(i.db)
			if !flushed[i.db] {
				flushed[i.db] = true
				out = append(out, i)
			}
		}
	}
	finish()
	return out
}
