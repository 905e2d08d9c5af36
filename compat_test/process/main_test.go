// Package process_test tests one server as a process: its command line and subcommands, signals,
// files, disk and memory.
package process_test

import (
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }
