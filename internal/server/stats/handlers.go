package stats

import "github.com/cellserver/cellserver/resp"

// A Handler appends exactly one reply.
type Handler func(s *Registry, args [][]byte, w *resp.Writer)

// Handlers are the functions of the commands, by full name.
var Handlers = map[string]Handler{
	"slowlog|get":     slowlogGet,
	"slowlog|len":     slowlogLen,
	"slowlog|reset":   slowlogReset,
	"latency|latest":  latencyLatest,
	"latency|history": latencyHistory,
	"latency|graph":   latencyGraph,
	"latency|reset":   latencyReset,
	"latency|doctor":  latencyDoctor,
}
