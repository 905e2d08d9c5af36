package server

import (
	"strings"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/internal/server/serverid"
	"github.com/cellserver/cellserver/resp"
)

// This file answers programs that load redis-cell themselves. No file is ever opened.

const errModuleOff = argv.ReplyError(`ERR MODULE command not allowed. If the enable-module-command option is set to "local", you can run it ` +
	`from a local connection, otherwise you need to set this option in the configuration file, and then restart the server.`)

// errLoadingModule is how Redis begins every failure of a load.
const errLoadingModule = "ERR Error loading the extension. "

// moduleLoad answers MODULE LOAD path [arg ...]. Unlike in Redis, a repeated load succeeds: the
// first one already finds the module in place. redis-cell ignores its arguments.
func moduleLoad(_ *loop, _ *conn, args [][]byte, w *resp.Writer) {
	if err := config.CheckModule(string(args[2])); err != nil {
		w.Error(errLoadingModule + err.Error())
		return
	}
	w.OK()
}

// moduleLoadEx answers MODULE LOADEX path [CONFIG name value ...] [ARGS arg ...].
func moduleLoadEx(l *loop, c *conn, args [][]byte, w *resp.Writer) {
	if len(args) > 3 && !argv.Is(args[3], "ARGS") && config.CheckModule(string(args[2])) == nil {
		w.Error(errLoadingModule + "redis-cell has no settings, so only ARGS may follow the path")
		return
	}
	moduleLoad(l, c, args, w)
}

// moduleUnload answers MODULE UNLOAD name. It always fails, because the commands would stay.
func moduleUnload(_ *loop, _ *conn, args [][]byte, w *resp.Writer) {
	reason := "no such module with that name"
	if strings.EqualFold(string(args[2]), serverid.ModuleName) {
		reason = "redis-cell's commands are built in"
	}
	w.Error("ERR Error unloading module: " + reason)
}
