// Package deploy_test runs what is shipped in deploy/, the image, and the manual's procedures.
package deploy_test

import (
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }
