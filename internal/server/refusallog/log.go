package refusallog

import (
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/server/logging"
)

// stopTimeout is how long a stop waits for a slow log. A server that restarts is down meanwhile, and
// Docker by default kills one after 10 seconds, before it could report the dropped lines.
const stopTimeout = 5 * time.Second

// A Log has the refusals of all shards that are not written yet.
type Log struct {
	config func() *config.Config
	out    *logging.Logger

	tables  []*table    // each belongs to whoever has its shard; nil while it would be empty
	isDirty atomic.Bool // a table is not nil
	taken   []*table    // from the shards, and not passed on yet
	written chan struct{}
}

// New returns a log that is on no shard yet.
func New(shards int, config func() *config.Config, out *logging.Logger) *Log {
	l := &Log{config: config, out: out, tables: make([]*table, shards), taken: make([]*table, shards), written: make(chan struct{})}
	close(l.written)
	return l
}

// Hook makes a shard's engine count its refusals, or stop that, as configured. The caller has the shard.
func (l *Log) Hook(shard int, e *engine.Engine) {
	if !l.config().LogRefusals {
		e.TellEachRefusal(nil)
		return
	}
	own := &l.tables[shard]
	e.TellEachRefusal(func(r *engine.Refusal) {
		if *own == nil {
			*own = new(table)
			l.isDirty.Store(true)
		}
		(*own).add(r, e.Now())
	})
}

// Run writes at each full minute, until stop is closed. onEachShard calls its argument with each shard
// held, and fails only if the server stops.
func (l *Log) Run(stop <-chan struct{}, onEachShard func(func(shard int)) error) {
	for {
		select {
		case <-stop:
			return
		case <-time.After(time.Until(time.Now().Truncate(time.Minute).Add(time.Minute))):
		}
		select {
		case <-stop:
			return
		case <-l.written:
		}
		if !l.isDirty.Swap(false) {
			continue
		}
		if onEachShard(func(i int) { l.taken[i], l.tables[i] = l.tables[i], nil }) != nil {
			return
		}
		l.startWriting()
	}
}

// Close writes what is left, or as much as the log takes in stopTimeout. Run must have returned, and
// nothing may use the shards any more.
func (l *Log) Close() {
	l.taken = append(l.taken, l.tables...)
	l.startWriting()
	select {
	case <-l.written:
	case <-time.After(stopTimeout):
	}
	l.out.EndBulks()
}

// startWriting writes the taken tables after any earlier ones, and then closes written.
func (l *Log) startWriting() {
	var tables []*table
	for _, t := range l.taken {
		if t != nil {
			tables = append(tables, t)
		}
	}
	clear(l.taken)
	lines, others := heaviest(tables)
	l.out.ExpectBulk(len(lines) + int(min(others, 1))) // the others share one line
	earlier, written := l.written, make(chan struct{})
	l.written = written
	go func() {
		defer close(written)
		<-earlier
		if len(tables) > 0 {
			l.write(lines, others)
		}
	}()
}

func (l *Log) write(lines []line, others uint64) {
	privacy := l.config().TopKeysPrivacy
	out := l.out.NewBulk()
	defer out.Close()
	for _, line := range lines {
		out.Write(line.record(privacy))
	}
	if others > 0 {
		out.Write(logging.Record{Message: "Refused calls that are not listed", Fields: []slog.Attr{slog.Uint64("count", others)}})
	}
}
