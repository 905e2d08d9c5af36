package keyspace

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/cellserver/cellserver/internal/sys/invariants"
)

type stringValue struct {
	data     string
	deadline int64
}

// A stringsModel is a Strings together with the Go map that it must equal, dead entries included.
type stringsModel struct {
	t     *testing.T
	table *Strings
	want  map[string]stringValue
	now   int64
}

func newStringsModel(t *testing.T) *stringsModel {
	m := &stringsModel{t: t, table: NewStrings(goodHash), want: map[string]stringValue{}, now: 1000}
	m.table.TellReclaimed(func(key []byte) {
		if v, ok := m.want[string(key)]; !ok || v.deadline > m.now {
			t.Fatalf("%q was reclaimed, and is missing or alive", key)
		}
		delete(m.want, string(key))
	})
	return m
}

func (m *stringsModel) put(key string, data []byte, deadline int64) {
	k := []byte(key)
	old := m.table.Find(goodHash(k), k)
	m.table.Put(old, goodHash(k), k, data, deadline, m.now, old.Use(), pins(string(data)))
	m.want[key] = stringValue{string(data), deadline}
}

// pins reports whether the model pins an entry with that data.
func pins(data string) bool { return len(data) > 0 && data[0] >= 0xc0 }

func (m *stringsModel) check() {
	m.t.Helper()
	if err := m.table.table.check(); err != nil {
		m.t.Fatal(err)
	}
	lasting := 0
	for key, want := range m.want {
		e := m.table.Find(goodHash([]byte(key)), []byte(key))
		if !e.Exists() || m.table.Data(e) == nil || (stringValue{string(m.table.Data(e)), *e.Value()}) != want {
			m.t.Fatalf("%.20q is missing or has another value", key)
		}
		if want.deadline == Never {
			lasting++
		}
	}
	if m.table.Len() != len(m.want) || m.table.Lasting() != lasting {
		m.t.Fatalf("%d entries, %d lasting; want %d, %d", m.table.Len(), m.table.Lasting(), len(m.want), lasting)
	}
}

func TestStringsMatchModel(t *testing.T) {
	noise := make([]byte, MaxKeyBytes)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	for seed, c := range []struct{ keys, keyBytes, dataBytes, steps int }{
		{3000, 0, 8, 40_000}, {2000, 0, 200, 30_000}, {200, 0, MaxDataBytes, 4000}, {40, MaxKeyBytes - 8, MaxDataBytes, 1000},
	} {
		random, m, cursor := rand.New(rand.NewPCG(uint64(seed), 0)), newStringsModel(t), uint64(0)
		if invariants.Enabled { // each step then checks a whole segment
			c.steps /= 10
		}
		for step := range c.steps {
			n := random.IntN(c.keys)
			key := strconv.Itoa(n) + string(noise[:c.keyBytes*(n%3)/2])
			switch r := random.IntN(1000); {
			case r < 800:
				deadline := m.now + 1 + random.Int64N(int64(c.steps/20))
				if r < 80 {
					deadline = Never
				}
				from := random.IntN(MaxDataBytes)
				m.put(key, noise[from:from+min(c.dataBytes, random.IntN(c.dataBytes*5/4))], deadline)
			case r < 900:
				m.now++
			case r < 980:
				_, want := m.want[key]
				if delete(m.want, key); m.table.Delete(goodHash([]byte(key)), []byte(key)) != want {
					t.Fatalf("Delete of %.20q did not return %t", key, want)
				}
			case r < 985:
				m.table.Pack()
			case r < 997:
				cursor, _, _ = m.table.Sweep(cursor, m.now, 200)
				m.table.GiveBack()
			default:
				expiringOnly := random.IntN(2) == 0
				m.table.Evict(random.Uint64(), m.now, expiringOnly, func(_ uint64, key []byte, _ int64) {
					if v := m.want[string(key)]; v.deadline == Never && expiringOnly || pins(v.data) {
						t.Fatalf("%.20q must be spared and was evicted", key)
					}
					delete(m.want, string(key))
				})
			}
			if step%(c.steps/20) == 0 {
				m.check()
			}
		}
		for key, v := range m.want { // few enough are left for segments to merge
			if v.deadline == Never && random.IntN(4) > 0 {
				m.put(key, nil, m.now)
			}
		}
		m.now += int64(c.steps)
		for range 8 {
			m.table.Sweep(0, m.now, 1<<30)
			m.check()
		}
		if m.table.Len() != m.table.Lasting() {
			t.Errorf("%d dead entries are left", m.table.Len()-m.table.Lasting())
		}
	}
}

func TestGrowingDataKeepsUseAndWastesLittle(t *testing.T) {
	m, keys := newStringsModel(t), 4000
	if invariants.Enabled {
		keys = 500
	}
	name := func(i int) []byte { return fmt.Appendf(nil, "key:%012d", i) }
	for size := 20; size <= 84; size += 16 {
		for i := range keys {
			m.put(string(name(i)), make([]byte, size), Never)
		}
		if size == 20 {
			m.table.Mark(m.table.Find(goodHash(name(0)), name(0)), uses-1)
		}
	}
	m.check()
	if e := m.table.Find(goodHash(name(0)), name(0)); e.group.use(e.slot) != uses-1 {
		t.Error("an entry lost its use when its data grew")
	}
	if got, least := m.table.UsedBytes()/keys, StringBytes(16, 84); got < least || got > least*6/5 {
		t.Errorf("%d bytes a key, of which %d are needed", got, least)
	}
	for i := range keys {
		m.put(string(name(i)), nil, Never)
	}
	m.table.Sweep(0, m.now, 1<<30)
	if got := m.table.UsedBytes() / keys; got > 2*StringBytes(16, 0) {
		t.Errorf("%d bytes a key after the data has gone", got)
	}
}

func TestBothVisitsKeysOnceWhileTheyChangeTables(t *testing.T) {
	keys := 6000
	if invariants.Enabled {
		keys = 1500
	}
	for _, share := range []int{0, 1, 50, 99} {
		for _, count := range []int{0, 300} {
			random := rand.New(rand.NewPCG(uint64(share), uint64(count)))
			both, want := Both{New(goodHash), NewStrings(goodHash)}, map[string]int{}
			place := func(key []byte) {
				hash := goodHash(key)
				both.Table.Delete(hash, key)
				if both.Strings.Delete(hash, key); random.IntN(100) < share {
					both.Strings.Put(StringEntry{}, hash, key, key, 2, 0, 0, false)
				} else {
					both.Table.Insert(hash, key, 1, 0)
				}
			}
			for i := range keys {
				place([]byte(strconv.Itoa(i)))
				want[strconv.Itoa(i)] = 1
			}
			got := map[string]int{}
			visit := func(key []byte, deadline int64, data []byte) {
				if got[string(key)]++; deadline == 1 && data != nil || deadline == 2 && !bytes.Equal(data, key) {
					t.Fatalf("%q has %d and %q", key, deadline, data)
				}
			}
			for cursor, done := uint64(0), false; !done; done = cursor == 0 {
				if count == 0 {
					cursor = both.ScanSegment(cursor, visit)
				} else {
					cursor = both.Scan(cursor, count, visit)
				}
				for range 100 {
					place([]byte(strconv.Itoa(random.IntN(keys))))
				}
			}
			if !maps.Equal(got, want) {
				t.Errorf("%d%% strings, count %d: not every key was visited once", share, count)
			}
		}
	}
}
