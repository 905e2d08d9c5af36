package server

import "github.com/cellserver/cellserver/resp"

// This file has the subcommands of ACL that depend on the connection or the loop. The others are in
// package aclcmd.

func aclWhoAmI(_ *loop, c *conn, _ [][]byte, w *resp.Writer) { w.BulkString(c.user.Name()) }

// aclDryRun answers ACL DRYRUN username command [arg...] with OK, or with a string that says why not.
func aclDryRun(l *loop, _ *conn, args [][]byte, w *resp.Writer) {
	user := l.server.acl.User(string(args[2]))
	if user == nil {
		w.Error("ERR User '" + string(args[2]) + "' not found")
		return
	}
	words := args[3:]
	cmd := l.server.commands.find(words)
	switch {
	case cmd == nil || cmd.Subcommands != nil && len(words) > 1:
		w.Error("ERR Command '" + string(words[0]) + "' not found")
		return
	case !cmd.Takes(len(words)):
		w.Error(resp.WrongArity(cmd.FullName()))
		return
	}
	if denial := l.server.acl.Check(user, l.accessRequest(cmd, words)); denial != nil {
		w.BulkString(denial.Explanation())
		return
	}
	w.OK()
}
