package testenv

import (
	"flag"
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
)

// Heavy reports whether CELLSERVER_HEAVY=1 asks for the long versions of the tests.
func Heavy() bool { return os.Getenv("CELLSERVER_HEAVY") == "1" }

// All reports whether the level is all or heavy.
func All() bool { return os.Getenv("CELLSERVER_ALL") == "1" || Heavy() }

// SkipUnlessAll skips a test or subtest at the default level.
func SkipUnlessAll(t *testing.T) {
	t.Helper()
	if !All() {
		t.Skip("needs CELLSERVER_ALL=1") // .ci/run looks for this text
	}
}

// Size returns short, or long if Heavy. It suits numbers of keys, seeds and rounds.
func Size[T any](short, long T) T {
	if Heavy() {
		return long
	}
	return short
}

// Sizes is Size for a number that is too large for the default level even in its short form.
func Sizes[T any](quick, short, long T) T {
	if !All() {
		return quick
	}
	return Size(short, long)
}

// Seed returns the seed for a test's random numbers. Only level heavy tries a new one each time.
func Seed() uint64 { return Size(1, rand.Uint64()) }

// SetParallel lets n parallel tests run at once, unless go test is given -parallel. The default,
// one for each core, is too few for tests that mostly wait. Call it in TestMain, before m.Run.
func SetParallel(n int) {
	if err := flag.Set("test.parallel", strconv.Itoa(n)); err != nil {
		panic(err)
	}
}

// Parallel returns how many parallel tests may run at once.
func Parallel() int { return flag.Lookup("test.parallel").Value.(flag.Getter).Get().(int) }

// Report adds a figure to a benchmark's results and logs it beside its target, an upper bound.
// A missed target does not fail the benchmark, because the figure depends on the machine.
func Report(b *testing.B, figure, target float64, unit string) {
	b.Helper()
	b.ReportMetric(0, "ns/op") // hides the time of the whole scenario
	b.ReportMetric(figure, unit)
	verdict := "met"
	if !(figure <= target) { // also true of NaN
		verdict = "MISSED"
	}
	b.Logf("%.4g %s, target at most %.4g: %s", figure, unit, target, verdict)
}
