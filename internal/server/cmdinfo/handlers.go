package cmdinfo

import (
	"github.com/cellserver/cellserver/internal/command"
	"github.com/cellserver/cellserver/resp"
)

// A Handler answers a command from a server's command table, in which commands may be renamed.
type Handler func(table *command.Table, args [][]byte, w *resp.Writer)

// Handlers are the functions of the commands, by full name.
var Handlers = map[string]Handler{
	"command":                 commandAll,
	"command|count":           commandCount,
	"command|info":            commandInfo,
	"command|docs":            commandDocs,
	"command|list":            commandList,
	"command|getkeys":         commandGetKeys,
	"command|getkeysandflags": commandGetKeysAndFlags,

	"object|help":  help,
	"script|help":  help,
	"client|help":  help,
	"cluster|help": help,
	"acl|help":     help,
	"command|help": help,
	"config|help":  help,
	"module|help":  help,
	"slowlog|help": help,
	"latency|help": help,
	"memory|help":  help,
	"pubsub|help":  help,

	"cl.policy|help": help,
}
