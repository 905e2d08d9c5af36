package testenv

import (
	"flag"
	"os"
	"strconv"
	"testing"
)

// Heavy reports whether CELLSERVER_HEAVY=1 asks for the long versions of the tests.
func Heavy() bool { return os.Getenv("CELLSERVER_HEAVY") == "1" }

// SkipUnlessAll skips a test or subtest at the default level.
func SkipUnlessAll(t *testing.T) {
	t.Helper()
	if os.Getenv("CELLSERVER_ALL") != "1" && !Heavy() {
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
