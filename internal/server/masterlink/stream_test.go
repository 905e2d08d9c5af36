package masterlink

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestStreamIsAppliedAndAcknowledged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		f.resume()
		offset := 100
		acknowledged := func(sent string, at time.Duration) {
			t.Helper()
			offset += len(sent)
			f.expect(fmt.Sprint("REPLCONF ACK ", offset))
			if got := f.Clock.Uptime(); got != at {
				t.Errorf("ACK at %v, want %v", got, at)
			}
		}
		open := commands("MULTI", "DEL old", "CL.THROTTLE a 1 1 60")
		f.send(open)
		acknowledged("", time.Second) // a transaction counts only as a whole
		f.wantKeys("0:old")
		f.wantCalls("WriteAOF")

		end := commands("EXEC", "PUBLISH news hello", "SPUBLISH local hi", "REPLCONF GETACK *")
		f.send(end)
		f.wantCalls("Publish news hello false", "Publish local hi true", fmt.Sprint("Relayed ", len(open+end)), "WriteAOF")
		acknowledged(open+end, time.Second)
		f.wantKeys("0:a")
		acknowledged("", 2*time.Second)
	})
}

func TestMastersClockAndLeftOutCommands(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		f.resume()
		f.expect("REPLCONF ACK 100") // a second later: uptime 0 would stand for "never logged"
		f.send(commands("LPUSH list a", "LPUSH list b"))
		if !f.Stream.LeftOut() || strings.Count(f.logged(), "Left out of what the master sends") != 1 {
			t.Errorf("LeftOut is %v; logged:\n%s", f.Stream.LeftOut(), f.logged())
		}
		for _, skew := range []time.Duration{time.Minute, -time.Minute} {
			own := f.Clock.Now()
			masters := own - int64(skew)
			f.send(commands(fmt.Sprint("PING ", masters)))
			f.wantStatus("connected", Status{IsUp: true, DownFor: -1, HasHistory: true, HasSkew: true, Skew: skew})
			if got := f.Clock.Now(); got != max(own, masters) {
				t.Errorf("skew %v: the clock has moved by %v", skew, time.Duration(got-own))
			}
		}
		if f.Stream.LeftOut() {
			t.Error("LeftOut is still set, although a master that tells its clock has no lists")
		}
	})
}

// TestSkewIgnoresBacklog: records that have waited say nothing about the clocks. A true skew is found
// even by a replica that is never idle.
func TestSkewIgnoresBacklog(t *testing.T) {
	for _, skew := range []time.Duration{0, time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			f := newFixture(t)
			go f.Follow(f.link)
			f.accept("PSYNC " + ownID + " 101")
			f.send(fullResync(f.rdb(0)))
			f.expect("REPLCONF ACK 500")
			ping := func(waited time.Duration) { f.send(commands(fmt.Sprint("PING ", f.Clock.Now()-int64(skew+waited)))) }
			const warning = "ahead of the master's"
			for _, waited := range []time.Duration{12 * time.Second, 2 * time.Second} {
				if ping(waited); f.Status(f.link).HasSkew || strings.Contains(f.logged(), warning) {
					t.Fatalf("after a record that waited for %v: %+v; logged:\n%s", waited, f.Status(f.link), f.logged())
				}
			}
			for range 3 {
				ping(0)
			}
			s, warnings := f.Status(f.link), strings.Count(f.logged(), warning)
			if !s.HasSkew || s.Skew != skew || warnings != int(skew/time.Minute) {
				t.Errorf("skew %v: %+v; logged:\n%s", skew, s, f.logged())
			}
		})
	}
}

func TestKeysFromAMissingDatabaseTakeAFullResync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, "databases 4")
		f.resume()
		swap := commands("SWAPDB 0 9")
		f.send(swap)
		f.expectClose()
		f.accept("PSYNC ? -1")
		f.send(fullResync(f.rdb(0)))
		f.expect("REPLCONF ACK 500")
		if f.NeedsResync() {
			t.Error("NeedsResync after the full resync")
		}

		f.send(swap)
		for range 59 { // the next one has to wait for a minute
			f.expect(fmt.Sprint("REPLCONF ACK ", 500+len(swap)))
		}
		f.expectClose()
		f.accept("PSYNC ? -1")
	})
}
