// Package replication_test tests what survives a kill, a restart or a failover, with replicas,
// Sentinel and clusters.
package replication_test

import (
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }
