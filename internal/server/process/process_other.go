//go:build !unix

package process

import (
	"time"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/server/logging"
)

// FitMaxClients does nothing: on this system there is no limit on open files to ask for.
func FitMaxClients(*config.Config, *logging.Logger) error { return nil }

// CheckMaxClients allows any number.
func CheckMaxClients(*config.Config) error { return nil }

// MonotonicMicros is for systemd, which this system does not have.
func MonotonicMicros() int64 { return 0 }

// CPU is unknown on this system.
func CPU() (user, system time.Duration, known bool) { return 0, 0, false }

// MajorFaults is unknown on this system.
func (OS) MajorFaults() int64 { return 0 }
