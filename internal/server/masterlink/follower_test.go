package masterlink

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/engine/enginetest"
	"github.com/cellserver/cellserver/internal/eviction"
	"github.com/cellserver/cellserver/internal/replication"
	"github.com/cellserver/cellserver/internal/script"
	"github.com/cellserver/cellserver/internal/server/drift"
	"github.com/cellserver/cellserver/internal/server/network"
	"github.com/cellserver/cellserver/internal/server/scriptstore"
	"github.com/cellserver/cellserver/internal/server/unittest"
	"github.com/cellserver/cellserver/internal/shard"
	"github.com/cellserver/cellserver/internal/testutil/respclient"
	"github.com/cellserver/cellserver/persistence"
	"github.com/cellserver/cellserver/resp"
)

var ownID, masterID = strings.Repeat("a", 40), strings.Repeat("b", 40)

// A fixture is a replica with the key "old", at offset 100 of the history ownID. The test plays the
// master, in a synctest bubble, so all times are exact.
type fixture struct {
	*Follower
	t        *testing.T
	link     *Link
	logged   func() string
	replaced bool // InStep refuses

	mu    sync.Mutex
	calls []string // of the callbacks, since takeCalls

	dialed chan net.Conn
	conn   net.Conn // the master's end
	in     *bufio.Reader
}

func newFixture(t *testing.T, lines ...string) *fixture {
	// A bubble begins in 2000, and files take no number that small for a TAT.
	time.Sleep(time.Until(time.Date(2025, 1, 1, 0, 0, 0, 0, time.UTC)))
	c := unittest.Config(t, lines...)
	log, logged := unittest.Log(t)
	f := &fixture{t: t, logged: logged, dialed: make(chan net.Conn)}
	inStep := false
	f.Follower = New(Options{
		Config: func() *config.Config { return c }, Log: log, Clock: unittest.Clock(), Shards: shard.New(2),
		Stream: replication.NewStream(replication.History{ID: ownID, Offset: 100}, 1<<10),
		Drift:  &drift.Tracker{Options: drift.Options{Digest: func() string { return "" }}},

		Scripts: &scriptstore.Store{Cache: script.New(script.Options{})},

		LookUp: network.OS{}.LookUp,
		Dial: func(ctx context.Context, _ string) (net.Conn, error) {
			replica, master := net.Pipe()
			select {
			case f.dialed <- master:
				return replica, nil
			case <-ctx.Done():
				return nil, ctx.Err()
			}
		},
		InStep: func(_ *Link, step func(int64)) bool {
			if f.replaced {
				return false
			}
			inStep = true
			f.Shards.Advance(f.Clock.Now())
			step(f.Clock.Now())
			inStep = false
			return true
		},
		Play: func(on bool) {
			if !inStep {
				t.Error("Play is called outside InStep")
			}
			f.record("Play %v", on)
		},
		CutReplicas: func() { f.record("CutReplicas") },
		Relayed: func(_ *Link, bytes int) {
			if bytes > 0 {
				f.record("Relayed %d", bytes)
			}
		},
		Publish:  func(channel, payload []byte, sharded bool) { f.record("Publish %s %s %v", channel, payload, sharded) },
		MakeRoom: func(*Link, *shard.Load) error { return nil },
		AOF:      func() *persistence.Log { return nil },
		WriteAOF: func() { f.record("WriteAOF") },
	})
	f.Stream.SetRelayed(true)
	t.Cleanup(f.Close) // the bubble fails unless Follow returns
	f.link = f.NewLink("master.invalid", 6379, nil)
	(&shard.Sink{Set: f.Shards}).Store(0, []byte("old"), f.tat())
	return f
}

// tat returns a TAT that no test outlasts.
func (f *fixture) tat() int64 { return f.Clock.At(time.Hour) }

func (f *fixture) record(format string, args ...any) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.calls = append(f.calls, fmt.Sprintf(format, args...))
}

func (f *fixture) takeCalls() (calls []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	calls, f.calls = f.calls, nil
	return calls
}

