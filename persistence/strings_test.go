package persistence

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/internal/sys/vfs/vfstest"
)

const nowMs = now / 1e6

func liveTexts(texts map[place]text, nowNanos int64) map[place]text {
	live := maps.Clone(texts)
	maps.DeleteFunc(live, func(_ place, found text) bool { return expired(found.expiry, nowNanos) })
	return live
}

// show describes the key k, with its expiry in milliseconds from now.
func (s *state) show() string {
	found, exists := s.texts[place{0, "k"}]
	switch {
	case s.tats[place{0, "k"}] != 0:
		return "TAT"
	case !exists:
		return "gone"
	case found.expiry == NoExpiry:
		return found.value
	}
	return fmt.Sprint(found.value, " +", found.expiry-nowMs)
}

// TestBitmapStaysLeftOut: Redis 8.12 sends SETBIT for its compressed bitmaps too. That must not make a string.
func TestBitmapStaysLeftOut(t *testing.T) {
	const bitmap = "\x01\x03abc"
	setBit := respOf("SETBIT k 1 1")
	dump := payload(17, "\x21"+bitmap)
	for from, log := range map[string]string{
		"a snapshot": string(rdbFile(17, "\xfe\x00\x21\x01k", bitmap)) + setBit,
		"RESTORE":    fmt.Sprintf("*4\r\n$7\r\nRESTORE\r\n$1\r\nk\r\n$1\r\n0\r\n$%d\r\n%s\r\n", len(dump), dump) + setBit,
	} {
		s := newState()
		loaded, err := LoadLog(logOf(t, log), loadOptions, s)
		must(t, err)
		if got := s.show(); got != "gone" || loaded.OtherTypes != 1 {
			t.Errorf("a bitmap from %s, then SETBIT: k is %q with %d keys of other types, want it gone and 1", from, got, loaded.OtherTypes)
		}
	}
}

