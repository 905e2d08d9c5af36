// Package protocol_test compares the server's replies with those of Redis, and sends it malformed input.
package protocol_test

import (
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }
