package persistence

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/internal/replication/revision"
	"github.com/cellserver/cellserver/internal/script/scriptlog"
	"github.com/cellserver/cellserver/internal/sys/vfs"
	"github.com/cellserver/cellserver/internal/sys/vfs/vfstest"
)

const firstIncrement = "appendonly.aof.1.incr.aof"

// compactFile returns an increment with these blocks, each of which calls all before it safe.
func compactFile(fileClock, blockClock int64, blocks ...[]byte) string {
	file, header := appendFileHeader(nil, fileClock)
	for _, records := range blocks {
		block := append(make([]byte, blockHeaderBytes), records...)
		blockHeader{len(records), blockClock, int64(len(file))}.put(block, header.seed)
		file = append(file, block...)
	}
	return string(file)
}

// everyRecord returns records of each kind.
func everyRecord() []byte {
	var b Batch
	b.level = eviction.Half
	b.Set(0, 1, []byte("api:ann:day"), later)
	b.level = eviction.Short | eviction.Little
	b.SetString(0, 2, []byte("api:bob:day"), []byte("5"), NoExpiry)
	b.Delete(3, 3, []byte("api"))
	var e encoder
	e.batch(&b, 0, b.Len())
	e.flush(4)
	e.swap(0, 2)
	e.script(scriptlog.Change{Verb: scriptlog.Load, Text: "return 1"}.Records()[0])
	e.offset(300)
	e.revision(revision.Revision{Lineage: 1, Term: 2, Offset: 3, Alone: 4})
	return e.buf[blockHeaderBytes:]
}

// recordsOfBlocks returns how many records each block of a sound increment has.
func recordsOfBlocks(t *testing.T, content string) (counts []int) {
	for rest := []byte(content[fileHeaderBytes:]); len(rest) > 0; {
		header, err := parseBlockHeader(rest)
		must(t, err)
		var d decoder
		counts = append(counts, 0)
		for d.begin(rest[blockHeaderBytes:][:header.bytes]); d.next(&decodedRecord{}); {
			counts[len(counts)-1]++
		}
		must(t, d.err)
		rest = rest[blockHeaderBytes+header.bytes:]
	}
	return counts
}

// A levelState is a state that takes TATs in batches, and notes the level of each key.
type levelState struct {
	*state
	level  eviction.Level
	levels map[string]eviction.Level
}

func newLevelState() *levelState {
	return &levelState{state: newState(), levels: map[string]eviction.Level{}}
}

func (s *levelState) SetLevel(level eviction.Level) { s.level = level }

func (s *levelState) StoreString(db int, key, value []byte, expiry int64) {
	s.state.StoreString(db, key, value, expiry)
	s.levels[string(key)] = s.level
}

func (s *levelState) StoreTATs(entries []TATRecord) {
	for _, e := range entries {
		s.Store(e.DB, e.Key, e.TATNanos)
		s.levels[string(e.Key)] = e.Level
	}
}

// Files have these bytes, so they must not change.
func TestCompactFormat(t *testing.T) {
	const want = "CELLAOF1" + "\x00\x00\x3e\xf1\xee\x27\x5e\x1a" + "\xf1\xb9\x60\x64" +
		"\xce" + "\x9e\xca\xeb\x03" + "\x60\x00\x00" + "\x00\x00\x3e\xf1\xee\x27\x5e\x1a" + "\x14\x00\x00\x00\x00\x00\x00\x00" +
		"\x31\x00\x00\x0bapi:ann:day" + "\x00\xe8\xb4\x39\x06\x28\x5e\x1a" +
		"\x52\x04\x04\x03bob" + "\xff\xff\xff\xff\xff\xff\xff\x7f" + "\x015" +
		"\x04\x03" + "\x03\x03\x00\x00" +
		"\x05\x04" + "\x06\x00\x02" + "\x07\x23cellserver:script:load:8:0:return 1" + "\x08\xac\x02" + "\x09\x01\x02\x03\x04"
	if got := compactFile(now, now, everyRecord()); got != want {
		t.Errorf("%x\nwant\n%x", got, want)
	}
	got := newLevelState()
	loaded, err := LoadLog(logOf(t, want), loadOptions, got)
	must(t, err)
	sameValues(t, got.tats, map[place]int64{{2, "api:ann:day"}: later})
	sameValues(t, got.texts, map[place]text{{2, "api:bob:day"}: {"5", NoExpiry}})
	wantLevels := map[string]eviction.Level{"api:ann:day": eviction.Half, "api:bob:day": eviction.Short | eviction.Little}
	if !maps.Equal(got.levels, wantLevels) || loaded.Stream.Offset != 300 || loaded.Revision.String() != "1:2:3+4" ||
		loaded.Scripts == nil || loaded.ClockNanos != now || loaded.Records != 5 || loaded.Warning() != "" {
		t.Errorf("%v, %+v", got.levels, loaded)
	}
}