// TestStringCommands runs each case as a master's stream and as a Redis's log.
func TestStringCommands(t *testing.T) {
	full := strings.Repeat("x", MaxStringBytes)
	words := strings.NewReplacer("$SOON", fmt.Sprint(nowMs+500), "$PAST", fmt.Sprint(nowMs-500), "$FULL", full,
		"$TAT", fmt.Sprint(now+500e6), "$OLD", fmt.Sprint(now-5), "$NOW", fmt.Sprint(nowMs))
	for _, c := range []struct {
		commands, want       string
		reported, limitsOnly bool
	}{
		{commands: "SET k v", want: "v"},
		{commands: "SET k $FULL PX 500", want: "$FULL +500"},
		{commands: "SET k v PXAT $NOW", want: "v +0"},
		{commands: "SET k v IFEQ KEEPTTL EX 1", want: "v +1000"},
		{commands: "SETEX k 1 v; SET k w IFEQ KEEPTTL", want: "w"},
		{commands: "SETEX k 1 v; SET k w XX KEEPTTL", want: "w +1000"},
		{commands: "SETEX k 1 v; GETSET k w", want: "w"},
		{commands: "SETNX k v; PEXPIREAT k $SOON NX", want: "v +500"},
		{commands: "MSET a 1 k 2; MSETNX b 3", want: "2"},
		{commands: "MSETEX 2 a 1 k 2 PXAT $SOON; MSETEX 1 k 3 KEEPTTL", want: "3 +500"},
		{commands: "INCR k; EXPIRE k 1; INCRBY k 10; DECR k; DECRBY k -5", want: "15 +1000"},
		{commands: "APPEND k ab; SETRANGE k 3 c; SETBIT k 6 1; SETBIT k 7 0", want: "bb\x00c"},
		{commands: "SET k v; DELEX k IFEQ v", want: "gone"},
		{commands: "SET k v; SET a k; DELIFEQ a k", want: "v"},
		{commands: "SET a v PXAT $SOON; COPY a b DB 1; SELECT 1; RENAME b k; MOVE k 0", want: "v +500"},

		// The key has expired here, but not where the commands were executed.
		{commands: "SET k 1 PXAT $PAST; INCR k", want: "gone"},
		{commands: "SET k 1 PXAT $PAST; SET k 2 KEEPTTL", want: "gone"},
		{commands: "SET k 1 PXAT $PAST; INCR k; PEXPIREAT k $SOON", want: "2 +500"},
		{commands: "INCR k; PEXPIREAT k $PAST; INCR k; PERSIST k", want: "2"},
		{commands: "SET a 1 PXAT $PAST; RENAME a k; INCR k", want: "gone"},
		{commands: "SET k 1 PXAT $PAST; DEL k; INCR k", want: "1"},
		{commands: "SET k 1 PXAT $PAST; FLUSHALL; INCR k", want: "1"},
		{commands: "SET k 1 PXAT $PAST; SWAPDB 0 1; INCR k", want: "1"},

		{commands: "SET k $TAT", want: "$TAT"},
		{commands: "SET k $TAT; PEXPIREAT k $SOON", want: "TAT"},
		{commands: "SET a $TAT PXAT $SOON; RENAME a k", want: "TAT"},
		{commands: "SET k $TAT PXAT $SOON; PERSIST k", want: "$TAT"},
		{commands: "SET k $TAT PXAT $SOON; EXPIRE k 9", want: "$TAT +9000"},
		{commands: "SET k $OLD PXAT $SOON", want: "$OLD +500"},
		{commands: "SET k v; SET k $OLD PXAT $NOW", want: "gone"},

		{commands: "SET k v; SET k $FULLx", want: "gone", reported: true},
		{commands: "SET k $FULL; APPEND k x", want: "gone", reported: true},
		{commands: "SET k $FULLx; APPEND k x", want: "gone", reported: true},
		{commands: "SET a $FULLx; RENAME a k; SETRANGE k 0 x", want: "gone", reported: true},
		{commands: "SETRANGE k 500000000 x; SETBIT k 4000000000 1", want: "gone", reported: true},
		{commands: "SET k $FULLx; PEXPIREAT k $SOON; SET k v KEEPTTL", want: "v +500"},
		{commands: "SET k $FULLx; DEL k; APPEND k x", want: "x"},
		{commands: "SET k 1; BITFIELD k SET u8 0 50; INCR k", want: "gone", reported: true},
		{commands: "SET k 9223372036854775807; INCR k", want: "gone", reported: true},
		{commands: "SET k v; BITCONVERT k; SETBIT k 1 1", want: "gone", reported: true},
		{commands: "BITCONVERT k; SETBIT k 1 1", want: "gone", reported: true},
		{commands: "SET k v; BITROAROP NOT k a; SETBIT k 1 1", want: "gone", reported: true},
		{commands: "BITCONVERT k; DEL k; SETBIT k 1 1", want: "@", reported: true},
		{commands: "SET k v; BLESS SET k NO-EVICT; BLESS CLEAR k NO-EVICT", want: "v"},
		{commands: "SET k v; PFADD k a", want: "gone", reported: true},
		{commands: "SETEX k 1 v; BITOP NOT k a; SET k w KEEPTTL", want: "w", reported: true},
		{commands: "SET k v; SUNIONSTORE k a", want: "gone", reported: true},
		{commands: "SET k v; SORT a BY store STORE k", want: "gone", reported: true},
		{commands: "SET k v; SORT a GET store k", want: "v", reported: true},
		{commands: "SET k v; GEORADIUS a 0 0 1 km STOREDIST k", want: "gone", reported: true},
		{commands: "SET k v; HSET h a b; RENAME h k", want: "gone", reported: true},
		{commands: "SET k v; EVAL script 1 k", want: "gone", reported: true},
		{commands: "SET k $TAT PXAT $SOON; EVAL script 9 k", want: "TAT", reported: true},

		{limitsOnly: true, commands: "SET k state; PEXPIREAT k $SOON", want: "state +500"},
		{limitsOnly: true, commands: "MSET a state; RENAME a k", want: "state"},
		{limitsOnly: true, commands: "SET k $TAT; PEXPIREAT k $SOON; EXPIRE k 9", want: "TAT"},
		{limitsOnly: true, commands: "SET k $OLD PXAT $SOON", want: "gone"},
		{limitsOnly: true, commands: "SET k state; SET k v", want: "gone", reported: true},
		{limitsOnly: true, commands: "SET k state; MSET k v", want: "gone", reported: true},
		{limitsOnly: true, commands: "SET k state; APPEND k v", want: "gone", reported: true},
		{limitsOnly: true, commands: "INCR k", want: "gone", reported: true},
	} {
		lines := strings.Split(words.Replace(c.commands), ";")
		check := func(from string, s *state, reported bool) {
			t.Helper()
			if got := s.show(); got != words.Replace(c.want) || reported != c.reported {
				t.Errorf("%s, from %s: k is %.40q, want %q; reported: %v", c.commands, from, got, c.want, reported)
			}
		}
		streamed, logged, reported := newState(), newState(), false
		streamed.limitsOnly, logged.limitsOnly = c.limitsOnly, c.limitsOnly
		a := NewApplier(16, streamed, func(e Event) error {
			reported = reported || e.Outcome >= LongKey
			return nil
		})
		for _, line := range lines {
			must(t, a.Apply(wordsOf(line), atClock(now)))
		}
		must(t, a.Finish())
		check("a stream", streamed, reported)

		at := logOf(t, respOf(lines...))
		loaded, err := LoadLog(at, loadOptions, logged)
		must(t, err)
		check("a log", logged, loaded.Warning() != "")

		strict := loadOptions
		strict.Strict = true
		checked, err := Check(at.FS, at.manifestPath(), false, strict, Discard(logged.KeepsString))
		if must(t, err); (checked[0].Err != nil) != c.reported {
			t.Errorf("%s: a strict check says %v", c.commands, checked[0].Err)
		}
	}
}

