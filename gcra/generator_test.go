package gcra

import (
	"math"
	"math/big"
	"math/rand/v2"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// edges are the integers near which arithmetic breaks.
var edges = func() []int64 {
	values := []int64{0, math.MinInt64, math.MinInt64 + 1, math.MaxInt64, math.MaxInt64 - 1, start, 1e9, 1e9 + 1, 60, 3600, 86400}
	for shift := range 63 {
		power := int64(1) << shift
		values = append(values, power-1, power, power+1, -power-1, -power, 1-power)
	}
	return values
}()

// generator draws calls: extreme ones, everyday ones, and those a nanosecond to either side of a decision.
type generator struct{ *rand.Rand }

// newGenerator draws by a seed that the test prints.
func newGenerator(t *testing.T) generator {
	seed := testenv.Seed()
	t.Logf("seed %d", seed)
	return generator{rand.New(rand.NewPCG(seed, 0))}
}

// randomCalls is how many calls a comparison with a twin draws.
func randomCalls() int {
	if testenv.Heavy() {
		return 5_000_000
	}
	return 60_000
}

func (g generator) integer() int64 {
	switch g.IntN(4) {
	case 0:
		return edges[g.IntN(len(edges))]
	case 1:
		return g.Int64N(100) - 1
	default: // any length of number is as likely as any other
		number := int64(g.Uint64() >> g.IntN(64))
		if g.IntN(8) == 0 {
			return -number
		}
		return number
	}
}

func (g generator) call() call {
	c := call{
		stored:   g.integer(),
		now:      g.integer(),
		limit:    Limit{MaxBurst: g.integer(), Count: g.integer(), Period: g.integer()},
		quantity: g.integer(),
	}
	if g.IntN(4) > 0 { // mostly valid
		c.limit.MaxBurst = max(c.limit.MaxBurst, -1)
		c.limit.Count = max(c.limit.Count, 1)
		c.limit.Period = max(c.limit.Period, 1)
	}
	if g.IntN(4) == 0 {
		c.limit.Unit = Milliseconds
	}
	if g.IntN(2) == 0 {
		c.now = start
	}
	if g.IntN(2) == 0 {
		c.quantity = min(c.quantity, c.limit.MaxBurst)
	}
	if c.limit.Count > 0 {
		g.moveToEdge(&c)
	}
	return c
}

// moveToEdge moves the stored TAT or the clock to where the outcome changes, give or take a nanosecond, if that is an int64.
func (g generator) moveToEdge(c *call) {
	now, cost := big.NewInt(c.now), mul(c.emissionInterval(), big.NewInt(c.quantity))
	nudge := big.NewInt(g.Int64N(3) - 1)
	switch g.IntN(4) {
	case 0: // just limited, or not: stored = now + tau - inc
		tau := mul(c.emissionInterval(), add(big.NewInt(c.limit.MaxBurst), big.NewInt(1)))
		if edge := add(sub(add(now, tau), cost), nudge); edge.IsInt64() {
			c.stored = edge.Int64()
		}
	case 1: // just full, or not: stored = now - inc
		if edge := add(sub(now, cost), nudge); edge.IsInt64() {
			c.stored = edge.Int64()
		}
	case 2: // just storable, or not: now = MaxInt64 - inc, for a key that is missing
		if edge := add(sub(big.NewInt(math.MaxInt64), cost), nudge); edge.IsInt64() {
			c.now, c.stored = edge.Int64(), math.MinInt64
		}
	}
}

// outcomes counts what came of random calls.
type outcomes map[string]int

func (o outcomes) add(d Decision, err error) {
	switch {
	case err != nil:
		o[err.Error()]++
	case d.Limited && d.RetryAfter < 0:
		o["oversize"]++
	case d.Limited:
		o["limited"]++
	default:
		o[map[Write]string{Keep: "kept", Store: "stored", Remove: "removed"}[d.Write]]++
	}
}

// want fails the test where fewer than one call in a thousand had one of these outcomes.
func (o outcomes) want(t *testing.T, names ...string) {
	t.Helper()
	calls := 0
	for _, n := range o {
		calls += n
	}
	for _, name := range names {
		if o[name] < calls/1000 {
			t.Errorf("outcome %q in only %d of %d calls", name, o[name], calls)
		}
	}
	t.Logf("outcomes: %v", o)
}
