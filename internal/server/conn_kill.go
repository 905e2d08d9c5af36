package server

import (
	"slices"

	"github.com/cellserver/cellserver/internal/acl"
)

// This file closes connections at the request of another one.

// kill closes the connections that match and returns their number. The caller's own is closed after the reply, the others
// before their loop next looks at them. Output that they have not been sent yet is lost, except as closeKilled says. Without a
// caller, they are evicted for their memory.
func (l *loop) kill(caller *conn, fits func(c *conn) bool) (count int) {
	l.exclusively(l.server.shards.All(), func() {
		for _, each := range l.server.loops {
			var doomed []*conn
			for _, c := range each.conns {
				if c.life >= killed || !fits(c) {
					continue
				}
				count++
				if c == caller {
					c.end()
					continue
				}
				c.life = killed
				l.server.clientIDs.remove(c.id)
				if c.subs != nil {
					c.subs.over.Store(true)
				}
				doomed = append(doomed, c)
			}
			if len(doomed) > 0 {
				each.post(&envelope{Deliver: func(l *loop) { l.closeAll(doomed, caller == nil) }})
			}
		}
	})
	return count
}

// disconnect closes the connections of deleted users. The connection that asked for it is closed after its reply.
func (l *loop) disconnect(asked *conn, users []*acl.User) {
	if len(users) > 0 {
		l.kill(asked, func(c *conn) bool { return slices.Contains(users, c.user) })
	}
}

// endSubscriptions closes those connections of a changed user that have a subscription which the user may no longer have. Once
// it has returned, they receive nothing.
func (l *loop) endSubscriptions(asked *conn, user *acl.User) {
	if l.server.pubsub.any() {
		l.kill(asked, func(c *conn) bool { return c.user == user && !c.mayReceive() })
	}
}

// mayReceive reports whether the connection's user is allowed all of the connection's subscriptions.
func (c *conn) mayReceive() bool {
	for kind := range channelKinds {
		for _, name := range c.subs.sorted(kind) {
			if !c.user.MayReceive(acl.Channel{Name: []byte(name), IsPattern: kind == channelPattern}) {
				return false
			}
		}
	}
	return true
}
