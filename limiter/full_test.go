package limiter

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// refuseMadeUp has the store answer as a full one does, to which only the callers from madeUp are new.
func (f *fakeStore) refuseMadeUp(reply string) {
	f.set(func() {
		f.intercept = func(_ string, args []string) string {
			if strings.Contains(args[1], "made-up") && args[len(args)-1] != "0" {
				return reply
			}
			return ""
		}
	})
}

func madeUp(i int) Limit { return with(daily, func(l *Limit) { l.Key = fmt.Sprint("made-up", i) }) }

func TestFullStoreStaysInUse(t *testing.T) {
	for _, reply := range []string{"-OOM text", "-ERR OOM text"} {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeStore()
			l, r := f.limiter(t, Config{})
			f.refuseMadeUp(reply)
			for i := range 1000 {
				if d := l.Allow(t.Context(), madeUp(i)); d.Source != SourceLocal || !strings.Contains(d.Err.Error(), "OOM") {
					t.Fatalf("%s: a new caller gets %s, %v", reply, summary(d), d.Err)
				}
				if time.Sleep(10 * time.Millisecond); i%100 == 99 {
					if d := l.Allow(t.Context(), ample); d.Source != SourceStore {
						t.Fatalf("%s: a known caller gets %s, %v", reply, summary(d), d.Err)
					}
				}
			}
			if r.wantHealth(t, "some calls false"); r.logged("the store is full") != 1 || r.logged("rejects") != 0 {
				t.Errorf("%s: want one record that the store is full, got:\n%s", reply, &r.log)
			}
		})
	}
}

func TestRefusedChargesDisplaceNoOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		l, r := f.limiter(t, Config{MaxLocalBytes: minLocalBytes})
		f.refuseMadeUp("-OOM text")
		const names = 3000
		for i := range names {
			l.Debit(t.Context(), madeUp(i))
		}
		dropped := r.tokensDropped.Load()

		f.answerAll(storeFails)
		l.Debit(t.Context(), costing(daily, 30))
		f.refuseMadeUp("-OOM text")
		f.received()
		time.Sleep(time.Second)
		tries := slices.DeleteFunc(f.received(), func(command string) bool { return !strings.Contains(command, "made-up") })
		if f.used(daily) != 30 || len(tries) == 0 || len(tries) > 4*2*16 {
			t.Errorf("after a second, the known caller has %d tokens, want 30, and the others have had %d commands", f.used(daily), len(tries))
		}

		f.recover()
		var charged int64
		for i := range names {
			charged += f.used(madeUp(i))
		}
		if dropped == 0 || charged < names/2 || charged+dropped != names || r.tokensDropped.Load() != dropped {
			t.Errorf("%d names are charged and %d dropped, of %d", charged, r.tokensDropped.Load(), names)
		}
	})
}

// Calls that a failure mode has decided are settled by kept charges, which the store has yet to refuse.
func TestKeptChargesLeaveTheQueueOnceTheyAreRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore()
		l, _ := f.limiter(t, Config{})
		f.answerAll(storeFails)
		for i := range 3000 {
			l.Debit(t.Context(), madeUp(i))
		}
		l.Debit(t.Context(), costing(daily, 30))
		f.refuseMadeUp("-OOM text")
		time.Sleep(300 * time.Millisecond)
		f.received()
		time.Sleep(250 * time.Millisecond)
		if commands := len(f.received()); f.used(daily) != 30 || commands != 2*16 {
			t.Errorf("after one flush, the known caller has %d tokens, want 30, and the next flush sends %d commands", f.used(daily), commands)
		}
	})
}
