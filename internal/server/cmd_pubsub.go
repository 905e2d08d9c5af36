package server

import (
	"bytes"
	"slices"
	"time"

	"github.com/cellserver/cellserver/internal/consensus"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/resp"
)

// This file has the commands that publish and subscribe.

// confirmations are the first words of the replies to SUBSCRIBE and its relatives.
var confirmations = [channelKinds]struct{ subscribed, unsubscribed string }{
	plainChannel:   {"subscribe", "unsubscribe"},
	channelPattern: {"psubscribe", "punsubscribe"},
	shardChannel:   {"ssubscribe", "sunsubscribe"},
}

// subscribeTo returns the handler of SUBSCRIBE, PSUBSCRIBE or SSUBSCRIBE, which confirms each name with a separate push.
func subscribeTo(kind channelKind) func(*loop, *conn, [][]byte, *resp.Writer) {
	return func(l *loop, c *conn, args [][]byte, w *resp.Writer) {
		l.inSteps(args, w, &naming{do: func(name []byte, w *resp.Writer) {
			l.server.pubsub.subscribe(c, kind, string(name))
			confirm(w, confirmations[kind].subscribed, name, c.subs.told(kind))
		}})
	}
}

// unsubscribeFrom returns the handler of UNSUBSCRIBE, PUNSUBSCRIBE or SUNSUBSCRIBE.
func unsubscribeFrom(kind channelKind) func(*loop, *conn, [][]byte, *resp.Writer) {
	verb := confirmations[kind].unsubscribed
	return func(l *loop, c *conn, args [][]byte, w *resp.Writer) {
		if len(args) == 1 {
			for _, name := range c.subs.sorted(kind) {
				args = append(args, []byte(name))
			}
		}
		if len(args) == 1 {
			c.answersAnyway = true
			confirm(w, verb, nil, c.subs.told(kind))
			return
		}
		l.inSteps(args, w, &naming{do: func(name []byte, w *resp.Writer) {
			l.server.pubsub.unsubscribe(c, kind, string(name))
			confirm(w, verb, name, c.subs.told(kind))
		}})
	}
}

// naming is SUBSCRIBE, UNSUBSCRIBE or a relative: it handles one name after another.
type naming struct {
	done int // names
	do   func(name []byte, w *resp.Writer)
}

func (t *naming) step(l *loop, words [][]byte, w *resp.Writer, until time.Duration) (done bool) {
	l.client.answersAnyway = true
	names := words[1:]
	for next := true; next; next = t.done < len(names) && l.server.clock.Uptime() < until {
		some := names[t.done:min(len(names), t.done+pieceLength)]
		for _, name := range some {
			t.do(name, w)
		}
		t.done += len(some)
	}
	return t.done == len(names)
}

func (t *naming) reply(*resp.Writer) {}

func (t *naming) gathered() *gathering { return nil }

// publishTo returns the handler of PUBLISH or SPUBLISH. In a cluster, only the subscribers at this node are counted.
func publishTo(kind channelKind) func(*loop, *session, [][]byte, *resp.Writer) {
	return func(l *loop, _ *session, args [][]byte, w *resp.Writer) {
		if l.room.undo.IsOpen() {
			w.Int(int64(l.spreadIfKept(kind, argv.CloneWords(args))))
		} else if receivers, err := l.spread(kind, args); err != nil {
			w.Error(err.Error())
		} else {
			w.Int(int64(receivers))
		}
	}
}

// spread sends a command's message to the subscribers of this server, and of the other nodes or the replicas.
func (l *loop) spread(kind channelKind, args [][]byte) (receivers int, err error) {
	if l.view == nil || kind != plainChannel {
		l.tellReplicas(args)
	} else if err := l.server.member.Publish(&consensus.Message{Channel: bytes.Clone(args[1]), Payload: bytes.Clone(args[2])}); err != nil {
		return 0, err
	}
	return l.server.publish(kind, args[1], args[2]), nil
}

// spreadIfKept is spread for a step that may yet be refused for lack of memory, and then must not have published anything.
func (l *loop) spreadIfKept(kind channelKind, args [][]byte) (receivers int) {
	l.room.undo.HoldBack(argv.MemoryOf(args), func() {
		if _, err := l.spread(kind, args); err != nil {
			l.server.pubsub.lost.Add(1) // it is too late for an error
		}
	})
	return l.server.pubsub.receivers(kind, args[1])
}

// tellReplicas puts a command that changes no key into the stream, if this server makes the stream. In a step, it comes after the changes
// that the step has made until now.
func (l *loop) tellReplicas(words [][]byte) {
	s := l.server
	if !s.replicas.isOn.Load() || s.isReplica() {
		return
	}
	if held := slices.Index(l.holds, true); held >= 0 {
		s.shards.At(held).Tell(words)
		return
	}
	s.stream.Tell(words)
}

// listChannels returns the handler of PUBSUB CHANNELS or SHARDCHANNELS.
func listChannels(kind channelKind) func(*loop, *session, [][]byte, *resp.Writer) {
	return func(l *loop, _ *session, args [][]byte, w *resp.Writer) {
		var pattern []byte
		switch len(args) {
		case 2:
		case 3:
			pattern = args[2]
		default:
			w.Error(resp.UnknownSubcommandOrArity("pubsub", args[1]))
			return
		}
		names := l.server.pubsub.channels(kind, pattern)
		w.Array(len(names))
		for _, name := range names {
			w.BulkString(name)
		}
	}
}

// countSubscribers returns the handler of PUBSUB NUMSUB or SHARDNUMSUB.
func countSubscribers(kind channelKind) func(*loop, *session, [][]byte, *resp.Writer) {
	return func(l *loop, _ *session, args [][]byte, w *resp.Writer) {
		names := args[2:]
		w.Array(2 * len(names))
		for i, count := range l.server.pubsub.counts(kind, names) {
			w.Bulk(names[i])
			w.Int(int64(count))
		}
	}
}

func pubsubNumPat(l *loop, _ *session, _ [][]byte, w *resp.Writer) {
	w.Int(int64(l.server.pubsub.size(channelPattern)))
}
