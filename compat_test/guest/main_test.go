// Package guest_test runs what we ship in a qemu guest: under real memory limits, systemd, Docker and Kubernetes.
//
// Each case boots a guest that has this test program, and runs the same case there. The load comes
// from inside, so the guest has no network, and the host needs neither KVM nor control groups.
//
// The cases for memory limits need only a kernel and BusyBox. The others run on the Debian that .ci/guest-root makes.
// There, the images' bases are local stand-ins, and the host has compiled the programs.
package guest_test

import (
	"os"
	"testing"

	"github.com/redis/go-redis/v9/logging"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

func isInGuest() bool { return os.Getenv("CELLSERVER_IN_GUEST") != "" }

func TestMain(m *testing.M) {
	if isInGuest() {
		logging.Disable() // the tests report failed calls themselves
		os.Exit(m.Run())
	}
	testenv.Main(m)
}