func TestRestoreOfStrings(t *testing.T) {
	for _, length := range []int{0, 100, MaxStringBytes, MaxStringBytes + 1} {
		s, value := newState(), strings.Repeat("x", length)
		var outcomes []Outcome
		a := NewApplier(16, s, func(e Event) error { outcomes = append(outcomes, e.Outcome); return nil })
		must(t, a.Apply(wordsOf("SET k old"), atClock(now)))
		must(t, a.Apply(append(wordsOf("RESTORE k 500"), AppendStringPayload(nil, []byte(value))), atClock(now)))
		must(t, a.Apply(wordsOf("SETRANGE k 0 x"), atClock(now)))
		want, outcome := max(value, "x")+" +500", Stored
		if length > MaxStringBytes {
			want, outcome = "gone", OtherString
		}
		if got := s.show(); got != want || outcomes[1] != outcome {
			t.Errorf("%d bytes: %.20q, outcomes %v", length, got, outcomes)
		}
	}
}

// redisModel keeps counters as a Redis master does, and logs what that would.
type redisModel struct {
	keys  map[place]text
	nowMs int64
	log   []string
}

func (m *redisModel) step(random *rand.Rand) {
	m.nowMs += random.Int64N(3)
	db := random.IntN(2)
	m.log = append(m.log, fmt.Sprint("SELECT ", db))
	pick := func() (place, text, bool) {
		p := place{db, fmt.Sprint("k", random.IntN(6))}
		found, exists := m.keys[p]
		if exists && found.expiry < m.nowMs {
			delete(m.keys, p)
			m.log, exists = append(m.log, "DEL "+p.key), false
		}
		if !exists {
			found = text{"0", NoExpiry}
		}
		return p, found, exists
	}
	p, found, exists := pick()
	expiry, line := m.nowMs+1+random.Int64N(80), ""
	switch choice := random.IntN(20); {
	case choice < 8:
		n, _ := strconv.Atoi(found.value)
		found.value, line = fmt.Sprint(n+1), "INCR "+p.key
	case choice < 10:
		found, line = text{"5", expiry}, fmt.Sprint("SET ", p.key, " 5 PXAT ", expiry)
	case choice < 11:
		found.value, line = "7", "SET "+p.key+" 7 KEEPTTL"
	case choice < 12:
		m.keys, m.log = swapped(m.keys, 0, 1), append(m.log, "SWAPDB 0 1")
		return
	case !exists:
		return
	case choice < 17:
		found.expiry, line = expiry, fmt.Sprint("PEXPIREAT ", p.key, " ", expiry)
	case choice < 18:
		found.expiry, line = NoExpiry, "PERSIST "+p.key
	default:
		target, _, _ := pick()
		delete(m.keys, p)
		p, line = target, "RENAME "+p.key+" "+target.key
	}
	m.keys[p], m.log = found, append(m.log, line)
}

