package persistence

import (
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/internal/replication/revision"
	"github.com/cellserver/cellserver/internal/script/scriptlog"
	"github.com/cellserver/cellserver/resp"
)

// checksummedFrom is the first RDB version that ends with a checksum.
const checksummedFrom = 5

// historyIDBytes is the length of a StreamPlace's ID.
const historyIDBytes = 40

// RDBOptions says how to read an RDB file.
type RDBOptions struct {
	NowNanos  int64 // entries whose TAT has passed by then are left out
	Databases int   // number of databases
	Strict    bool  // anything that would be left out, except expired entries, is an error
	AnyClock  bool  // an impossible clock reading is ignored instead of being damage
	// SkipOtherDatabases leaves out the keys of databases that do not exist, instead of failing.
	SkipOtherDatabases bool
	// Progress, if set, is called about every inputBytes with the number of bytes read. If it returns an error, the reading
	// stops. The calls go on at the end of the file while a sink stores entries that it has held back.
	Progress func(bytesRead int64) error
	// Shadow, if set, is filled by ReadRDB, for the Applier of the commands that follow the file.
	Shadow *Shadow
	// HearClock, if set, gets the time of a cellserver's file before any entry. That time replaces NowNanos.
	HearClock func(nanos int64)
}

// An rdbReader reads one file.
type rdbReader struct {
	file    *rdbInput
	in      *rdbInput // file, or its contents if it is compressed
	options RDBOptions
	sink    Sink
	levels  levelSink // sink, if it is one
	found   Found
	version int
	valkey  bool
	strings bool // the file has auxStrings
	mark    AOFMark
	scripts scriptlog.Decoder

	skipsScripts bool // only the file's time and mark are wanted

	db           uint64
	beyond       bool  // the file has a database that does not exist here
	expiryMillis int64 // of the next entry
	frequency    byte  // the same
	templates    map[uint64]uint64
	key          []byte
	emptyKeys    int
}

// maxEmptyKeys bounds the entries whose key is empty, of which a database can have one. Zero bytes read as
// such entries, so a file that a fault has filled with zeros would otherwise fill the memory.
const maxEmptyKeys = 1 << 16

// ReadRDB reads an RDB file written by Redis up to 8.12 (versions 1 to 17) or Valkey up to 9.2 (80 and 81), or by a later one
// that uses only what those know, and gives each entry to the sink. ReadRDB returns what it
// found and the length of the file, which may be less than source holds, because the old form of log continues after it.
//
// Its memory is bounded, whatever the file says. An error that wraps ErrDamage says where it stopped. The entries already
// passed to the sink are then worthless, since a wrong checksum shows only at the end.
func ReadRDB(source io.Reader, options RDBOptions, sink Sink) (Found, int64, error) {
	staging, stages := sink.(stager)
	if stages {
		staging.Stage()
	}
	found, size, err := readRDB(source, options, sink)
	for more := stages; more && err == nil; {
		if more = staging.StoreStaged(); options.Progress != nil {
			err = options.Progress(size)
		}
	}
	return found, size, err
}

func readRDB(source io.Reader, options RDBOptions, sink Sink) (Found, int64, error) {
	r := &rdbReader{file: newRDBInput(source), options: options, sink: sink, expiryMillis: NoExpiry}
	r.found.keptPlain = keeps(sink, nil)
	r.levels, _ = sink.(levelSink)
	if r.levels != nil {
		defer r.levels.SetLevel(eviction.Unknown)
	}
	if options.Progress != nil {
		r.file.refilled = options.Progress
	}
	err := r.header()
	for done := false; err == nil && !done; {
		if key, value, expiryMillis, frequency, ok := r.in.usualEntry(); ok {
			r.frequency = frequency
			err = r.stringEntry(key, value, expiryMillis, false, false)
			r.expiryMillis, r.frequency = NoExpiry, 0
		} else {
			done, err = r.item()
		}
	}
	r.describeSource()
	if err != nil && r.file.trouble == nil && !isRefusal(err) {
		err = &offsetError{r.file.consumed(), err}
	}
	return r.found, r.file.consumed(), err
}

