package command

// policyRows are the commands on policies. Their key is an identity: it is what clients route by and
// what ACLs match, while the stored keys are derived from it.
var policyRows = []*Command{
	{Name: "cl.check", Arity: -4, Flags: Write | DenyOOM | Fast | Module, Keys: oneKey(RW | Reads | Updates),
		Group: "module", Since: "0.4.0", Summary: "Decides by policies whether an identity's call may pass, and takes its tokens if so.",
		Arguments: arguments("identity", "charge={policy quantity}...")},
	{Name: "cl.charge", Arity: -4, Flags: Write | DenyOOM | Fast | Module, Keys: oneKey(RW | Reads | Updates),
		Group: "module", Since: "0.4.0", Summary: "Charges an identity a cost in a policy, even past its limits, or refunds one.",
		Arguments: arguments("identity", "policy", "quantity", "[AGO milliseconds]")},
	{Name: "cl.usage", Arity: -2, Flags: ReadOnly | Module, Keys: oneKey(RO | Reads),
		Group: "module", Since: "0.4.0", Summary: "Describes an identity's plan, overrides and usage.",
		Arguments: arguments("identity", "[policy]...")},
	{Name: "cl.reset", Arity: -2, Flags: Write | Module, Categories: inAdmin | inDangerous, Keys: oneKey(RW | Reads | Updates),
		Group: "module", Since: "0.4.0", Summary: "Removes an identity's usage and bans.",
		Arguments: arguments("identity", "[policy]")},
	{Name: "cl.assign", Arity: -3, Flags: Write | DenyOOM | Module, Categories: inAdmin | inDangerous, Keys: oneKey(RW | Reads | Updates),
		Group: "module", Since: "0.4.0", Summary: "Gives an identity a plan, a billing day, an override, an extra, a block or an exemption.",
		Arguments: arguments("identity",
			"assignment=PLAN name|CYCLE day|override=LIMIT {policy limit-name rule}|extra=EXTRA {policy limit-name amount}|BLOCK|EXEMPT",
			"[expiration=EX seconds|EXAT unix-time-seconds]")},
	{Name: "cl.unassign", Arity: -3, Flags: Write | Module, Categories: inAdmin | inDangerous, Keys: oneKey(RW | Reads | Updates),
		Group: "module", Since: "0.4.0", Summary: "Ends one of an identity's assignments, or all of them.",
		Arguments: arguments("identity", "assignment=PLAN|CYCLE|override=LIMIT {policy limit-name}|extra=EXTRA {policy limit-name}|BLOCK|EXEMPT|ALL")},
	{Name: "cl.scan", Arity: -2, Flags: ReadOnly | Module, Needs: AllShards,
		Group: "module", Since: "0.5.0", Summary: "Iterates over the identities that have assignments, bans or much usage.",
		Arguments: arguments("cursor", "[filter=PLAN name|BLOCKED|BANNED|EXEMPT|OVERRIDDEN|USED percent]", "[COUNT count]"),
		Tips:      "nondeterministic_output request_policy:special"},
	{Name: "cl.policy", Arity: -2, Group: "module", Since: "0.4.0", Summary: "Shows and reloads the policy file.", Subcommands: []*Command{
		{Name: "list", Arity: 2, Flags: Loading | Stale,
			Since: "0.4.0", Summary: "Returns the policies in use and their digest."},
		{Name: "load", Arity: 2, Flags: Admin | NoScript | NoMulti | Loading | Stale,
			Since: "0.4.0", Summary: "Reads the policy file again.",
			Tips: "request_policy:all_nodes response_policy:all_succeeded"},
		{Name: "help", Arity: 2, Flags: Loading | Stale,
			Since: "0.4.0", Summary: "Lists the subcommands."},
	}},
}