// TestCountersOfALaggingReplica: whatever the delay, a replica and a loaded log have exactly the
// master's keys that are alive by their own clock. Both begin with a snapshot.
func TestCountersOfALaggingReplica(t *testing.T) {
	for seed := range uint64(30) {
		random := rand.New(rand.NewPCG(seed, 1))
		m, lagMs := &redisModel{keys: map[place]text{}, nowMs: nowMs}, random.Int64N(60)
		for range 50 {
			m.step(random)
		}
		var entries []byte
		for p, found := range m.keys {
			entries = AppendStringEntry(append(entries, opSelectDB, byte(p.db)), []byte(p.key), []byte(found.value), found.expiry, eviction.Unknown)
		}
		base := rdbFile(10, entries)
		m.log = nil

		replica := newState()
		replica.now = (m.nowMs + lagMs) * 1e6
		a := NewApplier(16, replica, func(Event) error { return nil })
		_, _, err := ReadRDB(bytes.NewReader(base), RDBOptions{NowNanos: replica.now, Databases: 16, Shadow: a.Shadow}, replica)
		must(t, err)
		for range 10 * (1 + seed) {
			from := len(m.log)
			m.step(random)
			replica.now = (m.nowMs + lagMs) * 1e6
			for _, line := range m.log[from:] {
				must(t, a.Apply(wordsOf(line), atClock(replica.now)))
			}
			if got, want := liveTexts(replica.texts, replica.now), liveTexts(m.keys, replica.now); !maps.Equal(got, want) {
				t.Fatalf("seed %d: after %q the replica has %v, want %v", seed, m.log[from:], got, want)
			}
		}

		restarted := newState()
		restarted.now = replica.now
		_, err = LoadLog(logOf(t, string(base)+respOf(m.log...)), LoadOptions{NowNanos: replica.now, Databases: 16, Strict: true}, restarted)
		if must(t, err); !maps.Equal(restarted.texts, liveTexts(m.keys, replica.now)) {
			t.Fatalf("seed %d: the log has %v of %v", seed, restarted.texts, m.keys)
		}
	}
}

// TestShadowIsBounded unless a Redis, which deletes its keys, is known to be the source.
func TestShadowIsBounded(t *testing.T) {
	a := NewApplier(16, Discard(func([]byte) bool { return true }), func(Event) error { return nil })
	const keys = 2 * maxShadowBytes / MaxStringBytes
	value := make([]byte, MaxStringBytes)
	fill := func() int {
		for i := range keys {
			must(t, a.Apply(append(wordsOf(fmt.Sprint("SETEX k", i, " 5")), value), atClock(now)))
		}
		return len(a.Shadow.databases[0])
	}
	if got := fill(); got == 0 || got > keys/2 {
		t.Errorf("%d strings of an unknown source", got)
	}
	a.Shadow.FromCellserver()
	if got := fill(); got != 0 {
		t.Errorf("%d strings of a cellserver", got)
	}
	must(t, a.Apply(wordsOf("INCR n"), atClock(now)))
	if got := fill(); got != keys {
		t.Errorf("%d strings of a Redis, want %d", got, keys)
	}
}

// TestAppendAfterAnIncompleteSnapshot: the key may be one that the snapshot's writer has left out.
func TestAppendAfterAnIncompleteSnapshot(t *testing.T) {
	for leftOut, want := range map[bool]string{false: "end", true: "gone"} {
		var file bytes.Buffer
		must(t, NewRDBWriter(&file, RDBHeader{ClockNanos: now, Stream: StreamPlace{ID: strings.Repeat("1", 40), LeftOut: leftOut}}).Close())
		s := newState()
		a := NewApplier(16, s, func(Event) error { return nil })
		_, _, err := ReadRDB(&file, RDBOptions{NowNanos: now, Databases: 16, Shadow: a.Shadow}, s)
		must(t, err)
		if must(t, a.Apply(wordsOf("APPEND k end"), atClock(now))); s.show() != want {
			t.Errorf("k is %q, want %q", s.show(), want)
		}
	}
}

func TestStringsInRDB(t *testing.T) {
	want := map[place]text{{0, "lzf"}: {strings.Repeat("a", 27), NoExpiry}}
	entries := []byte("\x00\x03lzf\xc3\x09\x1b\x01aa\xe0\x0e\x00\x01aa")
	for i, value := range []string{"", "0", "-128", "32767", "-2147483648", "2147483648", "007", fmt.Sprint(now - 5), strings.Repeat("x", MaxStringBytes)} {
		for _, expiry := range []int64{NoExpiry, nowMs + 500} {
			key := fmt.Sprint(i, ":", expiry)
			entries, want[place{0, key}] = AppendStringEntry(entries, []byte(key), []byte(value), expiry, eviction.Unknown), text{value, expiry}
		}
	}
	entries = AppendStringEntry(entries, []byte("long"), make([]byte, MaxStringBytes+1), NoExpiry, eviction.Unknown)
	entries = AppendStringEntry(entries, []byte("expired"), []byte("v"), nowMs-1, eviction.Unknown)
	entries = AppendEntry(AppendEntry(entries, []byte("passed"), now-5, eviction.Unknown), []byte("tat"), later, eviction.Unknown)
	file, s := rdbFile(10, entries), newState()
	found, _, err := ReadRDB(bytes.NewReader(file), RDBOptions{NowNanos: now, Databases: 16}, s)
	if must(t, err); !maps.Equal(s.texts, want) || len(s.tats) != 1 {
		t.Errorf("%.30v, %v", s.texts, s.tats)
	}
	const warning = `left out: 1 strings of more than 16384 bytes; among the keys: "long"`
	if got := (&Loaded{Found: found}).Warning(); got != warning || found.Expired != 2 || found.Entries != int64(len(want)+1) {
		t.Errorf("%+v: %s", found, got)
	}
	_, _, err = ReadRDB(bytes.NewReader(file), RDBOptions{NowNanos: now, Databases: 16, Strict: true}, s)
	if err == nil || !strings.Contains(err.Error(), "more than 16384 bytes") {
		t.Error("a strict load says", err)
	}
}