// describeSource tells the shadow what the fields before the entries say.
func (r *rdbReader) describeSource() {
	if s := r.options.Shadow; s != nil && r.found.ours {
		s.incomplete = s.incomplete || r.found.Stream.LeftOut
	} else if s != nil {
		s.source = redisSource
	}
}

// header reads "REDIS" and four digits, or "VALKEY" and three.
func (r *rdbReader) header() (err error) {
	if r.in, err = r.file.contents(); err != nil {
		return err
	}
	head, err := r.in.next(len("REDIS0010"))
	if err != nil {
		return err
	}
	digits := string(head[len(rdbMagic):])
	if string(head[:len("VALKEY")]) == "VALKEY" {
		r.valkey = true
		digits = string(head[len("VALKEY"):])
	} else if string(head[:len(rdbMagic)]) != rdbMagic {
		return errors.New("not an RDB file")
	}
	version, err := strconv.ParseUint(digits, 10, 16)
	if err != nil || version == 0 {
		return fmt.Errorf("%q is no RDB version", digits)
	}
	r.version = int(version)
	return nil
}

// item reads an opcode and its fields, or an entry.
func (r *rdbReader) item() (done bool, err error) {
	op, err := r.in.byte()
	if err != nil {
		return false, err
	}
	switch op {
	case opEOF:
		if err := r.end(); err != nil || !r.beyond {
			return true, err
		}
		return true, &databasesError{r.options.Databases}
	case opSelectDB:
		r.describeSource()
		r.db, err = r.in.plainLength()
		r.beyond = r.beyond || r.inOtherDatabase() && !r.options.SkipOtherDatabases
	case opResizeDB:
		err = r.in.skipLengths(2)
	case opExpireMillis:
		var millis uint64
		millis, err = r.in.uint64()
		r.expiryMillis = int64(millis)
	case opExpireSeconds:
		var seconds uint32
		seconds, err = r.in.uint32()
		r.expiryMillis = int64(int32(seconds)) * 1000
	case opIdle:
		err = r.in.skipLengths(1)
	case opFrequency:
		r.frequency, err = r.in.byte()
	case opAux:
		err = r.aux()
	case opFunction, opFunctionPreGA:
		err = r.function(op)
	case opModuleAux:
		err = r.in.sequence(r.in.lengths(1), r.in.skipModuleFields)
	case opSlotInfo:
		err = r.in.skipLengths(3)
	default:
		err = r.laterItem(op)
	}
	return false, err
}

func (r *rdbReader) inOtherDatabase() bool { return r.db >= uint64(r.options.Databases) }

// laterItem reads an opcode that Redis and Valkey use for different things, or an entry.
func (r *rdbReader) laterItem(op byte) error {
	switch {
	case op == opSlotImport && r.valkey:
		return r.in.skipSlotImport()
	case op == opKeyMetadata:
		return r.in.skipKeyMetadata()
	case op == opTemplate && !r.valkey:
		return r.template()
	case op == opCommand && r.valkey:
		return errForklessResync
	case op == opNoEviction && !r.valkey:
		return nil // eviction follows its own rule here
	case op >= opNoEviction:
		return unknownKind("opcode", op)
	}
	err := r.entry(op)
	r.expiryMillis, r.frequency = NoExpiry, 0
	return err
}

// end verifies the checksum. A server with checksums turned off writes 0.
func (r *rdbReader) end() error {
	if r.version < checksummedFrom {
		return nil
	}
	computed := r.in.checksum()
	stored, err := r.in.uint64()
	if err == nil && stored != 0 && stored != computed {
		err = fmt.Errorf("the checksum is %016x and should be %016x", stored, computed)
	}
	if err == nil && r.in != r.file {
		err = r.in.endFrame()
	}
	return err
}

