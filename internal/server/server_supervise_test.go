package server

import (
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/server/unittest"
)

// TestSystemdHearsOfStart: systemd is told when the data is loaded, and INFO says who supervises.
func TestSystemdHearsOfStart(t *testing.T) {
	nextMessage := unittest.Systemd(t)
	s := newServer(t, func(c *Config) { c.Supervised = "auto" })
	serve(t, s)
	if got := nextMessage(); !strings.HasSuffix(got, "\nREADY=1\n") {
		t.Errorf("after the load: %q", got)
	}
	expectFields(dial(t, s), "server", map[string]string{"process_supervised": "systemd"})
	expectFields(dial(t, startServer(t, nil)), "server", map[string]string{"process_supervised": "no"})
}
