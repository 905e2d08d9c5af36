package lifecycle

import "time"

// resendWindow is how long after its promotion a master takes a SHUTDOWN for one that has stopped its
// predecessor. It is longer than clients go on resending a command.
const resendWindow = time.Minute

// SharedShutdown comes before the RequestShutdown of a client that reaches whichever node is the master.
// SHUTDOWN has no reply, so such a client may resend it to each successor. A refusal ends that.
type SharedShutdown struct {
	LacksReplica bool // one of the master's replicas does not follow it now
}

func (e SharedShutdown) apply(t *transition) error {
	if t.Phase < Committed && (e.LacksReplica || t.promotedAt > 0 && t.now-t.promotedAt < resendWindow) {
		return Refusal("ERR A node is down or the master has just changed, so standalone-port stops no other. Use a node's ordinary port")
	}
	return nil
}
