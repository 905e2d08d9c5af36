package server

import (
	"bufio"
	"context"
	"io"
	"regexp"
	"time"
)

// standaloneReplies are those that a standalone server with replicas can give too.
var standaloneReplies = regexp.MustCompile(`^(\[0 |-(MASTERDOWN|MISCONF|NOREPLICAS|READONLY) )`)

// keepCallingPort is a plain client of one node's standalone-port. Like many, it has no timeout.
func (l *faultLedger) keepCallingPort(ctx context.Context, n *testNode) {
	const pause = 300 * time.Millisecond
	for ; ctx.Err() == nil; time.Sleep(pause) {
		conn, err := dialerOf(l.cluster.t)(ctx, "tcp", n.ip+":6380")
		if err != nil {
			continue
		}
		context.AfterFunc(ctx, func() { conn.Close() })
		in := bufio.NewReader(conn)
		_, _ = io.WriteString(conn, "SELECT 1\r\n")
		if reply, err := readReply(in); err == nil && reply != "OK" {
			l.recordPort(n, reply)
		}
		for ; ; time.Sleep(pause) {
			_, _ = io.WriteString(conn, "CL.MTHROTTLE a 999 1000 1 1 b 999 1000 1 1\r\n")
			reply, err := readReply(in)
			if err != nil {
				break
			}
			l.recordPort(n, reply)
		}
		conn.Close()
	}
}

func (l *faultLedger) recordPort(n *testNode, reply string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !standaloneReplies.MatchString(reply) {
		l.fail(safety, "the standalone port of %s answers %s", n, reply)
	}
	if reply[0] != '-' {
		l.copies[n].portAnswered, l.copies[n].readyAnswered = time.Now(), time.Now()
	}
}
