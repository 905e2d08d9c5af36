package server

import (
	"slices"
	"testing"

	"github.com/cellserver/cellserver/persistence"
)

// A notingTransport calls a function before each write.
type notingTransport struct {
	*scripted
	writes func()
}

func (t notingTransport) Write(p []byte) (int, error) {
	t.writes()
	return t.scripted.Write(p)
}

// TestBatchesShareAWrite: the batches of a pass share writes to the AOF, and no reply leaves before
// the write with its change.
func TestBatchesShareAWrite(t *testing.T) {
	const connections = batchesPerWrite + 2
	l, conns := newScriptedLoop(t, connections, batchCalls, 1_000_000)
	s, config := l.server, *l.server.config()
	config.AppendOnly, config.Dir = true, t.TempDir()
	s.store.SetLoading(false)
	if err := s.store.ApplyAppendOnly(&config); err != nil {
		t.Fatal(err)
	}
	aof := s.store.AOF()
	defer aof.Close()
	rewrite, err := aof.Rewrite(persistence.RDBHeader{})
	if err == nil {
		err = rewrite.Finish(nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	var written []uint64 // batches in the AOF, at each reply
	for _, c := range conns {
		c.transport = notingTransport{c.transport.(*scripted), func() { written = append(written, aof.Stats().Records/batchCalls) }}
	}
	runPass(l, conns)
	want := append(slices.Repeat([]uint64{batchesPerWrite}, batchesPerWrite), connections, connections)
	if !slices.Equal(written, want) {
		t.Errorf("the AOF has %v batches at the replies, want %v", written, want)
	}
}

// TestReplicasAreFedWithinAPass: with one turn for each pass, a replica would fall ever further behind
// a loop that has many busy connections.
func TestReplicasAreFedWithinAPass(t *testing.T) {
	l, conns := newScriptedLoop(t, 3, batchCalls, 1_000_000)
	link := &scripted{}
	follower := l.server.newConn(link)
	follower.introduces()
	l.attach(follower)
	follower.replica.streams = true
	reader, _ := l.server.stream.Follow()
	follower.replica.reader = &streamReader{reader, l.server}
	l.shard.TellReplicas(l.server.stream)
	runPass(l, conns)
	if link.written == 0 {
		t.Error("the replica was sent nothing")
	}
}
