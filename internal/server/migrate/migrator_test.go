package migrate

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/server/unittest"
	"github.com/cellserver/cellserver/internal/shard"
	"github.com/cellserver/cellserver/internal/testutil/respclient"
	"github.com/cellserver/cellserver/persistence"
)

const (
	now = int64(1_800_000_000e9)
	tat = now + 60e9

	fooSlot = 12182
	barSlot = 5061
	hangUp  = "hang up" // as an answer: the target closes the connection
	silence = "silence" // as an answer: the target sends nothing
)

var errClosed = errors.New("the server has shut down")

// A source is a migrator with a fake server around it, and a fake target at the other end of each
// connection. Its tests run in a synctest bubble, so timeouts are exact and take no time.
type source struct {
	*Migrator
	t      *testing.T
	view   *cluster.View
	answer func(command string) string // the target's reply, without the line end

	received []string        // by the target, with the value in place of each payload
	dialed   []*cluster.Node // the node that each connection has asked for
	open     atomic.Int32    // connections
}

// newSource returns a source that has these keys in database 0. view is nil outside a cluster.
func newSource(t *testing.T, view *cluster.View, keys ...string) *source {
	s := &source{t: t, view: view, answer: func(string) string { return "+OK" }}
	shards := shard.NewForSlots(2)
	s.Migrator = New(Options{
		Shards: shards,
		View:   func() *cluster.View { return s.view },
		OnShard: func(index int, do func(*shard.Shard, int64)) error {
			do(shards.At(index), now)
			return nil
		},
		Dial: func(_ context.Context, _ string, node *cluster.Node) (net.Conn, error) {
			here, there := net.Pipe()
			t.Cleanup(func() { here.Close() })
			s.dialed = append(s.dialed, node)
			s.open.Add(1)
			go s.serve(there)
			return here, nil
		},
		CommitAOF: func() error { return nil },
	})
	for _, key := range keys {
		s.store(key, tat)
	}
	return s
}

func (s *source) serve(conn net.Conn) {
	defer conn.Close()
	defer s.open.Add(-1)
	for in := bufio.NewReaderSize(conn, 5<<20); ; { // a pipe has no buffer, so this one must hold a batch
		command, err := respclient.Read(in)
		if err != nil {
			break
		}
		var words []string
		for _, word := range command.Elements {
			words = append(words, word.Text)
		}
		if strings.HasPrefix(words[0], "RESTORE") {
			value, err := persistence.ParseStringPayload([]byte(words[3]), engine.MaxStringBytes)
			if err != nil {
				s.t.Error(err)
			}
			if expiryMillis, _ := strconv.ParseInt(words[2], 10, 64); len(value) == len(fmt.Sprint(tat)) {
				if _, err := persistence.ParsePayload([]byte(words[3]), expiryMillis, now); err != nil {
					s.t.Error(err)
				}
			}
			words[3] = string(value)
		}
		line := strings.Join(words, " ")
		s.received = append(s.received, line)
		answer := s.answer(line)
		if answer == hangUp {
			break
		}
		if answer != silence {
			io.WriteString(conn, answer+"\r\n")
		}
	}
}

// closeAfter has the server end after so many more visits to shards.
func (s *source) closeAfter(visits int) {
	onShard := s.OnShard
	s.OnShard = func(index int, do func(*shard.Shard, int64)) error {
		if visits--; visits < 0 {
			return errClosed
		}
		return onShard(index, do)
	}
}

func (s *source) store(name string, tatNanos int64) {
	key := s.Shards.Key(0, []byte(name))
	s.Shards.EngineOf(key).Store(key, tatNanos)
}

func (s *source) storeString(name, value string, expiryMillis int64) {
	key := s.Shards.Key(0, []byte(name))
	s.Shards.EngineOf(key).StoreString(key, []byte(value), expiryMillis)
}

// left returns those of the keys that are still in database 0.
func (s *source) left(names string) string {
	var live []string
	for _, name := range unittest.Words(names) {
		if key := s.Shards.Key(0, name); s.Shards.EngineOf(key).Live(key) {
			live = append(live, string(name))
		}
	}
	return strings.Join(live, " ")
}

// move runs MIGRATE with these words after the address. It returns the error, or else the number of
// keys found.
func (s *source) move(words string) string {
	s.t.Helper()
	m, err := s.Prepare(migrateArgs(words), 0, s.view)
	if err != nil {
		s.t.Fatal(err)
	}
	found, err := s.Move(m)
	synctest.Wait()
	if err != nil {
		return err.Error()
	}
	return strconv.Itoa(found)
}

// migrateArgs returns a MIGRATE with these words after the address; "" is the empty word.
func migrateArgs(words string) [][]byte {
	args := unittest.Words("MIGRATE 127.0.0.1 7001 " + words)
	if string(args[3]) == `""` {
		args[3] = nil
	}
	return args
}

// viewOf returns how self sees a cluster of the masters a, b and c in which a owns all slots, and
// migrates those of foo and bar to another node unless to is empty.
func viewOf(t *testing.T, self, to string) *cluster.View {
	t.Helper()
	changes := []cluster.Change{
		{Action: cluster.Join, Joins: &cluster.Node{ID: "b"}},
		{Action: cluster.Join, Joins: &cluster.Node{ID: "c"}},
		{Action: cluster.AddSlots, By: "a", Slots: []cluster.Range{{First: 0, Last: 16383}}},
	}
	if to != "" {
		slots := cluster.RangesOf([]int{fooSlot, barSlot})
		changes = append(changes, cluster.Change{Action: cluster.Migrate, By: "a", Node: to, Slots: slots})
	}
	current := cluster.New(cluster.Node{ID: "a"})
	for i := range changes {
		var err error
		if current, err = current.Apply(&changes[i], uint64(i+1)); err != nil {
			t.Fatal(err)
		}
	}
	return cluster.NewView(current, self, cluster.Rules{})
}

// inBubble runs a subtest with a fake clock.
func inBubble(t *testing.T, name string, test func(t *testing.T)) {
	t.Run(name, func(t *testing.T) { synctest.Test(t, test) })
}

func check[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}
