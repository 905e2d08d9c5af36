package serverid

import (
	"regexp"
	"testing"

	"github.com/cellserver/cellserver/internal/config"
)

func TestNewID(t *testing.T) {
	a, b := NewID(), NewID()
	if !regexp.MustCompile(`^[0-9a-f]{40}$`).MatchString(a) || a == b {
		t.Errorf("two IDs: %q and %q", a, b)
	}
}

func TestBuildIsStable(t *testing.T) {
	revision, _, id := Build()
	_, _, again := Build()
	if !regexp.MustCompile(`^[0-9a-f]{8}$`).MatchString(revision) || id == 0 || id != again {
		t.Errorf("revision %q, ID %x and then %x", revision, id, again)
	}
}

func TestMode(t *testing.T) {
	for enabled, want := range map[bool]string{false: "standalone", true: "cluster"} {
		var c config.Config
		c.ClusterEnabled = enabled
		if got := Mode(&c); got != want {
			t.Errorf("cluster-enabled %v: %s", enabled, got)
		}
	}
}
