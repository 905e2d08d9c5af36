package server

import (
	"bufio"
	"bytes"
	"fmt"
	"math/big"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/server/clock"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
	"github.com/cellserver/cellserver/resp"
)

// A limitCall is a call of a command on limits.
type limitCall struct {
	command    string
	keys       []string
	limits     []gcra.Limit
	quantities []int64
}

func randomLimitCall(random *rand.Rand) (c limitCall) {
	pick := func(numbers ...int64) int64 { return numbers[random.IntN(len(numbers))] }
	names := []string{
		"CL.THROTTLE", "CL.PROBE", "CL.TAKE", "CL.DEBIT", "CL.PTHROTTLE", "CL.PPROBE", "CL.PTAKE", "CL.PDEBIT",
		"CL.MTHROTTLE", "CL.MTHROTTLE", "CL.MTHROTTLE", "CL.MPROBE",
	}
	c.command = names[random.IntN(len(names))]
	limits := 1
	if strings.HasPrefix(c.command, "CL.M") {
		limits = 1 + random.IntN(12)
	}
	for _, key := range random.Perm(12)[:limits] {
		limit := gcra.Limit{MaxBurst: pick(0, 1, 5, 5, 20), Count: pick(1, 3, 100), Period: pick(1, 7, 60), Window: random.IntN(4) == 0}
		if random.IntN(200) == 0 {
			limit.Count = pick(-1, 0, 1e18)
		}
		if strings.HasPrefix(c.command, "CL.P") && c.command != "CL.PROBE" {
			limit.Unit = gcra.Milliseconds
		}
		c.keys = append(c.keys, fmt.Sprint("key", key))
		c.limits = append(c.limits, limit)
		c.quantities = append(c.quantities, pick(-2, 0, 1, 1, 1, 1, 2, 9))
	}
	return c
}

func (c *limitCall) words() (words [][]byte) {
	words = append(words, []byte(c.command))
	for i, limit := range c.limits {
		burst := fmt.Sprint(limit.MaxBurst)
		if limit.Window {
			burst = "WINDOW"
		}
		for _, word := range []any{c.keys[i], burst, limit.Count, limit.Period, c.quantities[i]} {
			words = append(words, fmt.Append(nil, word))
		}
	}
	return words
}

// errorReply returns the reply for an error. Only CL.THROTTLE has redis-cell's prefix.
func (c *limitCall) errorReply(err error) string {
	if c.command == "CL.THROTTLE" {
		return "-" + err.Error()
	}
	return "-" + strings.Replace(err.Error(), "Cell error: Store error:", "ERR", 1)
}

// limitTwin answers calls as the server does, by a map and one key after another.
type limitTwin struct {
	stored map[string]int64
	now    int64
}

type decideFunc = func(stored, now int64, limit *gcra.Limit, quantity int64, decision *gcra.Decision) error

func (twin *limitTwin) decide(decide decideFunc, c *limitCall, i int, quantity int64) (d gcra.Decision, err error) {
	err = decide(max(twin.stored[c.keys[i]], twin.now), twin.now, &c.limits[i], quantity, &d)
	return d, err
}

func (twin *limitTwin) write(key string, d gcra.Decision) {
	switch d.Write {
	case gcra.Store:
		twin.stored[key] = d.TAT
	case gcra.Remove:
		delete(twin.stored, key)
	}
}

func fiveIntegers(first int64, d gcra.Decision) string {
	return fmt.Sprintf("[%d %d %d %d %d]", first, d.Limit, d.Remaining, d.RetryAfter, d.ResetAfter)
}

func oneIf(is bool) int64 {
	if is {
		return 1
	}
	return 0
}

func (twin *limitTwin) answer(c *limitCall) string {
	if strings.HasPrefix(c.command, "CL.M") {
		return twin.answerSeveral(c)
	}
	decide := gcra.Decide
	switch c.command {
	case "CL.TAKE", "CL.PTAKE":
		decide = gcra.Take
	case "CL.DEBIT", "CL.PDEBIT":
		decide = gcra.Debit
	}
	d, err := twin.decide(decide, c, 0, c.quantities[0])
	if err != nil {
		return c.errorReply(err)
	}
	if !strings.HasSuffix(c.command, "PROBE") {
		twin.write(c.keys[0], d)
	}
	if strings.HasSuffix(c.command, "TAKE") {
		return fiveIntegers(d.Taken, d)
	}
	return fiveIntegers(oneIf(d.Limited), d)
}

