package script

// The flags of redis.set_repl.
//
// Deprecated: The server logs and replicates all of a script's changes, whatever flags it sets.
const (
	ReplAOF     = replAOF
	ReplReplica = replReplica
)

// ReplicationSetter is what a Host may implement to receive the flags of redis.set_repl.
//
// Deprecated: Log and replicate all of a script's changes, as the server does.
type ReplicationSetter interface {
	SetReplication(flags int)
}

// Exists reports whether a script is loaded.
//
// Deprecated: Use Lookup.
func (r *Runtime) Exists(sha string) bool { return r.Lookup([]byte(sha)) != nil }