func TestManifestCallsIncrementsCompact(t *testing.T) {
	s, content := blocks(t, 2)
	want := "file appendonly.aof.1.base.rdb seq 1 type b\nfile appendonly.aof.1.incr.aof seq 1 type c\n"
	if got := s.file("appendonly.aof.manifest"); got != want || !IsCompact(s.place) {
		t.Errorf("%q, want %q", got, want)
	}
	record := func(key string) []byte {
		return binary.LittleEndian.AppendUint64(append([]byte{byte(tatRecord), 0, 0, 2}, key...), uint64(later))
	}
	if want := compactFile(now, now, record("k0"), record("k1")); content != want {
		t.Errorf("%x\nwant\n%x", content, want)
	}
}

// Keys of few letters share much with their neighbours, also more than a record can say, and both ends may overlap.
func TestKeysSurviveSharing(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	s := openShop(t, onDisk(vfstest.NewDisk(1)), Settings{Policy: No})
	for i := range 4000 {
		key := []byte(strings.Repeat("a", []int{0, 1, 7, 8, 9, 17, 254, 255, 256, 511, 600}[random.IntN(11)]+random.IntN(3)))
		if i%1000 == 0 {
			key = []byte(strings.Repeat("a", MaxKeyBytes))
		}
		for range random.IntN(3) * min(len(key), 1) {
			key[random.IntN(len(key))] = 'b'
		}
		switch db := random.IntN(20) / 19; random.IntN(10) {
		case 0:
			s.del(db, string(key))
		case 1:
			s.set(db, string(key), now-1)
			delete(s.state.tats, place{db, string(key)})
		default:
			s.set(db, string(key), later+int64(i))
		}
		if random.IntN(100) == 0 {
			s.wait(second)
		}
	}
	s.wait(2 * second)
	got, _ := s.reload()
	sameState(t, got, s.state)
	inBatches := newLevelState()
	_, err := LoadLog(s.place, loadOptions, inBatches)
	must(t, err)
	sameState(t, inBatches.state, s.state)
}

func TestEachBlockNamesItsDatabase(t *testing.T) {
	s := openShop(t, onDisk(vfstest.NewDisk(1)), Settings{Policy: Always})
	for i := range 2 * splitBlockBytes / 1000 {
		s.set(7, fmt.Sprint(i, strings.Repeat("k", 1500), i), later)
	}
	must(t, s.pass())
	if counts := recordsOfBlocks(t, s.file(firstIncrement)); len(counts) < 3 {
		t.Fatalf("the blocks have %d records", counts)
	}
	got, _ := s.reload()
	sameState(t, got, s.state)
}

// TestOwnTornTail cuts a log of ours anywhere, and puts zeros in place of its end: whole blocks are loaded, and
// the log goes on.
func TestOwnTornTail(t *testing.T) {
	_, content := blocks(t, 3)
	each := (len(content) - fileHeaderBytes) / 3
	for size := range len(content) {
		for _, zeros := range []int{0, 5000} {
			s, _ := blocks(t, 0)
			must(t, s.log.Close())
			putFile(t, s.disk, "appendonlydir", s.place.path(firstIncrement), content[:size]+strings.Repeat("\x00", zeros))
			got := newState()
			loaded, err := LoadLog(s.place, loadOptions, got)
			if size < fileHeaderBytes && zeros > 0 { // a header is synced before its file is listed
				if !errors.Is(err, ErrDamage) {
					t.Fatalf("cut to %d and zeros: %v", size, err)
				}
				continue
			}
			must(t, err)
			whole, torn := max(0, size-fileHeaderBytes)/each, size
			if size >= fileHeaderBytes {
				torn = (size - fileHeaderBytes) % each
			}
			if len(got.tats) != whole || loaded.TornBytes != int64(torn+zeros) {
				t.Fatalf("cut to %d and %d zeros: %d keys, %+v", size, zeros, len(got.tats), loaded)
			}
			s = openShop(t, s.place, Settings{Policy: Always})
			s.set(0, "next", later)
			must(t, s.pass())
			if got, loaded := s.reload(); len(got.tats) != whole+1 || loaded.TornBytes != 0 {
				t.Fatalf("cut to %d and %d zeros, and continued: %v, %+v", size, zeros, got.tats, loaded)
			}
		}
	}
}

func TestBytesMissingFromTheMiddleAreDamage(t *testing.T) {
	s, content := blocks(t, 5)
	for at := fileHeaderBytes; at < len(content)/2; at++ {
		putFile(t, s.disk, "appendonlydir", s.place.path(firstIncrement), content[:at]+content[at+1:])
		if _, err := LoadLog(s.place, loadOptions, newState()); !errors.Is(err, ErrDamage) {
			t.Fatalf("without byte %d: %v", at, err)
		}
	}
}

// Otherwise a client could store a value that keeps the server from starting after a crash.
func TestBlockOfAnotherFileIsNoPromise(t *testing.T) {
	foreign := compactFile(now+1, now, make([]byte, 1000), nil)
	forged := appendBytes([]byte{byte(stringRecord), 0, 0, 1, 'k', 0, 0, 0, 0, 0, 0, 0, 0x7f}, []byte(foreign+"end"))
	content := compactFile(now, now, forged)
	loaded, err := LoadLog(logOf(t, content[:len(content)-1]), loadOptions, newState())
	if err != nil || loaded.TornBytes == 0 || loaded.TornRecords != 0 {
		t.Errorf("%+v, %v", loaded, err)
	}
}

