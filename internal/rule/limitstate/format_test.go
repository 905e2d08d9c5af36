package limitstate

import (
	"bytes"
	"encoding/hex"
	"math"
	"testing"

	"github.com/cellserver/cellserver/gcra"
)

// states returns a state of each kind, as of noon and some nanoseconds.
func states(t testing.TB, nanos int64) map[Kind][]byte {
	var sliding, log, permits key
	now := noon + nanos
	sliding.decide(t, Throttle, now-1, limitOf(gcra.Sliding, 500, 60_000), 300)
	sliding.decide(t, Throttle, now, limitOf(gcra.Sliding, 500, 60_000), 2)
	log.decide(t, Throttle, now-1, limitOf(gcra.Log, 5, 60_000), 1)
	log.decide(t, Throttle, now, limitOf(gcra.Log, 5, 60_000), 1)
	permits.acquire(t, now, 5, 2000, "a")
	permits.acquire(t, now, 5, 1000, "")
	return map[Kind][]byte{Sliding: sliding.value, Log: log.value, Permits: permits.value}
}

// Files and other nodes hold these bytes, so they must never change within a version.
func TestFormat(t *testing.T) {
	want := map[Kind]string{
		Sliding: "ce115301" + "005847f80d000000" + "00d8e82eaa998618" + "ac02" + "02",
		Log:     "ce114c01" + "ff7fa1369c998618" + "0080a1369c998618",
		Permits: "ce115001" + "004a3c729c998618" + "99e9d85137db46ef" + "0014d7ad9c998618" + "5b6e8ca9f1c44ed2",
	}
	for kind, value := range states(t, 0) {
		if got := hex.EncodeToString(value); got != want[kind] || KindOf(value) != kind {
			t.Errorf("%c is %s, of the kind %q", kind, got, KindOf(value))
		}
	}
}

func TestDamagedStatesAreRefused(t *testing.T) {
	for kind, value := range states(t, 0) {
		changed := func(at int, to byte) []byte {
			other := bytes.Clone(value)
			other[at] = to
			return other
		}
		for name, damaged := range map[string][]byte{
			"empty": {}, "header alone": value[:headerBytes], "cut": value[:len(value)-1], "longer": append(bytes.Clone(value), 0),
			"tag": changed(0, 'x'), "later version": changed(3, 2), "negative time": changed(headerBytes+7, 0x80),
			"out of order": changed(headerBytes+7, 0x7f),
		} {
			if got := KindOf(damaged); got != None {
				t.Errorf("%c, %s: taken for %c", kind, name, got)
			}
		}
	}
}

func TestPutBack(t *testing.T) {
	const hour = 3600 * nanosPerSecond
	want := states(t, 0)
	for kind, value := range states(t, hour) {
		if got := PutBack(value, hour); !bytes.Equal(got, want[kind]) {
			t.Errorf("%c: %x, want %x", kind, got, want[kind])
		}
	}
	if got := PutBack(states(t, hour)[Sliding], hour+1); !bytes.Equal(got, want[Sliding]) {
		t.Errorf("a sliding counter moved by a part of its period: %x", got)
	}
	if got := PutBack([]byte("12"), hour); string(got) != "12" {
		t.Errorf("a counter became %q", got)
	}
}

// FuzzState gives every function any bytes, as a client's SET can. A value is accepted only by its
// own kind, and whatever is stored is sound again.
func FuzzState(f *testing.F) {
	for _, value := range states(f, 0) {
		f.Add(value, noon, int64(5), int64(60_000), int64(1))
		f.Add(value, int64(0), int64(math.MaxInt64), int64(60_000), int64(math.MinInt64))
	}
	f.Fuzz(func(t *testing.T, value []byte, now, count, millis, quantity int64) {
		value, now = append([]byte{}, value...), now&math.MaxInt64
		original, kind := bytes.Clone(value), KindOf(value)
		var change Change
		check := func(of Kind, err error) {
			t.Helper()
			switch {
			case !bytes.Equal(value, original):
				t.Fatalf("%c changed its input", of)
			case err == nil && kind != of, err == ErrWrongType && kind == of:
				t.Fatalf("%c on a value of the kind %q: %v", of, kind, err)
			case err == nil && change.Write == gcra.Store && (KindOf(change.Value) != of || change.EndNanos <= now):
				t.Fatalf("%c stored %x until %d", of, change.Value, change.EndNanos)
			}
			change.Write = gcra.Keep
		}
		for of, windowKind := range map[Kind]gcra.WindowKind{Sliding: gcra.Sliding, Log: gcra.Log} {
			limit := limitOf(windowKind, count, millis)
			for op := Throttle; op <= Debit; op++ {
				var d gcra.Decision
				err := Decide(op, value, now, limit, quantity, &d, &change)
				if err == nil && (d.Remaining < 0 || d.Remaining > count || d.RetryAfter == 0 || d.RetryAfter < -1 || d.ResetAfter < 0) {
					t.Fatalf("%c answered %+v", of, d)
				}
				check(of, err)
			}
			_, err := Standing(value, now, limit)
			check(of, err)
		}
		_, err := Acquire(value, now, count, millis, []byte("a"), &change)
		check(Permits, err)
		_, err = Renew(value, now, millis, []byte("a"), &change)
		check(Permits, err)
		_, err = Release(value, now, nil, &change)
		check(Permits, err)
		_, err = PermitStanding(value, now, count)
		check(Permits, err)
		if got := KindOf(PutBack(value, quantity)); got != kind {
			t.Fatalf("PutBack made %q of %q", got, kind)
		}
	})
}
