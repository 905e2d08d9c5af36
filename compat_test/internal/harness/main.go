package harness

import (
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// Heavy asks for the sizes and durations that the product is meant for.
var Heavy = testenv.Heavy()

// Patience is how long a test waits for something that must happen.
const Patience = time.Minute

// Eventually waits until the condition holds.
func Eventually(t testing.TB, what string, patience time.Duration, condition func() bool) {
	t.Helper()
	for deadline := time.Now().Add(patience); !condition(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("still not so: ", what)
		}
	}
}

// WaitFor is Eventually with the usual timeout.
func WaitFor(t testing.TB, what string, condition func() bool) {
	t.Helper()
	Eventually(t, what, Patience, condition)
}

// Main is the TestMain of each package. It builds cellserver and the named programs before any test.
func Main(m *testing.M, programs ...string) {
	testenv.SetParallel(testenv.Size(6, 3)) // short tests mostly wait, long ones compute
	testenv.Main(m, append(programs, "cellserver")...)
}
