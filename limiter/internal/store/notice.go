package store

// A cellserver that closes a connection with clientName on purpose ends its output with closingNotice. That
// promises that none of the commands which it has left unanswered has run. rueidis ignores the notice.
const (
	clientName    = "cellserver-limiter"
	closingNotice = ">1\r\n+closing\r\n"
)

// A tail is the last bytes that were read from a connection.
type tail [len(closingNotice)]byte

func (t *tail) add(read []byte) {
	read = read[max(len(read)-len(t), 0):]
	copy(t[copy(t[:], t[len(read):]):], read)
}

func (t *tail) isNotice() bool { return string(t[:]) == closingNotice }

// A progress counts what has happened to the sockets of a set.
type progress struct {
	writes      int64
	plannedEnds int64
	suddenEnds  int64
}

func (set *socketSet) progress() progress {
	return progress{set.writes.Load(), set.plannedEnds.Load(), set.suddenEnds.Load()}
}

// endedAsPlanned reports whether the master has ended a connection with the notice since before, and no
// connection has ended in another way.
func (p progress) endedAsPlanned(before progress) bool {
	return p.plannedEnds != before.plannedEnds && p.suddenEnds == before.suddenEnds
}
