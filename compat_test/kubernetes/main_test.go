// Package kubernetes_test builds the images with buildah, and takes the chart through the manual's
// procedures on a real API server, with etcd and the controller manager.
//
// There is no kubelet and no scheduler. The tests report each pod as ready or finished, and none
// runs. That makes dozens of changes to a release quick. compat_test/guest runs real pods.
package kubernetes_test

import (
	"os"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

func TestMain(m *testing.M) { testenv.Main(m) }

func skipUnlessAskedFor(t *testing.T) {
	t.Helper()
	if os.Getenv("CELLSERVER_KUBERNETES") != "1" {
		t.Skip("needs an API server and buildah: .ci/run full kubernetes")
	}
}
