package persistence

import "github.com/cellserver/cellserver/internal/script/scriptlog"

// An Applier executes the commands with which a log, or the stream of a master, describes changes. It passes the changes to a
// [Sink] and reports the outcome of each command. It does not know where the commands come from: its callers split bytes into
// words, know the times, and decide what is an error.
//
// The commands between MULTI and EXEC are all executed when EXEC arrives, or never if it does not.
//
// An open transaction is held in memory as a whole. The exported fields may be changed between calls.
type Applier struct {
	Sink Sink
	// Renamed maps the names that rename-command gives to commands to their original ones, in lower case. A Redis that has
	// renamed a command logs the new name, as the client sent it.
	Renamed map[string]string
	// Source says where the current commands come from, for Event.
	Source any
	// Shadow is empty at first. It may be replaced by the one that the history has had so far.
	Shadow *Shadow
	// ChangeScripts, if set, gets the changes to the stored scripts, of which tell hears nothing.
	ChangeScripts func(scriptlog.Change)

	databases   int // number of databases
	tell        func(Event) error
	db          int // as selected; it may not exist here
	lacksKeys   bool
	transaction *transaction // nil outside a transaction
	strings     waitingStrings
	scripts     scriptlog.Decoder
	name        []byte // buffer for a name

	edited  []byte // buffer for a value
	longKey []byte // that the current command has left out, if that is not its first argument
}

// NewApplier returns an Applier that is in database 0. It calls tell after every command except MULTI and EXEC, and for every
// string that has waited in vain. If tell returns an error, the current call of Apply or Finish stops and returns it, and the
// rest of a transaction is dropped.
func NewApplier(databases int, sink Sink, tell func(Event) error) *Applier {
	a := &Applier{Sink: sink, Shadow: &Shadow{}, databases: databases, tell: tell}
	a.strings.leaveOut = func(key string, source any) error {
		return tell(Event{Outcome: OtherString, Key: []byte(key), Source: source})
	}
	return a
}

// Times are the times that a command depends on, in Unix nanoseconds. A replica, which executes commands as they arrive, sets
// all three to its store's clock.
type Times struct {
	NowNanos  int64 // keys that have expired by then are gone
	FromNanos int64 // times to live count from here
	CallNanos int64 // the time at which CL.THROTTLE was decided
}

// An Outcome says what became of a command.
type Outcome int

// The outcomes. From LongKey on, they say why a command or a key is left out.
const (
	Applied     Outcome = iota // nothing more to report. This includes a string that is not a limiter key, since it may become one
	Stored                     // the key has a TAT, or a string that the sink keeps
	Expired                    // the value had already expired, and the key is deleted
	Throttled                  // CL.THROTTLE was passed to the sink
	LongKey                    // the key is longer than MaxKeyBytes
	OtherType                  // RESTORE of a type other than string, which has deleted the key
	OtherString                // a string waited in vain for the expiry of a limiter key. This is reported later, in an event of its own. Or RESTORE of a string too long
	NoDatabase                 // the command names a database that does not exist, or writes a key while one is selected
	Unknown                    // a command that is not applied, or not with these arguments. The sink has lost the strings that it changes
)

// An Event reports what became of a command. The words are valid until tell returns.
type Event struct {
	Outcome Outcome
	Name    string   // the command's original name, in lower case. "" for Unknown and a string that waited
	Words   [][]byte // the command as it arrived. nil for a string that waited
	Key     []byte   // the key that LongKey, OtherType and OtherString refer to
	Source  any      // the Applier's source when the command was executed
}

// transaction holds the commands between MULTI and EXEC.
type transaction struct {
	words [][]byte // of all commands
	ends  []int    // in words
}
