package command

// transactionRows are the commands of transactions.
var transactionRows = []*Command{
	{Name: "multi", Arity: 1, Flags: NoScript | Loading | Stale | Fast | AllowBusy | NotQueued | KeepsCaching, Sender: Limiters, Categories: inTransaction,
		Group: "transactions", Since: "1.2.0", Summary: "Begins a transaction."},
	{Name: "exec", Arity: 1, Flags: NoScript | Loading | Stale | SkipSlowlog | NotQueued, Action: RunsQueue, Sender: Limiters, Categories: inTransaction,
		Group: "transactions", Since: "1.2.0", Summary: "Executes the commands of a transaction as one step."},
	{Name: "discard", Arity: 1, Flags: NoScript | Loading | Stale | Fast | AllowBusy | NotQueued, Categories: inTransaction,
		Group: "transactions", Since: "2.0.0", Summary: "Discards a transaction."},
	{Name: "watch", Arity: -2, Flags: NoScript | Loading | Stale | Fast | AllowBusy | NotQueued, Categories: inTransaction, Keys: allKeys(RO),
		Group: "transactions", Since: "2.2.0", Summary: "Makes EXEC fail if one of the keys changes.", Arguments: arguments("key...")},
	{Name: "unwatch", Arity: 1, Flags: NoScript | Loading | Stale | Fast | AllowBusy, Categories: inTransaction,
		Group: "transactions", Since: "2.2.0", Summary: "Forgets the watched keys."},
}

// scriptRows are the commands of Lua scripts.
var scriptRows = []*Command{
	{Name: "eval", Arity: -3, Flags: NoScript | Stale | SkipMonitor | NoMandatoryKeys | MovableKeys, Categories: inScripting, Keys: countedKeys(RW | Reads | Updates), Needs: AllShards,
		Group: "scripting", Since: "2.6.0", Summary: "Runs a Lua script.", Arguments: arguments("script", "numkeys", "[key...]", "[arg...]"),
		KeyNotes: "We cannot tell how the keys will be used so we assume the worst, RW and UPDATE"},
	{Name: "evalsha", Arity: -3, Flags: NoScript | Stale | SkipMonitor | NoMandatoryKeys | MovableKeys, Categories: inScripting, Keys: countedKeys(RW | Reads | Updates), Needs: AllShards,
		Group: "scripting", Since: "2.6.0", Summary: "Runs a loaded Lua script.", Arguments: arguments("sha1", "numkeys", "[key...]", "[arg...]")},
	{Name: "eval_ro", Arity: -3, Flags: ReadOnly | NoScript | Stale | SkipMonitor | NoMandatoryKeys | MovableKeys, Categories: inScripting, Keys: countedKeys(RO | Reads), Needs: AllShards,
		Group: "scripting", Since: "7.0.0", Summary: "Runs a read-only Lua script.", Arguments: arguments("script", "numkeys", "[key...]", "[arg...]"),
		KeyNotes: "We cannot tell how the keys will be used so we assume the worst, RO and ACCESS"},
	{Name: "evalsha_ro", Arity: -3, Flags: ReadOnly | NoScript | Stale | SkipMonitor | NoMandatoryKeys | MovableKeys, Categories: inScripting, Keys: countedKeys(RO | Reads), Needs: AllShards,
		Group: "scripting", Since: "7.0.0", Summary: "Runs a loaded, read-only Lua script.",
		Arguments: arguments("sha1", "numkeys", "[key...]", "[arg...]")},
	{Name: "script", Arity: -2, Group: "scripting", Since: "2.6.0", Summary: "Loads and manages scripts.", Subcommands: []*Command{
		{Name: "load", Arity: 3, Flags: NoScript | Stale, Sender: Limiters, Categories: inScripting, Needs: AllShards,
			Since: "2.6.0", Summary: "Loads a script and returns its SHA1.", Arguments: arguments("script"),
			Tips: "request_policy:all_nodes response_policy:all_succeeded"},
		{Name: "exists", Arity: -3, Flags: NoScript, Categories: inScripting,
			Since: "2.6.0", Summary: "Returns which scripts are loaded.", Arguments: arguments("sha1..."),
			Tips: "request_policy:all_shards response_policy:agg_logical_and"},
		{Name: "flush", Arity: -2, Flags: NoScript, Categories: inScripting, Needs: AllShards,
			Since: "2.6.0", Summary: "Forgets all scripts.", Arguments: arguments("[async=ASYNC|SYNC]"),
			Tips: "request_policy:all_nodes response_policy:all_succeeded"},
		{Name: "kill", Arity: 2, Flags: NoScript | AllowBusy, Categories: inScripting,
			Since: "2.6.0", Summary: "Kills the running script.",
			Tips: "request_policy:all_shards response_policy:one_succeeded"},
		{Name: "help", Arity: 2, Flags: Loading | Stale, Categories: inScripting,
			Since: "5.0.0", Summary: "Lists the subcommands."},
	}},
}