// TestLogKeepsStrings makes seeded changes of every kind, and merges batches as a failing disk does.
func TestLogKeepsStrings(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	s, want := openShop(t, onDisk(vfstest.NewDisk(1)), Settings{Policy: Always}), newState()
	for i := range 4000 {
		db, key := random.IntN(3), fmt.Sprint(random.IntN(40))
		switch choice := random.IntN(400); {
		case choice < 280:
			value := bytes.Repeat([]byte{byte(i)}, random.IntN(MaxStringBytes+1)>>random.IntN(15))
			expiry := []int64{NoExpiry, nowMs + int64(i)}[i%2]
			s.shard(key).SetString(db, hashOf(key), []byte(key), value, expiry)
			want.StoreString(db, []byte(key), value, expiry)
		case choice < 340:
			s.set(db, key, later+int64(i))
			want.Store(db, []byte(key), later+int64(i))
		case choice < 390:
			s.del(db, key)
			want.Delete(db, []byte(key))
		case choice < 393:
			s.flush(db)
			want.Flush(db)
		case choice < 396:
			var merged Batch
			merged.absorb(s.shard(key).batch)
			s.shard(key).own = merged
		case choice < 398:
			must(t, s.pass())
			got := newState()
			_, err := LoadLog(s.place, loadOptions, got)
			must(t, err)
			if sameState(t, got, want); t.Failed() {
				t.Fatalf("after step %d", i)
			}
		}
	}
}

func TestBatchOfAHotKeyStaysSmall(t *testing.T) {
	var b Batch
	value := make([]byte, MaxStringBytes)
	for length := range MaxStringBytes + 1 {
		b.SetString(0, 1, []byte("k"), value[:length], NoExpiry)
		b.Set(0, 1, []byte("k"), later)
		b.Delete(0, 1, []byte("k"))
	}
	if b.bytes() > 4*MaxStringBytes || b.isFull() {
		t.Errorf("one key takes %d bytes", b.bytes())
	}
	for i := range fullKeyBytes / MaxStringBytes {
		b.SetString(0, uint64(i), fmt.Append(nil, i), value, NoExpiry)
	}
	if b.bytes() < fullKeyBytes || !b.isFull() {
		t.Errorf("a megabyte of values counts as %d bytes", b.bytes())
	}
	if b.Flush(0); len(b.values) > 0 {
		t.Errorf("%d bytes of values outlast a flush", len(b.values))
	}
}

// FuzzStringCommands: no command panics, or gives the sink what it cannot keep.
func FuzzStringCommands(f *testing.F) {
	f.Add("SET k 1 PX 5;INCRBY k 2;APPEND k x;SETRANGE k 16383 ab;SETBIT j 9 1;RENAME j k;PERSIST k", false)
	f.Add("MSETEX 1 k state KEEPTTL;COPY k j DB 20;EVAL s -1;SORT k STORE;BITOP NOT k;SWAPDB 0 1", true)
	f.Fuzz(func(t *testing.T, commands string, limitsOnly bool) {
		s := newState()
		s.limitsOnly = limitsOnly
		a := NewApplier(16, s, func(Event) error { return nil })
		for line := range strings.SplitSeq(commands, ";") {
			if words := wordsOf(line); len(words) > 0 {
				must(t, a.Apply(words, atClock(now)))
			}
		}
		for p, found := range s.texts {
			if !s.KeepsString([]byte(found.value)) {
				t.Errorf("%v has %q", p, found.value)
			}
		}
	})
}
