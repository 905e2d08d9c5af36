package outbox

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/rule/keyrule"
)

var hourSliding = keyrule.Rule{Window: true, Kind: gcra.Sliding, Burst: 1000, Count: 1000, PeriodMs: time.Hour.Milliseconds()}

func policyCharge(rule keyrule.Rule, tokens int64, at time.Duration) Charge {
	return Charge{Name: "p", Key: "alice", Policy: "p", Rule: rule, Rules: []keyrule.Rule{rule}, Tokens: tokens, At: at}
}

func newOutbox(maxBytes int, dropped func(tokens int64, cause error)) *Outbox {
	return New(Config{
		Epoch: time.Now(), MaxBytes: maxBytes, Dropped: func(_ string, tokens int64, cause error) { dropped(tokens, cause) },
	})
}

func takeAll(o *Outbox) (charges []Charge) {
	for id := range o.waiting.debts {
		if d := o.take(&o.waiting, id); d != nil {
			charges = append(charges, d.(*sum).charges()...)
		}
	}
	return charges
}

func TestSteadyChargesKeepAboutTheirAges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		epoch := time.Now()
		b := newOutbox(1<<20, func(tokens int64, cause error) { t.Errorf("%d tokens are dropped: %v", tokens, cause) })
		const seconds = 3000
		for range seconds {
			b.Keep(policyCharge(hourSliding, 1, time.Since(epoch)))
			time.Sleep(time.Second)
		}
		charges, later := takeAll(b), int64(seconds)
		for _, c := range charges {
			// The tokens of the later parts are as many as the seconds since this one's last.
			later -= c.Tokens
			if age := time.Since(epoch) - c.At; age != time.Duration(later+1)*time.Second {
				t.Errorf("%d tokens are %v old, and %d come later", c.Tokens, age, later)
			}
		}
		if fresh := charges[len(charges)-1].Tokens; len(charges) != maxParts || later != 0 || fresh > 5 || b.waiting.bytes != 0 {
			t.Errorf("%d parts lack %d tokens, the last has %d, and %d bytes are counted", len(charges), later, fresh, b.waiting.bytes)
		}
	})
}

func TestChargeToAnUnknownPolicyIsKeptWhateverItsAge(t *testing.T) {
	for _, tokens := range []int64{900, -900} {
		synctest.Test(t, func(t *testing.T) {
			var dropped int64
			b := newOutbox(1<<20, func(tokens int64, _ error) { dropped += tokens })
			c := policyCharge(hourSliding, tokens, -25*time.Hour)
			c.KeepUntil = 24 * time.Hour
			b.Keep(c)
			time.Sleep(c.KeepUntil - time.Second)
			if kept := takeAll(b); len(kept) != 1 || kept[0].At != c.At || dropped != 0 {
				t.Errorf("kept %+v, and dropped %d", kept, dropped)
			}
			b.Keep(c)
			time.Sleep(time.Second)
			if len(takeAll(b)) != 0 || dropped != tokens {
				t.Errorf("after a day, %d tokens are dropped, want %d", dropped, tokens)
			}
		})
	}
}

func TestFullOutboxAddsToTheSumsThatItHas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newOutbox(sumBytes+10, func(tokens int64, cause error) { t.Errorf("%d tokens are dropped: %v", tokens, cause) })
		for minute := range time.Duration(3) {
			b.Keep(policyCharge(hourSliding, 5, minute*time.Minute))
			time.Sleep(time.Minute)
		}
		if charges := takeAll(b); len(charges) != 1 || charges[0].Tokens != 15 || charges[0].At != 2*time.Minute {
			t.Errorf("got %+v", charges)
		}
	})
}

func TestSettlementsAreBounded(t *testing.T) {
	var dropped int64
	q := newOutbox(0, func(tokens int64, _ error) { dropped += tokens })
	for i := range maxRepeatable + 3 {
		q.keep(&Settlement{Ticket: strconv.Itoa(i), Confirmed: true, Triples: []Triple{{Charge: Charge{Tokens: 7}, Estimate: 5}}}, nil)
	}
	if dropped != 3*2 {
		t.Errorf("%d tokens are dropped, want 6", dropped)
	}
}

func TestIDsRememberTheLatest(t *testing.T) {
	var ids IDs
	for i := range 2*idsPerGeneration + 1 {
		if !ids.Add(strconv.Itoa(i), "alice") {
			t.Fatalf("%d is not new", i)
		}
	}
	if ids.Add(strconv.Itoa(idsPerGeneration), "alice") || !ids.Add("0", "alice") || !ids.Add("0", "bob") {
		t.Error("want the latest known, the oldest forgotten, and callers apart")
	}
}