// accept takes the replica's next connection, answers its handshake and checks its PSYNC.
func (f *fixture) accept(psync string) {
	f.t.Helper()
	f.conn = <-f.dialed
	f.in = bufio.NewReader(f.conn)
	f.expect("PING")
	f.send("+PONG\r\n")
	f.expect("REPLCONF listening-port 6379")
	f.read() // capa
	f.read() // version
	f.send("+OK\r\n+OK\r\n+OK\r\n")
	f.expect(psync)
}

// resume brings the link up by a partial resync.
func (f *fixture) resume() {
	f.t.Helper()
	go f.Follow(f.link)
	f.accept("PSYNC " + ownID + " 101")
	f.send("+CONTINUE\r\n")
	f.expect("REPLCONF ACK 100")
	f.wantCalls("Play true", "WriteAOF")
}

// send returns when the replica has done all that it can with the text.
func (f *fixture) send(text string) {
	f.t.Helper()
	if _, err := io.WriteString(f.conn, text); err != nil {
		f.t.Fatalf("sending %q: %v", text, err)
	}
	synctest.Wait()
}

func (f *fixture) read() string {
	f.t.Helper()
	command, err := respclient.Read(f.in)
	if err != nil {
		f.t.Fatal(err)
	}
	var words []string
	for _, word := range command.Elements {
		words = append(words, word.Text)
	}
	synctest.Wait()
	return strings.Join(words, " ")
}

func (f *fixture) expect(want string) {
	f.t.Helper()
	if got := f.read(); got != want {
		f.t.Fatalf("the replica sends %q, want %q", got, want)
	}
}

func (f *fixture) expectClose() {
	f.t.Helper()
	if got, err := f.in.ReadString('\n'); got != "" || err != io.EOF {
		f.t.Fatalf("the replica sends %q (%v), want it to disconnect", got, err)
	}
	synctest.Wait()
}

// rdb returns a master's snapshot with the key "new", taken when its stream was in database 2.
func (f *fixture) rdb(completeAt int64) string {
	var file bytes.Buffer
	w := persistence.NewRDBWriter(&file, persistence.RDBHeader{
		ClockNanos: f.Clock.Now(), ForReplica: true,
		Stream: persistence.StreamPlace{ID: masterID, Offset: 500, DB: 2},
	})
	_ = w.Write(0, persistence.AppendEntry(nil, []byte("new"), f.tat(), eviction.Unknown)) // Close returns the error
	w.CompleteAt(completeAt)
	if err := w.Close(); err != nil {
		f.t.Fatal(err)
	}
	return file.String()
}

// fullResync returns an answer to PSYNC with that snapshot, at offset 500 of the history masterID.
func fullResync(rdb string) string {
	return fmt.Sprintf("+FULLRESYNC %s 500\r\n$%d\r\n%s", masterID, len(rdb), rdb)
}

// commands encodes lines as a master's stream.
func commands(lines ...string) string {
	var data []byte
	for _, line := range lines {
		data = resp.AppendCommand(data, unittest.Words(line))
	}
	return string(data)
}

// wantKeys checks all keys. Each is "database:name".
func (f *fixture) wantKeys(want ...string) {
	f.t.Helper()
	var got []string
	for _, i := range f.Shards.All() {
		for db := range f.Config().Databases {
			enginetest.Each(f.Shards.At(i).Engine(), db, func(key []byte, _ engine.Value) { got = append(got, fmt.Sprintf("%d:%s", db, key)) })
		}
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		f.t.Errorf("keys %q, want %q", got, want)
	}
}

func (f *fixture) wantCalls(want ...string) {
	f.t.Helper()
	if got := f.takeCalls(); !slices.Equal(got, want) {
		f.t.Errorf("calls %q, want %q", got, want)
	}
}

func (f *fixture) wantStatus(state string, want Status) {
	f.t.Helper()
	want.Host, want.Port = "master.invalid", 6379
	if got := *f.Status(f.link); got != want || f.link.State() != state {
		f.t.Errorf("state %s, status\n%+v, want %s,\n%+v", f.link.State(), got, state, want)
	}
}

func (f *fixture) wantHistory(want replication.History) {
	f.t.Helper()
	if got := f.Stream.History(); got != want {
		f.t.Errorf("history %+v, want %+v", got, want)
	}
}
