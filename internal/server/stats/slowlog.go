package stats

import (
	"github.com/cellserver/cellserver/internal/server/observe"
	"github.com/cellserver/cellserver/resp"
)

// slowlogGetDefault is how many entries SLOWLOG GET returns by default.
const slowlogGetDefault = 10

func slowlogGet(s *Registry, args [][]byte, w *resp.Writer) {
	n := int64(slowlogGetDefault)
	if len(args) > 3 {
		w.Error(resp.UnknownSubcommandOrArity("slowlog", args[1]))
		return
	}
	if len(args) == 3 {
		wanted, ok := resp.ParseRedisInt(args[2])
		if !ok || wanted < -1 {
			w.Error("ERR count should be greater than or equal to -1")
			return
		}
		n = wanted
	}
	var commands []observe.SlowCommand
	s.slowlog.use(func(log *observe.SlowLog) { commands = log.Last(n) })
	w.Array(len(commands))
	for _, c := range commands {
		w.Array(6)
		w.Int(c.ID)
		w.Int(c.UnixSeconds)
		w.Int(c.Spent.Microseconds())
		w.Array(len(c.Words))
		for _, word := range c.Words {
			w.BulkString(word)
		}
		w.BulkString(c.Peer)
		w.BulkString(c.Client)
	}
}

func slowlogLen(s *Registry, _ [][]byte, w *resp.Writer) {
	s.slowlog.use(func(log *observe.SlowLog) { w.Int(int64(log.Len())) })
}

func slowlogReset(s *Registry, _ [][]byte, w *resp.Writer) {
	s.slowlog.use((*observe.SlowLog).Reset)
	w.OK()
}
