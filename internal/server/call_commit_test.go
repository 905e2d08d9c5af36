package server

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"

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

// withAOF gives a server that does not run an AOF, and returns it with its folder.
func withAOF(t *testing.T, s *Server) (aof *persistence.Log, dir string) {
	config := *s.config()
	config.AppendOnly, config.Dir = true, t.TempDir()
	s.store.SetLoading(false)
	if err := s.store.ApplyAppendOnly(&config); err != nil {
		t.Fatal(err)
	}
	aof = s.store.AOF()
	t.Cleanup(func() { aof.Close() })
	rewrite, err := aof.Rewrite(persistence.RDBHeader{})
	if err == nil {
		err = rewrite.Finish(nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	return aof, filepath.Join(config.Dir, config.AppendDirname)
}

// However much a batch writes, no block of the AOF ends within one of its transactions or scripts. A crash could
// otherwise leave half of one.
func TestBlocksEndBetweenSteps(t *testing.T) {
	const steps, keysOfStep = 18, 7
	for name, step := range map[string]func(i int) string{
		"transactions": func(i int) string {
			input := encodeLines("MULTI")
			for j := range keysOfStep {
				input += encodeLines(fmt.Sprintf("SETRANGE part:%d:%d 16000 x", i, j))
			}
			return input + encodeLines("EXEC")
		},
		"scripts": func(i int) string {
			return encode("EVAL", fmt.Sprintf("for j = 1, %d do redis.call('SETRANGE', 'part:%d:' .. j, 16000, 'x') end", keysOfStep, i), "0")
		},
	} {
		synctest.Test(t, func(t *testing.T) { // in which no step ends for its time
			s := newStage(t)
			_, dir := withAOF(t, s.server)
			c, _ := s.join()
			s.ask(c, "EVAL", "return", "0")
			for i := range steps {
				s.say(c, step(i))
			}
			s.rest()
			files, _ := filepath.Glob(filepath.Join(dir, "*.incr.aof"))
			written, err := os.Stat(slices.Max(files))
			if keys := len(changesIn(dir)); err != nil || keys != steps*keysOfStep {
				t.Fatalf("%s: the AOF has %d keys: %v", name, keys, err)
			}
			for size := written.Size(); size > 0; size -= 50_000 { // less than half a step
				if err := os.Truncate(slices.Max(files), size); err != nil {
					t.Fatal(err)
				}
				if keys := len(changesIn(dir)); keys%keysOfStep != 0 {
					t.Fatalf("%s: %d bytes have %d keys, where each step has %d", name, size, keys, keysOfStep)
				}
			}
		})
	}
}

// TestBatchesShareAWrite: the batches of a pass share writes to the AOF, and no reply leaves before
// the write with its change.
func TestBatchesShareAWrite(t *testing.T) {
	const connections = batchesPerWrite + 2
	l, conns := newScriptedLoop(t, connections, batchCalls, 1_000_000)
	aof, _ := withAOF(t, l.server)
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
