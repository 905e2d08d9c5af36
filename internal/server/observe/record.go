package observe

// A Record is everything that is counted for one loop, for others to read.
type Record struct {
	Counters
	Rates     Rates
	Passes    *Histogram   // how long the loop's passes took that had work
	durations []*Histogram // of calls, by command; nil: none was timed
}

// NewRecord returns an empty record for that many commands.
func NewRecord(commands int) Record {
	return Record{Counters: NewCounters(commands), Passes: new(Histogram), durations: make([]*Histogram, commands)}
}

// Settle moves the contents of the tally to the record. The time is in Unix nanoseconds.
func (r *Record) Settle(t *Tally, now int64) {
	r.Activity.add(&t.Activity)
	t.Activity = Activity{}
	for i := range t.runs[:t.used] {
		r.count(&t.runs[i])
	}
	t.used = 0
	r.Rates.Sample(now, &r.Counters)
}

func (r *Record) count(run *run) {
	c := &r.ByCommand[run.command]
	r.Commands += uint64(run.calls)
	c.Calls += uint64(run.calls)
	c.Nanos += run.nanos
	if !run.isTimed {
		return
	}
	if r.durations[run.command] == nil {
		r.durations[run.command] = new(Histogram)
	}
	r.durations[run.command].Record(run.nanos/int64(run.calls), uint64(run.calls))
}

// Durations returns how long the calls of a command took, or nil if none was timed. The histogram keeps counting.
func (r *Record) Durations(command int) *Histogram { return r.durations[command] }

// Reset zeroes everything.
func (r *Record) Reset() { *r = NewRecord(len(r.ByCommand)) }