// aux reads a field of metadata. The few that matter are clock readings and the place in a stream.
func (r *rdbReader) aux() error {
	name, _, err := r.in.string(len(auxCompleteAt))
	if err != nil {
		return err
	}
	unitNanos := int64(0)
	switch string(name) {
	case auxClock:
		unitNanos, r.found.ours = 1, true
		r.found.Stream.SkipsStrings = r.found.Stream.ID != "" && !r.strings // both come before the clock
	case auxStrings:
		r.strings = true
		return r.in.skipStrings(1)
	case auxAOF:
		return r.auxAOFMark()
	case auxRevision, auxAlone:
		value, _, err := r.in.string(revision.MaxBytes)
		r.found.Revision = revision.Parse(string(value))
		return err
	case auxOrigin:
		value, _, err := r.in.string(originBytes)
		r.found.Origin = ParseOrigin(string(value))
		return err
	case auxPolicies:
		return r.auxPolicies()
	case auxScripts:
		r.found.Scripts = &scriptlog.Set{}
		return r.in.skipStrings(1)
	case auxScript:
		return r.auxScript()
	case auxRedisScript:
		return r.auxRedisScript()
	case auxCreated:
		unitNanos = nanosPerSecond
	case auxStreamID, auxStreamOffset, auxStreamDB, auxLeftOut, auxCompleteAt:
		return r.auxStream(string(name))
	default:
		return r.in.skipStrings(1)
	}
	value, _, err := r.in.string(maxTATBytes)
	if err != nil {
		return err
	}
	clock, isNumber := resp.ParseRedisInt(value)
	if !isNumber && unitNanos > 1 {
		return nil // Redis ignores it
	}
	if !isNumber {
		return errors.New("the clock is no number")
	}
	nanos, err := clockNanos(clock, unitNanos)
	if err != nil && !r.options.AnyClock {
		return err
	}
	r.found.ClockNanos = max(r.found.ClockNanos, nanos)
	if unitNanos > 1 {
		r.found.created = nanos
	} else if r.options.HearClock != nil {
		r.options.NowNanos = nanos
		r.options.HearClock(nanos)
	}
	return nil
}

// auxStream reads a field about a stream. One that makes no sense is ignored, as in Redis: the worst that follows is a full copy
// from the master.
func (r *rdbReader) auxStream(name string) error {
	value, _, err := r.in.string(historyIDBytes)
	if err != nil {
		return err
	}
	stream := &r.found.Stream
	n, isNumber := resp.ParseRedisInt(value)
	switch {
	case name == auxStreamID && len(value) == historyIDBytes:
		stream.ID = string(value)
	case name == auxStreamOffset && isNumber && n >= 0:
		stream.Offset = n
	case name == auxStreamDB && isNumber && n >= 0 && n <= invalidDatabase: // it need not exist here
		stream.DB = int(n)
	case name == auxLeftOut:
		stream.LeftOut = isNumber && n == 1
	case name == auxCompleteAt && isNumber && n >= 0:
		r.found.CompleteAt = n
	}
	return nil
}

func (r *rdbReader) function(op byte) error {
	if op == opFunctionPreGA {
		if err := r.in.skipStrings(2); err != nil {
			return err
		}
		described, err := r.in.plainLength()
		if err != nil {
			return err
		}
		if err := r.in.skipStrings(min(described, 1)); err != nil {
			return err
		}
	}
	if err := r.in.skipStrings(1); err != nil {
		return err
	}
	return r.leaveOut(&r.found.Functions, nil)
}

func (r *rdbReader) leaveOut(counter *int64, key []byte) error {
	return r.found.leaveOut(counter, key, r.options.Strict)
}

