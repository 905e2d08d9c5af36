package consensus

import (
	"context"
	"errors"
	"time"
)

// maxUnsentMessages is how many messages may wait to be sent to other nodes.
const maxUnsentMessages = 10_000

// messagePatience is how long a node may take to accept a message before it misses it, as subscribers do that are away.
// Tests change it.
const messagePatience = 100 * time.Millisecond

// firstMessageTimeout applies instead until a node has missed a message. It leaves time to connect.
const firstMessageTimeout = time.Second

// ErrCongested means that a message can't be published because too many others are on their way.
var ErrCongested = errors.New("ERR Too many messages are on their way to other nodes of the cluster")

// Publish sends a message to all other nodes, in the order of the calls.
func (m *Member) Publish(message *Message) error {
	if m.group.Load() == nil {
		return nil
	}
	select {
	case m.messages <- message:
		return nil
	default:
		return ErrCongested
	}
}

// spread sends the messages until the group ends.
func (m *Member) spread(g *group) {
	missed := make(map[string]bool) // the nodes that missed the last message
	for {
		select {
		case message := <-m.messages:
			current, self := m.Map()
			for i := range current.Nodes() {
				to := &current.Nodes()[i]
				if to.ID == self || to.Failed {
					continue
				}
				timeout := messagePatience
				if !missed[to.ID] {
					timeout = max(timeout, firstMessageTimeout)
				}
				ctx, cancel := context.WithTimeout(g.ctx, timeout)
				_, err := m.ask(ctx, to, &request{Message: message})
				missed[to.ID] = err != nil
				cancel()
			}
		case <-g.ctx.Done():
			return
		}
	}
}
