package accesslog

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/cellserver/cellserver/internal/policy/describe"
	"github.com/cellserver/cellserver/internal/rule/caller"
	"github.com/cellserver/cellserver/internal/rule/httproute"
)

const (
	// SortWindow is how many later calls may come before a call that is still sorted into its place.
	SortWindow = 250_000
	// batchCalls is how many calls are taken from a file at once. Files are merged by the earliest time in
	// a batch, so a single wrong stamp holds none of them back.
	batchCalls = 64
	// Faults in more lines than both of these mean that the result would mislead.
	maxFaultPercent, toleratedFaults = 10, 10
)

// Options name fields and select requests. The zero value counts each request as 1 for its address.
type Options struct {
	Format *Format // nil to detect it

	By, Address, Forwarded, Time, Duration, Cost, MethodField, PathField string

	DurationUnit time.Duration     // 0 to go by the field's name
	Proxies      *caller.Addresses // nil for the private networks
	WithoutKey   WithoutKey        // "" is like ByAddress
	OneCaller    bool

	Methods, Paths []string // a request needs one of the methods, and one of the paths as a prefix
}

// None in Options.Forwarded or Options.Duration says that no field has that role.
const None = "none"

func (o *Options) proxies() caller.Addresses { return *cmp.Or(o.Proxies, &privateProxies) }

// An Input is one file, which may be compressed. It is opened once.
type Input struct {
	Name string
	Open func() (io.ReadCloser, error)
}

// A Call is one request.
type Call struct {
	Nanos  int64 // Unix time
	Cost   int64 // below 0 only for a refund by CL.THROTTLE
	Caller int   // an index in Log.Callers
}

// A Skip counts the lines that were left out for one reason.
type Skip struct {
	Reason string `json:"reason"`
	Lines  int64  `json:"lines"`
	File   string `json:"first_file"`
	Line   int64  `json:"first_line"`
}

func (s Skip) String() string {
	return fmt.Sprintf("%s %s, first at line %d of %s", describe.Plural(s.Lines, "line"), s.Reason, s.Line, describe.Name(s.File))
}

// A fault is why a line is skipped. It continues "3 lines".
type fault string

func (f fault) Error() string { return string(f) }

const (
	errFormat   fault = "cut off or in another format"
	errLong     fault = "longer than 64 KiB"
	errTime     fault = "without a readable date and time"
	errCost     fault = "without a whole number from 0 to 10^12 as the cost"
	errDuration fault = "without a readable duration"
	errLate     fault = "out of order by more than 250,000 calls"

	// Any number of these is tolerated.
	errNoCaller fault = "without a caller"
	errMessage  fault = "without a request"
)

var (
	errNoData     = errors.New("the line is empty or a header")
	errUnselected = errors.New("the line is not selected")
)

// A Log reads inputs once, and keeps what it has found out about them.
type Log struct {
	Options Options
	// VisitStamps, if set, gets the calls once more if there are GuessedDurations, with no duration subtracted.
	VisitStamps func([]Call) error

	Callers    []string // has a call's caller by the time that it is visited
	Calls      int64
	Unselected int64 // lines with another method, path or command
	Skips      []Skip
	Formats    []string
	By         []string // the fields that have named callers
	LacksZone  bool     // some times had no zone, and were taken as UTC
	LacksStart bool     // some times may be those of a request's end
	HasHashes  bool     // some callers are named by the hash of a credential
	Keyless    int64    // calls that count although they lack the field of Options.By
	Forwarded  int64    // calls whose caller a proxy has named
	Durations  []string // the fields that were subtracted from times
	Overlong   int64    // calls that count at their end, because they began before the window for sorting
	Readings   []Reading

	// GuessedDurations were subtracted from times that may already be starts.
	GuessedDurations []string

	prefixes        []httproute.Prefix
	names           parsedNames
	missing         map[string]error // by option; nil once a file has had its field
	addressFields   []string
	doubts          []string
	trusted         trustCache
	unreadDurations int64
	hops            hopCounts
	repeats         repeats
	unnamed         unnamedAddresses

	indexes        *callerIndex // in Callers
	faults         int64
	starts, stamps window // stamps has no visit unless VisitStamps is needed
}

