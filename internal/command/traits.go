package command

// An Action is something that a command does and that the server must know of outside the command's function:
// to route the command, to let it pass a gate, or to explain its refusal.
type Action uint8

const (
	NoAction          Action = iota // none of these
	RunsQueue                       // runs a transaction, so it is judged and routed by the queued commands
	LogsIn                          // does nothing but log in. Its failures are counted by the user that it names
	SelectsDatabase                 // if it is refused, the client counts in the wrong database
	EntersBus                       // makes the connection one between nodes, which neither a pause nor maxclients may stop
	StartsReplication               // makes the connection a replica's
	MigratesKeys                    // sends keys to another server, so it is accepted on a slot that moves
	ChangesModules                  // loads or unloads one, which enable-module-command has to allow
	ShutsDown                       // ends the server. During a long script, its options decide whether it may
)

// A Sender says who usually sends a command, and so whether its errors mean that callers go unlimited.
type Sender uint8

const (
	Anybody      Sender = iota // nobody in particular. For a row with keys, this means Limiters
	Limiters                   // applications, to limit their callers
	Provisioning               // the systems that give callers their plans and overrides
	Tools                      // tools and operators, to examine or move a key. Its errors raise no alert
	Nodes                      // other nodes, which get errors in every restart and failover
	HealthChecks               // probes, and replicas before they log in, to learn whether the server works
)

// IsLimiting reports whether limiting depends on the command, so that its errors are failures.
func (c *Command) IsLimiting() bool { return c.Sender == Limiters || c.Sender == Provisioning }
