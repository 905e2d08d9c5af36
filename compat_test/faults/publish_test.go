//go:build linux

package faulttest

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/respclient"
)

// checkPublish checks that a message of each node reaches every node, and that none arrives twice.
// A node that is slow may miss a message, so it publishes until one has reached all.
func (c *cluster) checkPublish() {
	subscribers := map[*node]*respclient.Conn{}
	for _, n := range c.nodes {
		conn, err := n.dial()
		must(c.t, err)
		defer conn.Close()
		_, err = conn.Do("SUBSCRIBE", "news")
		must(c.t, err)
		subscribers[n] = conn
	}
	reached := map[string][]*node{}
	for _, publisher := range c.nodes {
		var sent []string
		eventually(c.t, "a message to reach all nodes", func() error {
			sent = append(sent, fmt.Sprintf("%v-%d", publisher, time.Now().UnixNano()))
			publisher.do("PUBLISH news %s", sent[len(sent)-1])
			for n, conn := range subscribers {
				for _, message := range received(c.t, conn) {
					if slices.Contains(reached[message], n) {
						c.t.Fatalf("%s reached %v twice", message, n)
					}
					reached[message] = append(reached[message], n)
				}
			}
			if slices.ContainsFunc(sent, func(m string) bool { return len(reached[m]) == len(c.nodes) }) {
				return nil
			}
			return fmt.Errorf("%s reached only %v", sent[0], reached[sent[0]])
		})
	}
}

// received returns the messages that a subscriber has not read yet.
func received(t *testing.T, conn *respclient.Conn) (messages []string) {
	conn.SetDeadline(time.Now().Add(timeout))
	reply, err := conn.Do("PING")
	for ; err == nil && reply.Elements[0].Text == "message"; reply, err = respclient.Read(conn.In) {
		messages = append(messages, reply.Elements[2].Text)
	}
	must(t, err)
	return messages
}
