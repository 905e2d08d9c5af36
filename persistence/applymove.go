package persistence

import "bytes"

// This file applies the commands that give a key's value to another key or database. A master sends
// them only if they succeeded, so their conditions need no check.

func (a *Applier) move(words [][]byte, at Times) (Outcome, error) {
	return a.transfer(words[1], parseDatabase(words[2]), words[1], false, at)
}

func (a *Applier) rename(words [][]byte, at Times) (Outcome, error) {
	return a.transfer(words[1], a.db, words[2], false, at)
}

// copy handles COPY source target [DB number] [REPLACE].
func (a *Applier) copy(words [][]byte, at Times) (Outcome, error) {
	db := a.db
	for i := 3; i+1 < len(words); i++ {
		if bytes.EqualFold(words[i], []byte("DB")) {
			db = parseDatabase(words[i+1])
		}
	}
	return a.transfer(words[1], db, words[2], true, at)
}

// transfer replaces the target in a database by the source in the selected one.
func (a *Applier) transfer(source []byte, db int, target []byte, keepSource bool, at Times) (Outcome, error) {
	var known knownString
	waiting, waits := a.strings.waiting(a.db, source)
	if a.exists(a.db) && len(source) <= MaxKeyBytes {
		known = a.current(a.db, source)
		if !keepSource {
			a.remove(a.db, source)
		}
	}
	switch {
	case !a.exists(db):
		return NoDatabase, nil
	case len(target) > MaxKeyBytes:
		return LongKey, nil
	case known.exists && !known.leftOut:
		if !isTATRecord(known.value, known.expiryMillis) {
			a.Shadow.edits.Add(1)
		}
		return a.storeIn(db, target, known.value, known.expiryMillis, at)
	}
	if a.remove(db, target); known.leftOut {
		a.Shadow.leaveOut(db, target, known.expiryMillis)
	}
	switch {
	case waits:
		return Applied, a.strings.wait(db, target, waiting.tatNanos, a.Source)
	case !a.exists(a.db):
		a.lacksKeys = true
		return NoDatabase, nil
	}
	return Applied, nil // the source has expired, or was reported when it was left out
}
