package masterlink

import (
	"time"

	"github.com/cellserver/cellserver/internal/replication"
	"github.com/cellserver/cellserver/internal/replication/revision"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/internal/server/cmdinfo"
	"github.com/cellserver/cellserver/internal/shard"
	"github.com/cellserver/cellserver/persistence"
	"github.com/cellserver/cellserver/resp"
)

// This file applies a master's stream of commands. Everything that has come at once is one step over all shards: 64 KB of commands take
// some 0.1 ms, and no client sees a part of a transaction, or the changes in another order.
//
// A master that is a Redis with redis-cell sends each call of CL.THROTTLE as it was made, without a time. So it is decided again, by the
// store's clock when it arrives. That never leaves a key with a state that it could not have, but what was refused there may be taken
// here, and a key that was unused owes its tokens for as much longer as the call was under way.

// A replayer applies the stream of one connection to a master.
type replayer struct {
	follower *Follower
	link     *Link
	stream   *replication.Link
	applier  *persistence.Applier
	sink     *shard.Sink

	revision revision.Revision // of the keys, during apply
	obeyed   int               // how many commands were no changes

	mustAnswer bool // the master wants to hear at once how far the server is
	leftString bool // a string that came over this connection was left out
	heardClock bool // the master is a cellserver
	leftOut    bool // the master has data that the server lacks, apart from strings that wait for an expiry

	freshUntil time.Duration // the uptime until which no record can have waited long: the replica was idle just before
	lastAhead  time.Duration // what judgeSkew was last told
	judgedSkew bool          // it has believed a difference

	onDisk  int64 // offset up to which the log has the stream on disk
	writing struct {
		offset   int64 // up to which it will have it
		position uint64
	}
}

func newReplayer(f *Follower, k *Link, stream *replication.Link) *replayer {
	r := &replayer{follower: f, link: k, stream: stream, leftOut: f.Stream.LeftOut()}
	r.onDisk, r.writing.offset = -1, -1 // a copy at offset 0 has yet to be written too
	r.sink = &shard.Sink{Set: f.Shards, LimitsOnly: f.Config().LimitsOnly, PutBackNanos: f.putBackNanos.Load()}
	r.applier = persistence.NewApplier(f.Config().Databases, r.sink, r.heed)
	r.applier.ChangeScripts = f.Scripts.Apply
	r.applier.Shadow = f.Stream.Shadow()
	r.applier.Renamed = cmdinfo.Renamed(f.Config().Renames)
	r.applier.Restart(f.Stream.Place().DB)
	return r
}

// apply applies all whole commands that have come, and passes their bytes on to the server's own replicas.
func (r *replayer) apply() (err error) {
	f := r.follower
	r.mustAnswer = false
	var done int
	if !f.InStep(r.link, func(now int64) {
		if !r.heardClock {
			r.applier.Shadow.Reconnected()
		}
		at, offset := now+r.sink.PutBackNanos, f.Stream.Offset()
		r.sink.PutBackFromNanos, r.revision = at, f.Stream.Revision()
		for words := [][]byte(nil); ; {
			if words, err = r.stream.Next(); err != nil || len(words) == 0 {
				break
			}
			obeyed := r.obeyed
			_ = r.applier.Apply(words, persistence.Times{NowNanos: at, FromNanos: at, CallNanos: at}) // heed returns no error
			if r.obeyed == obeyed && r.stream.Pending() > done {                                      // a transaction counts at its end
				r.revision = r.revision.ChangedAt(offset + int64(r.stream.Pending()))
			}
			done = r.stream.Pending()
		}
		if f.Config().ClusterEnabled {
			f.Shards.HandOver(now) // the AOF must get the changes before their revision
			f.Stream.SetRevision(r.revision)
		}
		f.Stream.SetLeftOut(r.leftOut || r.applier.HasWaitingStrings())
		if r.applier.LacksKeys() {
			f.needsResync.Store(true)
		}
		taken := r.stream.Take()
		done = len(taken)
		f.Stream.Relay(taken, r.applier.Database())
	}) {
		return ErrReplaced
	}
	f.Relayed(r.link, done)
	return err
}

// saved returns the offset up to which the server's log has the stream on disk, or -1 if it lacks the keys that came before the stream.
// It finds out step by step: what the shards have for the log now is asked about the next time.
func (r *replayer) saved() int64 {
	f := r.follower
	aof := f.AOF()
	if aof == nil {
		return -1
	}
	if aof.IsSynced(r.writing.position) {
		r.onDisk = r.writing.offset
		if f.Stream.Offset() > r.onDisk {
			f.InStep(r.link, func(int64) {
				f.Shards.HandOverRest()
				r.writing.offset, r.writing.position = f.Stream.Offset(), aof.Position()
			})
		}
	}
	return r.onDisk
}

