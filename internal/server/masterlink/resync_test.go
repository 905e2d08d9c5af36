package masterlink

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/internal/replication"
	"github.com/cellserver/cellserver/internal/shard"
)

func TestFullResync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		go f.Follow(f.link)
		f.accept("PSYNC " + ownID + " 101")
		f.wantStatus("handshake", Status{DownFor: -1, HasHistory: true})
		rest := commands("SELECT 2") // what the master changed while it took the snapshot
		rdb := f.rdb(500 + int64(len(rest)))
		answer := fullResync(rdb)

		f.send(answer[:len(answer)-1])
		if s := f.Status(f.link); !s.IsCopying || s.HasHistory || s.CopySize != int64(len(rdb)) {
			t.Errorf("one byte before the end: %+v", s)
		}
		f.wantKeys("0:old")
		f.wantCalls()

		f.send(answer[len(answer)-1:])
		f.expect("REPLCONF ACK 500")
		f.wantKeys("0:new")
		f.wantCalls("Play true", "CutReplicas", "WriteAOF")
		f.wantHistory(replication.History{ID: masterID, Offset: 500})
		if s := f.Status(f.link); s.IsUp || s.HasHistory || f.Stream.Place().DB != 2 {
			t.Errorf("before the keys are of one moment: %+v at %+v", s, f.Stream.Place())
		}

		f.send(rest)
		if s := f.Status(f.link); !s.IsUp || s.IsCopying || !s.HasHistory {
			t.Errorf("at the end: %+v", s)
		}
	})
}

func TestFailedFullResyncKeepsTheKeys(t *testing.T) {
	for _, row := range []struct {
		name     string
		key      string // in place of "new": another one breaks the checksum
		makeRoom error
		retry    time.Duration
	}{
		{"damaged", "NEW", nil, time.Second},
		{"MakeRoom fails", "new", errors.New("out of memory"), 20 * time.Millisecond},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFixture(t)
			f.MakeRoom = func(*Link, *shard.Load) error { return row.makeRoom }
			go f.Follow(f.link)
			f.accept("PSYNC " + ownID + " 101")
			f.send(fullResync(strings.Replace(f.rdb(0), "new", row.key, 1)))
			f.expectClose()
			f.accept("PSYNC " + ownID + " 101")
			if got := f.Clock.Uptime(); got != row.retry {
				t.Errorf("%s: reconnects after %v, want %v", row.name, got, row.retry)
			}
			f.wantKeys("0:old")
			f.wantCalls()
		})
	}
}

func TestPartialResyncAfterTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, "repl-timeout 3")
		f.resume()
		f.send(commands("SELECT 2"))
		f.expect("REPLCONF ACK 123")
		f.expect("REPLCONF ACK 123")
		f.wantStatus("connected", Status{IsUp: true, SilentFor: 2 * time.Second, DownFor: -1, HasHistory: true})
		f.expectClose()
		time.Sleep(time.Second)
		f.wantStatus("connecting", Status{SilentFor: 4 * time.Second, DownFor: time.Second, HasHistory: true})

		f.accept("PSYNC " + ownID + " 124")
		f.takeCalls()
		f.send("+CONTINUE " + masterID + "\r\n")
		f.expect("REPLCONF ACK 123")
		f.wantCalls("Play true", "CutReplicas", "WriteAOF")
		f.wantHistory(replication.History{ID: masterID, Offset: 123, PreviousID: ownID, PreviousEnd: 123})
		f.send(commands("CL.THROTTLE a 1 1 60"))
		f.wantKeys("0:old", "2:a")
	})
}

func TestReplacedLinkAppliesNothing(t *testing.T) {
	for _, during := range []string{"full resync", "partial resync", "stream"} {
		t.Run(during, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFixture(t)
				if during == "stream" {
					f.resume()
				} else {
					go f.Follow(f.link)
					f.accept("PSYNC " + ownID + " 101")
				}
				f.replaced = true
				f.send(map[string]string{
					"full resync":    fullResync(f.rdb(0)),
					"partial resync": "+CONTINUE " + masterID + "\r\n",
					"stream":         commands("DEL old", "PUBLISH news hello"),
				}[during])
				f.expectClose()
				f.wantKeys("0:old")
				f.wantCalls()
				f.wantHistory(replication.History{ID: ownID, Offset: 100})
			})
		})
	}
}

func TestEndDisconnectsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		f.resume()
		f.link.End()
		f.expectClose()
		f.wantStatus("connect", Status{HasHistory: true})
	})
}

func TestFailover(t *testing.T) {
	for answer, settled := range map[string]string{
		"+CONTINUE\r\n":      "settle <nil>",
		"-ERR no thanks\r\n": fmt.Sprintf("settle %v: ERR no thanks", replication.ErrNotNow),
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFixture(t)
			pending := true
			go f.Follow(f.NewLink("master.invalid", 6379, func() func(error) {
				if !pending {
					return nil
				}
				return func(refusal error) {
					pending = false
					f.record("settle %v", refusal)
				}
			}))
			f.accept("PSYNC " + ownID + " 101 FAILOVER")
			f.wantCalls()
			f.send(answer)
			if calls := f.takeCalls(); len(calls) == 0 || calls[0] != settled {
				t.Errorf("calls %q, want %q first", calls, settled)
			}
			f.conn.Close()
			f.accept("PSYNC " + ownID + " 101")
		})
	}
}
