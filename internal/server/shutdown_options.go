package server

import (
	"strings"
	"time"

	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/internal/server/lifecycle"
	"github.com/cellserver/cellserver/internal/server/nodelist"
)

// shutdownOptions are the words of SHUTDOWN. NOW means without waiting for replicas. Only a signal
// can be safe, which means that it waits until the cluster can do without the node.
type shutdownOptions struct {
	lifecycle.Options
	abort, safe bool
}

func parseShutdown(words [][]byte) (o shutdownOptions, ok bool) {
	for _, word := range words {
		switch {
		case argv.Is(word, "SAVE"):
			o.Save = true
		case argv.Is(word, "NOSAVE"):
			o.NoSave = true
		case argv.Is(word, "NOW"):
			o.Now = true
		case argv.Is(word, "FORCE"):
			o.Force = true
		case argv.Is(word, "ABORT"):
			o.abort = true
		default:
			return o, false
		}
	}
	return o, !(o.Save && o.NoSave) && !(o.abort && len(words) > 1)
}

// optionsOfSignal returns the options that shutdown-on-sigint or shutdown-on-sigterm sets for a signal.
func optionsOfSignal(c *Config, signal string) (o shutdownOptions) {
	words := c.ShutdownOnSIGTERM
	if signal == "SIGINT" {
		words = c.ShutdownOnSIGINT
	}
	for word := range strings.FieldsSeq(words) {
		switch word {
		case "save":
			o.Save = true
		case "nosave":
			o.NoSave = true
		case "now":
			o.Now = true
		case "force":
			o.Force = true
		case "safe":
			o.safe = true
		}
	}
	return o
}

// defaultSafeWait is long enough for another node's restart, and leaves time to save before systemd's
// default timeout of 90 seconds.
const defaultSafeWait = 60 * time.Second

// safeWaitLimit returns how long a safe signal waits for the other nodes. The default has a limit, because
// whoever stops a whole cluster node by node waits for this node to exit. An operator who has asked for
// safe has a supervisor that sets the limit.
func safeWaitLimit(c *Config, signal string) time.Duration {
	if signal == "SIGTERM" && !c.Given("shutdown-on-sigterm") {
		return defaultSafeWait
	}
	return nodelist.NoLimit
}
