// Package guest_test runs the server under real memory limits, in a qemu guest with cgroup v2.
//
// Each case boots a guest that has this test program, and runs the same case there. The load comes
// from inside, so the guest has no network, and the host needs neither KVM nor control groups.
package guest_test

import (
	"os"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

func isInGuest() bool { return os.Getenv("CELLSERVER_IN_GUEST") != "" }

func TestMain(m *testing.M) {
	if isInGuest() {
		os.Exit(m.Run())
	}
	testenv.Main(m)
}
