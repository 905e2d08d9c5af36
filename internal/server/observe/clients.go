package observe

// Clients are gauges of a set of connections: they describe a state, and do not count events.
type Clients struct {
	Waiting       int // connections whose next command has to wait, as in a CLIENT PAUSE
	WithTimeout   int // those of them that are in a command with a timeout, such as WAIT
	Tracking      int // connections with CLIENT TRACKING on
	MemoryBytes   int // that they take, with what they have queued, watch and subscribe to
	ReplicaBytes  int // the part of it that replicas take
	LongestInput  int // the most unparsed bytes that one of them has
	LongestOutput int // the most unsent bytes that one of them has
}

// Add adds the gauges of another set.
func (c *Clients) Add(other Clients) {
	c.Waiting += other.Waiting
	c.WithTimeout += other.WithTimeout
	c.Tracking += other.Tracking
	c.MemoryBytes += other.MemoryBytes
	c.ReplicaBytes += other.ReplicaBytes
	c.LongestInput = max(c.LongestInput, other.LongestInput)
	c.LongestOutput = max(c.LongestOutput, other.LongestOutput)
}