// answerSeveral asks each limit by itself first. If one refuses, it looks at the others; if none does, it takes from each.
func (twin *limitTwin) answerSeveral(c *limitCall) string {
	var all []gcra.Decision
	isRefused := false
	for i := range c.keys {
		d, err := twin.decide(gcra.Decide, c, i, c.quantities[i])
		if err != nil {
			return c.errorReply(err)
		}
		all = append(all, d)
		isRefused = isRefused || d.Limited
	}
	decisive, replies := 0, []string{}
	for i, key := range c.keys {
		switch {
		case !isRefused && c.command == "CL.MTHROTTLE":
			twin.write(key, all[i])
		case isRefused && !all[i].Limited:
			all[i], _ = twin.decide(gcra.Decide, c, i, 0)
			all[i].Limited, all[i].RetryAfter, all[i].RetryNanos = false, -1, 0
		}
		replies = append(replies, fiveIntegers(oneIf(all[i].Limited), all[i]))
		if urgency(all[i]).Cmp(urgency(all[decisive])) > 0 {
			decisive = i
		}
	}
	wait := int64(-1)
	if nanos := all[decisive].RetryNanos; nanos > 0 {
		wait = int64(nanos+clock.NanosPerMilli-1) / clock.NanosPerMilli
	}
	return fmt.Sprintf("[%d %d %d [%s]]", oneIf(isRefused), decisive, wait, strings.Join(replies, " "))
}

// urgency orders limits by what the client should be told about first: those for which waiting cannot help, then the longest wait, then
// the smallest part left, from 0 to -1.
func urgency(d gcra.Decision) *big.Rat {
	switch {
	case d.Limited && d.RetryNanos == 0:
		return new(big.Rat).SetUint64(1 << 63)
	case d.Limited:
		return new(big.Rat).SetUint64(d.RetryNanos)
	case d.Limit == 0:
		return new(big.Rat)
	}
	return big.NewRat(-d.Remaining, d.Limit)
}

// TestLimitsModel: random calls on few keys get the same replies, and leave the same, as from a twin that knows neither shards nor
// tables. Nobody runs the loop, so the test says what time it is.
func TestLimitsModel(t *testing.T) {
	parallel(t)
	for _, shards := range []int{1, 3} {
		s := newServer(t, func(c *Config) { c.Shards = shards })
		cleanUp(t, s.listeners.Close)
		l := s.loops[0]
		l.client = s.newConn(&scripted{})
		twin := &limitTwin{stored: map[string]int64{}, now: s.clock.Now()}
		seed := testenv.Seed() + uint64(shards)
		random := rand.New(rand.NewPCG(seed, 0))
		for range testenv.Sizes(2000, 8_000, 50_000) {
			twin.now += random.Int64N(1 << random.IntN(34))
			for _, i := range s.shards.All() {
				s.shards.At(i).Engine().Advance(twin.now)
			}
			call := randomLimitCall(random)
			words := call.words()
			w := resp.Writer{Version: 2}
			l.carryOutKeyed(&l.client.session, s.commands.find(words), words, &w)
			got, err := readReply(bufio.NewReader(bytes.NewReader(w.Buf)))
			if want := twin.answer(&call); err != nil || got != want {
				t.Fatalf("%d shards, seed %d: %q\n got %s %v\nwant %s", shards, seed, words, got, err, want)
			}
			for _, name := range call.keys {
				key := s.shards.Key(0, []byte(name))
				if tatNanos, live := s.shards.EngineOf(key).Get(key); live && tatNanos != twin.stored[name] || !live && twin.stored[name] > twin.now {
					t.Fatalf("%d shards, seed %d: %q leaves %s at %d, not %d", shards, seed, words, name, tatNanos, twin.stored[name])
				}
			}
		}
	}
}
