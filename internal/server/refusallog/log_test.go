package refusallog

import (
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/server/logging"
	"github.com/cellserver/cellserver/keyspace"
)

func TestCountsAreExactOrTheHeaviest(t *testing.T) {
	const heavy = 50
	for _, callers := range []int{MaxLines - heavy, MaxLines, 50 * MaxLines} {
		random, counted, real, total := rand.New(rand.NewPCG(1, 2)), new(table), map[string]uint64{}, uint64(0)
		refuse := func(caller int) {
			name := strconv.Itoa(caller)
			counted.add(&engine.Refusal{Key: engine.Key{Hash: rand.NewPCG(7, uint64(caller)).Uint64(), Bytes: []byte(name)}}, 0)
			real[name]++
			total++
		}
		for i := range 400_000 {
			if refuse(heavy + random.IntN(callers)); i > 300_000 && i%4 == 0 { // they come when the table is full
				refuse(random.IntN(heavy))
			}
		}
		lines, sum := heaviest([]*table{counted})
		if len(lines) != MaxLines || (sum == 0) != (len(real) == MaxLines) {
			t.Errorf("%d callers: %d lines, and %d others", callers, len(lines), sum)
		}
		for i, l := range lines {
			caller, _ := strconv.Atoi(string(l.key))
			if want := real[string(l.key)]; l.count == 0 || l.count > want || i < heavy && (caller >= heavy || l.count < want*9/10) {
				t.Fatalf("%d callers: line %d has %d of %d for %d", callers, i, l.count, want, caller)
			}
			sum += l.count
		}
		if sum != total {
			t.Errorf("%d of %d refusals", sum, total)
		}
	}
}

func TestSameKeyCountsApartInEachDatabase(t *testing.T) {
	counted, want := new(table), map[int]uint64{0: 1, 1: 2, 15: 3, 16: 4, 256: 5}
	for db, refusals := range want {
		for range refusals {
			counted.add(&engine.Refusal{Key: engine.Key{DB: db, Hash: 7, Bytes: []byte("acme")}}, 0)
		}
	}
	lines, _ := heaviest([]*table{counted})
	got := map[int]uint64{}
	for _, l := range lines {
		got[l.db] = l.count
	}
	if !maps.Equal(got, want) {
		t.Errorf("the refusals by database are %v, want %v", got, want)
	}
}

func TestLinesOfEachMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := config.Default()
		c.LogFile, c.LogRefusals = filepath.Join(t.TempDir(), "log"), true
		out, err := logging.New(&c)
		if err != nil {
			t.Fatal(err)
		}
		hasher := keyspace.NewHasher()
		l, e := New(1, func() *config.Config { return &c }, out), engine.New(hasher)
		l.Hook(0, e)
		refuse := func(name string, count int64) {
			e.Advance(time.Now().UnixNano())
			key := engine.Key{Hash: hasher.Sum([]byte(name)), Bytes: []byte(name)}
			_ = e.Throttle(&key, &gcra.Limit{MaxBurst: count - 1, Count: count, Period: 60}, 100, new(gcra.Decision))
		}
		expect := func(lines int, texts ...string) {
			t.Helper()
			log, _ := os.ReadFile(c.LogFile)
			for _, text := range texts {
				if strings.Count(string(log), "\n") != lines || !strings.Contains(string(log), text) {
					t.Fatalf("want %d lines with %s, got %.900s", lines, text, log)
				}
			}
		}
		refuse("acme", 5)
		refuse("acme", 5)
		refuse("acme", 6)
		refuse("x\n\" caller=\"acme\"", 5)
		refuse(strings.Repeat("x", 60000), 5)
		stop := make(chan struct{})
		time.AfterFunc(150*time.Second, func() { close(stop) })
		l.Run(stop, func(take func(int)) error { take(0); return nil })
		expect(4, `* Refused calls caller="acme" count=2 reason="limit" rule="5/1m" db=0 since="2000-01-01T00:00:00Z"`, `rule="6/1m"`, `xx..."`)
		for i := range MaxLines + 7 {
			refuse(fmt.Sprint("someone", i), 5)
		}
		c.TopKeysPrivacy = "cut"
		l.Close()
		expect(4+MaxLines+1, `caller="some..."`, "not listed count=7")
	})
}

// A slowLog takes some time for each write.
type slowLog struct {
	io.Writer
	delay time.Duration
}

func (s slowLog) Write(p []byte) (int, error) {
	time.Sleep(s.delay)
	return s.Writer.Write(p)
}

func TestStopWritesOrCountsEveryLine(t *testing.T) {
	const linesPerMinute = MaxLines + 1 // with the line for the others
	for name, row := range map[string]struct {
		delay   time.Duration
		minutes int
		isWhole bool
	}{
		"quick log":                    {time.Millisecond, 1, true},
		"slow log":                     {300 * time.Millisecond, 1, false},
		"last minute is still waiting": {300 * time.Millisecond, 2, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, log := config.Default(), new(strings.Builder)
				out, _ := logging.NewWithStdout(&c, slowLog{log, row.delay})
				out.SetLevel("nothing")
				l := New(1, func() *config.Config { return &c }, out)
				for minute := range row.minutes {
					if minute > 0 {
						l.taken[0] = l.tables[0]
						l.startWriting()
					}
					l.tables[0] = new(table)
					for i := range uint64(MaxLines + 7) {
						l.tables[0].add(&engine.Refusal{Key: engine.Key{Hash: i, Bytes: []byte("acme")}}, 0)
					}
				}
				l.Close()
				out.Finish()
				<-l.written // a dropped line must not be written later

				written, dropped := strings.Count(log.String(), "Refused calls"), 0
				if _, count, found := strings.Cut(log.String(), "Dropped "); found {
					dropped, _ = strconv.Atoi(strings.Fields(count)[0])
				}
				if want := row.minutes * linesPerMinute; written+dropped != want || (dropped == 0) != row.isWhole {
					t.Errorf("%d lines are written and %d reported as dropped, want %d in all", written, dropped, want)
				}
			})
		})
	}
}

// BenchmarkCount measures what the log adds to a refused call.
func BenchmarkCount(b *testing.B) {
	for _, callers := range []uint64{1000, 10_000, 1_000_000} {
		b.Run(fmt.Sprint(callers), func(b *testing.B) {
			counted, r := new(table), engine.Refusal{Key: engine.Key{Bytes: []byte("user:123456")}, HasLimit: true}
			for b.Loop() {
				r.Key.Hash = rand.NewPCG(7, rand.Uint64N(callers)).Uint64()
				counted.add(&r, 0)
			}
		})
	}
}
