package config

import "slices"

// This file has the defaults that depend on other directives. The table has Redis's values for appendonly
// and save, which hold as soon as the user sets appendonly.

// What a server with the default AOF uses, unless save or aof-min-ttl is set.
var (
	// hourly snapshots are backups, and let a start with appendonly no find recent data.
	hourly = []SavePoint{{Seconds: 3600, Changes: 1}}
	// redisSavePoints are the table's.
	redisSavePoints = Default().Save
)

// defaultAOFMinTTLSeconds spares the disk most calls on short limits.
const defaultAOFMinTTLSeconds = 5

// TurnOnDefaultAOF turns the AOF on, unless appendonly is set or there are no save points. Call it once,
// when the configuration is complete. A field that a program has changed counts as set.
func (c *Config) TurnOnDefaultAOF() {
	if c.AppendOnly || c.Given("appendonly") || len(c.Save) == 0 {
		return
	}
	c.AppendOnly, c.HasDefaultAOF = true, true
	if !c.Given("save") && slices.Equal(c.Save, redisSavePoints) {
		c.Save = slices.Clone(hourly)
	}
	if !c.Given("aof-min-ttl") && c.AOFMinTTLSeconds == 0 {
		c.AOFMinTTLSeconds = defaultAOFMinTTLSeconds
	}
}

// leaveDefaultAOF follows a CONFIG SET of appendonly with the defaults that a start with it would have.
func (c *Config) leaveDefaultAOF() {
	if !c.HasDefaultAOF || !c.Given("appendonly") {
		return
	}
	c.HasDefaultAOF = false
	if !c.Given("save") && slices.Equal(c.Save, hourly) {
		c.Save = slices.Clone(redisSavePoints)
	}
	if !c.Given("aof-min-ttl") {
		c.AOFMinTTLSeconds = 0
	}
}

// Saves reports whether the server writes its keys to disk without being asked to.
func (c *Config) Saves() bool { return c.AppendOnly || len(c.Save) > 0 }

// SkippingDirectives decide which calls the AOF skips.
var SkippingDirectives = []string{"appendonly", "appendfsync", "aof-min-ttl", "sync-replicas"}

// WritesEveryCall returns the condition under which the AOF skips nothing, whatever aof-min-ttl says, or "".
func (c *Config) WritesEveryCall() (condition string) {
	switch {
	case c.SyncReplicas > 0:
		// A restarted master resyncs its replicas from its AOF, whose offset says that it lacks no change.
		return "sync-replicas is set"
	case c.AppendFsync == "always":
		return "appendfsync is always"
	}
	return ""
}