// Read visits all calls in the order of time, in slices that are valid only during the visit. Calls of
// one file with the same time keep their order.
func (l *Log) Read(inputs []Input, visit func([]Call) error) error {
	l.indexes, l.names, l.missing = newCallerIndex(), parsedNames{}, map[string]error{}
	l.trusted = trustCache{}
	for _, path := range l.Options.Paths {
		l.prefixes = append(l.prefixes, httproute.NewPrefix(path))
	}
	var m merge
	defer m.close()
	if err := m.open(l, inputs); err != nil {
		return err
	}
	// Each file has given its first call, so all layouts are chosen.
	l.starts = window{visit: visit}
	if l.GuessedDurations != nil {
		l.stamps = window{visit: l.VisitStamps}
	}
	for m.Len() > 0 {
		if err := m.step(l.take); err != nil {
			return err
		}
		// The last batch of each file can be ahead of the others, and must not use up the window.
		if kept := SortWindow + m.begun*batchCalls; len(l.starts.pending) >= kept+SortWindow {
			if err := l.release(kept); err != nil {
				return err
			}
		}
	}
	if err := l.check(); err != nil {
		return err
	}
	return l.release(0)
}

func (l *Log) take(file string, batch []entry) {
	l.indexes.preload(batch)
	for i := range batch {
		e := &batch[i]
		if e.stampNanos < l.starts.visitedNanos {
			l.skip(errLate, file, e.line, 1)
			continue
		}
		if e.nanos < l.starts.visitedNanos {
			e.nanos = e.stampNanos
			l.Overlong++
		}
		index := l.indexes.findOrAdd(e, len(l.Callers))
		if index == len(l.Callers) {
			l.Callers = append(l.Callers, string(e.caller))
		}
		l.Calls++
		l.starts.add(Call{e.nanos, e.cost, index})
		if l.stamps.visit != nil {
			// A call that is too late only for this window still counts, so that both have the same calls.
			l.stamps.add(Call{max(e.stampNanos, l.stamps.visitedNanos), e.cost, index})
		}
	}
}

// release visits all calls but the latest few.
func (l *Log) release(kept int) error {
	if err := l.starts.release(kept); err != nil || l.stamps.visit == nil {
		return err
	}
	return l.stamps.release(kept)
}

func (l *Log) skip(reason fault, file string, line, lines int64) {
	if reason != errNoCaller && reason != errMessage {
		l.faults += lines
	}
	if i := slices.IndexFunc(l.Skips, func(s Skip) bool { return s.Reason == string(reason) }); i >= 0 {
		l.Skips[i].Lines += lines
	} else {
		l.Skips = append(l.Skips, Skip{string(reason), lines, file, line})
	}
}

// check fails if too little was read for a report.
func (l *Log) check() error {
	for _, option := range slices.Sorted(maps.Keys(l.missing)) {
		if err := l.missing[option]; err != nil {
			return err
		}
	}
	var details string
	for _, s := range l.Skips {
		details += "\n  " + s.String()
		switch fault(s.Reason) {
		case errLate:
			details += "\n  sort the log by time, or name its files instead of joining them"
		case errFormat:
			details += "\n  give the format with --log-format, or keep one program's lines with grep"
		case errNoCaller:
			details += "\n  name the caller's field with --by, or count all calls together with --one-caller"
		case errTime:
			details += "\n  --time takes a field with a Unix time, or one like 2026-03-04T12:00:00Z"
		}
	}
	switch read := l.Calls + l.Unselected; {
	case l.faults > read, l.faults > toleratedFaults && l.faults*100 > (read+l.faults)*maxFaultPercent:
		return fmt.Errorf("over %d%% of the lines cannot be used:%s", maxFaultPercent, details)
	case l.Calls == 0 && l.Unselected > 0:
		return fmt.Errorf("found no calls, but %s with another method, path or command%s", describe.Plural(l.Unselected, "line"), details)
	case l.Calls == 0:
		return fmt.Errorf("found no calls%s", details)
	}
	return nil
}
