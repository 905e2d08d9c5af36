package acl

// Reason is why something was denied. The later ones came further in the check.
type Reason int

// The reasons, in Redis's order.
const (
	DeniedCommand Reason = iota + 1
	DeniedKey
	DeniedAuth
	DeniedChannel
)

// String returns the reason as ACL LOG shows it.
func (r Reason) String() string {
	return map[Reason]string{DeniedCommand: "command", DeniedKey: "key", DeniedAuth: "auth", DeniedChannel: "channel"}[r]
}

// A Denial is why a request was denied, and an error reply's text.
type Denial struct {
	Reason Reason
	Object string // the command's full name, the key or the channel
}

// Error returns Redis 7.0's error reply to a denied command, without the '-'.
func (d *Denial) Error() string {
	switch d.Reason {
	case DeniedKey:
		return "NOPERM this user has no permissions to access one of the keys used as arguments"
	case DeniedChannel:
		return "NOPERM this user has no permissions to access one of the channels used as arguments"
	}
	return "NOPERM this user has no permissions to run the '" + d.Object + "' command"
}

// Explanation returns what ACL DRYRUN answers.
func (d *Denial) Explanation() string {
	switch d.Reason {
	case DeniedKey:
		return "This user has no permissions to access the '" + d.Object + "' key"
	case DeniedChannel:
		return "This user has no permissions to access the '" + d.Object + "' channel"
	}
	return "This user has no permissions to run the '" + d.Object + "' command"
}

// ReasonAtExec returns why a queued command may no longer run, as the end of EXEC's error reply.
func (d *Denial) ReasonAtExec() string {
	switch d.Reason {
	case DeniedKey:
		return "no permission to touch the specified keys"
	case DeniedChannel:
		return "no permission to access one of the channels used as arguments"
	}
	return "no permission to execute the command or subcommand"
}

// ReasonInScript returns what a script's user can't do, as the end of redis.call's error.
func (d *Denial) ReasonInScript() string {
	switch d.Reason {
	case DeniedKey:
		return "can't access at least one of the keys mentioned in the command arguments"
	case DeniedChannel:
		return "can't publish to the channel mentioned in the command"
	}
	return "can't run this command or subcommand"
}