func (r *rdbReader) entry(kind byte) error {
	key, longKey, err := r.in.string(MaxKeyBytes)
	if err != nil {
		return err
	}
	r.key = append(r.key[:0], key...)
	name := r.key
	if longKey {
		name = nil
	}
	if kind != typeString {
		if err := r.skipValue(kind); err != nil {
			return err
		}
		if s := r.options.Shadow; kind == typeBitmap && s != nil && r.found.keptPlain && !longKey && !r.inOtherDatabase() {
			s.leaveOut(int(r.db), name, r.expiryMillis) // or the next SETBIT would make a string of one bit
		}
		if r.expiryMillis != NoExpiry && expired(r.expiryMillis, r.options.NowNanos) {
			r.found.Expired++
			return nil
		}
		return r.leaveOut(&r.found.OtherTypes, name)
	}
	value, longValue, err := r.in.string(MaxStringBytes)
	if err != nil {
		return err
	}
	return r.stringEntry(r.key, value, r.expiryMillis, longKey, longValue)
}

// stringEntry stores an entry whose value is a string, or counts why not.
func (r *rdbReader) stringEntry(key, value []byte, expiryMillis int64, longKey, longValue bool) error {
	if len(key) == 0 && !longKey {
		if r.emptyKeys++; r.emptyKeys > maxEmptyKeys {
			return fmt.Errorf("more than %d entries have no key, as in a file that is filled with zeros", maxEmptyKeys)
		}
	}
	name := key
	if longKey {
		name = nil
	}
	if longValue {
		value = nil // which is not a TAT either
	}
	kept := !longValue && keeps(r.sink, value)
	tatNanos, v := judgeFor(kept, value, expiryMillis, r.options.NowNanos)
	if s := r.options.Shadow; s != nil && (kept || r.found.keptPlain) && !longKey && !r.inOtherDatabase() {
		s.note(int(r.db), key, value, expiryMillis, v, kept)
	}
	if r.levels != nil && r.found.ours { // a Redis counts calls there
		r.levels.SetLevel(levelOfFrequency(r.frequency))
	}
	switch {
	case r.beyond: // reported at the end, since until then this may be damage
	case v == hasExpired:
		r.found.Expired++
	case v == otherKey:
		return r.leaveOut(&r.found.OtherStrings, name)
	case r.inOtherDatabase():
		return r.leaveOut(&r.found.OtherDatabases, name)
	case longKey:
		return r.leaveOut(&r.found.LongKeys, name)
	case v == keptString:
		r.found.Entries++
		r.sink.StoreString(int(r.db), key, value, expiryMillis)
	default:
		r.found.Entries++
		r.sink.Store(int(r.db), key, tatNanos)
	}
	return nil
}

// skipValue skips a value of any type but a string.
func (r *rdbReader) skipValue(kind byte) error {
	if !r.valkey {
		switch kind {
		case typeTemplatePack:
			return r.in.skipStrings(1)
		case typeTemplateArray:
			return r.skipTemplateArray()
		}
		return r.in.skipValue(kind)
	}
	switch {
	case kind < valkeyHashFieldTTL:
		return r.in.skipValue(kind)
	case kind == valkeyHashFieldTTL:
		return r.in.repeat(r.in.strings(2), r.in.bytes(millisTimeBytes))
	case kind == valkeyPathHash:
		return r.in.repeat(r.in.strings(1), func() error { return r.in.repeat(r.in.strings(2)) })
	}
	return unknownKind("a value of type", kind)
}

// template records how many fields a template has.
func (r *rdbReader) template() error {
	id, err := r.in.plainLength()
	if err != nil {
		return err
	}
	fields, err := r.in.plainLength()
	if err != nil {
		return err
	}
	if r.templates == nil {
		r.templates = map[uint64]uint64{}
	}
	if r.templates[id] = fields; len(r.templates) > maxTemplates {
		return fmt.Errorf("more than %d templates of hashes, %w", maxTemplates, errUnknownKind)
	}
	return r.in.skipStrings(fields)
}

// skipTemplateArray skips as many values as the template has fields.
func (r *rdbReader) skipTemplateArray() error {
	id, err := r.in.plainLength()
	if err != nil {
		return err
	}
	fields, known := r.templates[id]
	if !known {
		return errors.New("a hash of a template that is not in the file")
	}
	return r.in.skipStrings(fields)
}
