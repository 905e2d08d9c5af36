package persistence

import (
	"cmp"
	"strconv"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/eviction"
)

// A TATRecord is a log's record of a TAT that has not passed.
type TATRecord struct {
	DB       int
	Key      []byte
	TATNanos int64
	Level    eviction.Level
}

// A batchSink is a Sink that stores many TATs faster at once than one by one.
type batchSink interface {
	// StoreTATs is SetLevel and Store for each entry in turn.
	StoreTATs(entries []TATRecord)
}

// A replay applies the records of a compact increment, with the same result as the commands that they stand for.
// It takes several at a time, so that the sink can wait for the memory of all their keys at once.
type replay struct {
	loaded  *Loaded
	applier *Applier
	at      Times

	records [preloadedKeys]decodedRecord
	count   int // of the records that wait

	tats [preloadedKeys]TATRecord
	keys [preloadedKeys][]byte
}

// drain applies the records that wait.
func (p *replay) drain() error {
	records, isPreloaded := p.records[:p.count], false
	p.count = 0
	for {
		if records = p.storeTATs(records); len(records) == 0 {
			return nil
		}
		if !isPreloaded {
			p.preload(records)
			isPreloaded = true
		}
		if err := p.apply(&records[0]); err != nil {
			return err
		}
		records = records[1:]
	}
}

// storeTATs applies the first records, as far as they are live TATs or change no key, and returns the others.
func (p *replay) storeTATs(records []decodedRecord) []decodedRecord {
	a, tats := p.applier, p.tats[:0]
	sink, takesMany := a.Sink.(batchSink)
	takesMany = takesMany && !a.HasWaitingStrings()
	for ; len(records) > 0; records = records[1:] {
		if r := &records[0]; r.kind == offsetRecord {
			p.loaded.Stream.Offset = max(p.loaded.Stream.Offset, r.number)
		} else if r.kind == revisionRecord {
			p.loaded.Revision = p.loaded.Revision.Then(r.revision)
		} else if r.kind == tatRecord && takesMany && r.number > p.at.NowNanos && gcra.IsTAT(r.number) && a.exists(r.db) {
			a.Shadow.forget(r.db, r.key)
			tats = append(tats, TATRecord{r.db, r.key, r.number, r.level})
		} else {
			break
		}
	}
	if len(tats) > 0 {
		sink.StoreTATs(tats)
		p.loaded.Records += int64(len(tats))
		p.loaded.Entries += int64(len(tats))
	}
	return records
}

// preload assumes that the database stays the same: a wrong key costs nothing but time.
func (p *replay) preload(records []decodedRecord) {
	sink, ok := p.applier.Sink.(preloader)
	if db := records[0].db; ok && p.applier.exists(db) {
		keys := p.keys[:0]
		for i := range records {
			if records[i].kind <= deleteRecord {
				keys = append(keys, records[i].key)
			}
		}
		sink.Preload(db, keys)
	}
}

func (p *replay) apply(r *decodedRecord) error {
	a := p.applier
	a.db = r.db
	switch r.kind {
	case tatRecord:
		a.edited = strconv.AppendInt(a.edited[:0], r.number, 10)
		return p.set(r, a.edited, ExpiryMillis(r.number))
	case stringRecord:
		return p.set(r, r.value, r.number)
	case deleteRecord:
		return a.Apply([][]byte{[]byte("DEL"), r.key}, p.at)
	case flushRecord:
		return a.Apply([][]byte{[]byte("FLUSHDB")}, p.at)
	case swapRecord:
		return a.Apply([][]byte{[]byte("SWAPDB"), strconv.AppendInt(nil, int64(r.db), 10), strconv.AppendInt(nil, r.number, 10)}, p.at)
	default:
		p.loaded.changeScripts(a.scripts.Decode(r.value))
		return nil
	}
}

// set is SET with an expiry and a level.
func (p *replay) set(r *decodedRecord, value []byte, expiryMillis int64) (err error) {
	a, event := p.applier, Event{Outcome: NoDatabase, Name: "set", Key: r.key, Source: p.applier.Source}
	if sink, ok := a.Sink.(levelSink); ok {
		sink.SetLevel(r.level)
		defer sink.SetLevel(eviction.Unknown)
	}
	if a.exists(r.db) {
		event.Outcome, err = a.store(r.key, value, expiryMillis, p.at)
	}
	return cmp.Or(a.tell(event), err)
}