// heed deals with the commands that are not changes of keys, and counts what is left out.
func (r *replayer) heed(e persistence.Event) error {
	switch e.Outcome {
	case persistence.Unknown:
		if !r.obey(e.Words) {
			r.leaveOut(e.Words[0])
		}
	case persistence.OtherString:
		r.leftString = true
		r.leaveOut(e.Key)
	case persistence.LongKey, persistence.OtherType:
		r.leaveOut(e.Key)
	case persistence.NoDatabase:
		if e.Name != "select" {
			r.leaveOut(e.Words[0])
		}
	}
	return nil
}

// obey carries out a command that is meant for servers, or for subscribers. It returns false if it does not know the command.
func (r *replayer) obey(words [][]byte) (known bool) {
	switch name := words[0]; {
	case argv.Is(name, "PING"):
		if len(words) > 1 {
			r.hearClock(words[1])
		}
	case argv.Is(name, "PUBLISH") && len(words) == 3:
		r.follower.Publish(words[1], words[2], false)
	case argv.Is(name, "SPUBLISH") && len(words) == 3:
		r.follower.Publish(words[1], words[2], true)
	case argv.Is(name, "FUNCTION") && len(words) > 1 && argv.Is(words[1], "FLUSH"): // this server has none to remove
	case argv.Is(name, "REPLCONF"):
		if len(words) > 1 && argv.Is(words[1], "GETACK") {
			r.mustAnswer = true
			if len(words) > 2 && string(words[2]) != "*" {
				r.follower.SetSeal(string(words[2]))
				r.revision = r.revision.Then(replication.AnnouncedRevision(words[2]))
			}
		}
	default:
		return false
	}
	r.obeyed++
	return true
}

// hearClock adjusts the store's clock to that of a master that is a cellserver, so that this server is never behind when it takes over:
// all callers that owe something would have to wait for longer then.
func (r *replayer) hearClock(word []byte) {
	nanos, ok := resp.ParseRedisInt(word)
	if !ok || !persistence.IsClock(nanos) {
		return
	}
	f := r.follower
	nanos -= r.sink.PutBackNanos
	r.judgeSkew(time.Duration(f.Clock.Now() - nanos))
	r.heardClock = true
	r.applier.Shadow.FromCellserver()
	// A cellserver has nothing that this one cannot keep, whatever the Redis had that it took over
	// from. Only under limits-only are some of its strings left out.
	_ = r.applier.Finish() // heed returns no error
	if r.leftString && f.Config().LimitsOnly {
		f.lacksStrings.Store(true)
	}
	r.leftOut = f.lacksStrings.Load()
	f.Clock.HearMaster(nanos)
}

// judgeSkew reports by how much the store's clock seems to be ahead of the master's, if that is credible. A
// record that has waited, as during a full resync, makes it seem further ahead. So a large difference counts
// only if the replica had caught up, or if the previous record showed the same: a backlog grows or shrinks.
func (r *replayer) judgeSkew(ahead time.Duration) {
	isSteady := r.heardClock && (ahead-r.lastAhead).Abs() <= clockSkewWarning
	r.lastAhead = ahead
	f := r.follower
	if ahead > clockSkewWarning && f.Clock.Uptime() >= r.freshUntil && !isSteady {
		return
	}
	if ahead > clockSkewWarning && !r.judgedSkew {
		f.Log.Warning("This server's clock is %v ahead of the master's. If it takes over, each key gains as much time, once.", ahead.Round(time.Millisecond))
	}
	r.judgedSkew = true
	f.skewNs.Store(int64(ahead))
	f.hasSkew.Store(true)
}

// caughtUpAfter is how long a master must have had nothing to send for its replica to count as caught up. It is
// shorter than the shortest repl-ping-replica-period.
const caughtUpAfter = 500 * time.Millisecond

// clockSkewWarning is by how much the clocks of a master and its replica must differ to be worth a warning.
const clockSkewWarning = 100 * time.Millisecond

// leaveOut counts something that the master has sent and the server has not applied. The log tells once a minute.
func (r *replayer) leaveOut(example []byte) {
	f := r.follower
	r.leftOut = true
	f.leftOutMu.Lock()
	defer f.leftOutMu.Unlock()
	left := &f.leftOut
	left.count++
	left.example = argv.Printed(example)
	if now := f.Clock.Uptime(); left.toldAt == 0 || now-left.toldAt >= time.Minute {
		f.Log.Warning("Left out of what the master sends: %d commands or keys that no limiter needs, the last one %q", left.count, left.example)
		*left = leftOut{toldAt: now}
	}
}
