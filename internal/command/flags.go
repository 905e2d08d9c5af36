package command

// Flags say what kind of command it is, and when and by whom it may be used.
type Flags uint32

// The flags that COMMAND returns, in its order, with Redis's meanings.
const (
	Write           Flags = 1 << iota // may change keys
	ReadOnly                          // reads keys
	DenyOOM                           // may take more memory, so it is refused when there is none left
	Admin                             // administers the server
	PubSub                            // publishes or subscribes
	NoScript                          // not allowed in scripts
	Loading                           // allowed while the server loads its data
	Stale                             // allowed on a replica with stale data
	SkipMonitor                       // MONITOR does not show it
	SkipSlowlog                       // SLOWLOG does not record it
	Asking                            // accepted for a slot that is on its way here
	Fast                              // always takes the same short time, or nearly so
	NoAuth                            // allowed before the client has authenticated
	NoMandatoryKeys                   // may have no keys
	NoAsyncLoading                    // not allowed while a replica loads new data and serves the old
	NoMulti                           // not allowed in a transaction
	MovableKeys                       // the positions of its keys depend on its words
	AllowBusy                         // allowed while a long script runs
	Module                            // came with a module

	lastTold = Module
)

// Our own flags, which COMMAND does not return.
const (
	WhileSubscribed Flags = lastTold << (iota + 1) // allowed on a RESP2 connection that has subscriptions
	NotQueued                                      // runs at once, even after MULTI
	Publishes                                      // sends messages to other connections: waits while they are congested, and during a pause of writing
	Debug                                          // the configuration has to allow it: DEBUG, and loading or unloading a module
	InCluster                                      // needs cluster-enabled yes

	// MustPersist marks a change that its sender will not repeat, unlike a decision, whose loss costs only a few
	// tokens. The command is refused while the disk fails.
	MustPersist
	// Lengthens marks a command that lacks DenyOOM and adds no key, but can make a key take more memory.
	Lengthens
	// Harmless marks a command without ReadOnly that leaves nothing to undo. So a full server may run a
	// transaction that contains it, and take that back if it does not fit.
	Harmless
	// LibraryDecision marks a command with which our libraries decide a call. A full server answers it with ERR OOM.
	LibraryDecision

	OfRedisCell  // redis-cell has it too, so its errors are redis-cell's to the letter
	HTTPMethod   // a health check's HTTP request reads as this command, with too many arguments
	KeepsCaching // does not count as the next command, to which CLIENT CACHING applies
)

var flagNames = []string{
	"write", "readonly", "denyoom", "admin", "pubsub", "noscript", "loading", "stale", "skip_monitor", "skip_slowlog", "asking", "fast", "no_auth",
	"no_mandatory_keys", "no_async_loading", "no_multi", "movablekeys", "allow_busy", "module",
}

// Names returns Redis's names of those flags that COMMAND returns.
func (f Flags) Names() []string { return namesOf(uint32(f), flagNames) }

// Categories are sets of commands to which ACLs grant access.
type Categories uint16

// The categories in the order in which COMMAND lists them.
const (
	inKeyspace Categories = 1 << iota
	inRead
	inWrite
	inString
	inPubSub
	inAdmin
	inFast
	inSlow
	inDangerous
	inConnection
	inTransaction
	inScripting
)

var categoryNames = []string{
	"keyspace", "read", "write", "string", "pubsub", "admin", "fast", "slow", "dangerous", "connection", "transaction", "scripting",
}

// CategoryNames returns the names of all categories that the command is in, without the @ that ACLs put before them. Most
// follow from the flags, by Redis's rules.
func (c *Command) CategoryNames() []string {
	all := c.Categories
	for _, rule := range []struct {
		holds bool
		adds  Categories
	}{
		{c.Has(Write), inWrite},
		{c.Has(ReadOnly) && all&inScripting == 0, inRead},
		{c.Has(Admin), inAdmin | inDangerous},
		{c.Has(PubSub), inPubSub},
		{c.Has(Fast), inFast},
		{!c.Has(Fast), inSlow},
	} {
		if rule.holds {
			all |= rule.adds
		}
	}
	return namesOf(uint32(all), categoryNames)
}

// namesOf returns the names of the bits that are set.
func namesOf(bits uint32, names []string) (set []string) {
	for i, name := range names {
		if bits&(1<<i) != 0 {
			set = append(set, name)
		}
	}
	return set
}