// A block with a right checksum was written like that, so a fault in it is never a torn tail.
func TestUnsoundRecordsAreRefused(t *testing.T) {
	length := func(n uint64) string { return string(binary.AppendUvarint(nil, n)) }
	const expiry = "\xff\xff\xff\xff\xff\xff\xff\x7f"
	for records, want := range map[string]string{
		"\x00":                 "unknown kind 0",
		"\x0a":                 "unknown kind 10",
		"\x83\x00\x00\x00":     "eviction level 8",
		"\x03\x01\x00\x00":     "shares more",
		"\x03\x00\x01\x00":     "shares more",
		"\x01\x00\x00\x01k123": "middle of a record",
		"\x03\x00\x00\x02k":    "middle of a record",
		"\x04" + length(256):   "limit of 255",
		"\x03\x00\x00" + length(MaxKeyBytes+1) + strings.Repeat("k", MaxKeyBytes+1):                     "limit of 65535",
		"\x03\x00\x00\x01k\x03\x01\x00" + length(MaxKeyBytes) + strings.Repeat("k", MaxKeyBytes):        "limit of 65534",
		"\x02\x00\x00\x01k" + expiry + length(MaxStringBytes+1) + strings.Repeat("v", MaxStringBytes+1): "limit of 16384",
		"\x07" + length(math.MaxUint64): "limit of 65535",
	} {
		_, err := LoadLog(logOf(t, compactFile(now, now, []byte(records))), loadOptions, newState())
		damage, _ := errors.AsType[*DamageError](err)
		if damage == nil || damage.Offset != int64(fileHeaderBytes) || !strings.Contains(damage.Reason, want) {
			t.Errorf("%.20q: %v, want %s", records, err, want)
		}
	}
}

func TestBlockPastTheLimitIsRefused(t *testing.T) {
	deletions := []byte(strings.Repeat("\x03\x00\x00\x00", maxBlockBytes/4))
	_, err := LoadLog(logOf(t, compactFile(now, now, append(deletions, 4, 0), nil)), loadOptions, newState())
	if !errors.Is(err, ErrDamage) || !strings.Contains(err.Error(), errBlockTooLong.Error()) {
		t.Error(err)
	}
	_, err = LoadLog(logOf(t, compactFile(now, now, deletions)), loadOptions, discardAll)
	must(t, err)
}

func TestLaterVersionIsRefused(t *testing.T) {
	_, err := LoadLog(logOf(t, "CELLAOF2"), loadOptions, newState())
	if !errors.Is(err, ErrDamage) || !strings.Contains(err.Error(), adviceStop) {
		t.Error(err)
	}
}

func TestStampHasTheLastWholeBlock(t *testing.T) {
	s, _ := blocks(t, 1)
	for i := range 3 {
		s.now += second
		for k := range 30_000 {
			s.set(0, fmt.Sprint(k, "-", i, "-", k), later)
		}
		must(t, s.pass())
	}
	s.now += second
	s.set(0, "last", later)
	must(t, s.pass())
	content := s.file(firstIncrement)
	for cut, want := range []int64{s.now, s.now - second} {
		putFile(t, s.disk, "appendonlydir", s.place.path(firstIncrement), content[:len(content)-cut])
		if stamp, err := PeekAOF(s.place); err != nil || stamp.ClockNanos != want || stamp.Bytes < maxBlockBytes {
			t.Errorf("without %d bytes: %+v, %v, want %d", cut, stamp, err, want)
		}
	}
}

// Garbage from each write would have the collector stop a busy server every few seconds.
func TestWriteAllocatesNothing(t *testing.T) {
	at := onDisk(vfs.OS{})
	at.Dir = t.TempDir()
	s, key := openShop(t, at, Settings{Policy: No}), []byte("key")
	got := testing.AllocsPerRun(100, func() {
		s.shards[0].Set(0, 1, key, later)
		s.shards[0].Append()
		s.log.Flush()
	})
	if got > 0 {
		t.Errorf("%v allocations", got)
	}
	must(t, s.log.Close())
}

// FuzzCompactRecords gets past the checksum, which FuzzLoadLog does not.
func FuzzCompactRecords(f *testing.F) {
	f.Add(everyRecord(), everyRecord())
	f.Fuzz(func(t *testing.T, first, second []byte) {
		content := compactFile(now, now, first, second)
		loadsAlikeTwice(t, content)
		single, inBatches := newState(), newLevelState()
		_, err := LoadLog(logOf(t, content), loadOptions, single)
		if _, other := LoadLog(logOf(t, content), loadOptions, inBatches); fmt.Sprint(other) != fmt.Sprint(err) {
			t.Fatalf("%v, and in batches %v", err, other)
		}
		sameState(t, inBatches.state, single)
	})
}
