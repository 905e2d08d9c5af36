// Package clients_test runs other people's client and limiter libraries against the server.
// README.md describes the programs in the folders below.
package clients_test

import (
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }
