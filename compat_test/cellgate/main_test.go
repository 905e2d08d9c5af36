// Package cellgate_test tests the program cellgate, by itself and behind real proxies.
package cellgate_test

import (
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
)

func TestMain(m *testing.M) { harness.Main(m, "cellgate") }
