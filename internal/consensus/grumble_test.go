package consensus

import (
	"slices"
	"testing"
	"time"
)

func TestGrumble(t *testing.T) {
	t.Parallel()
	var logged []string
	g := &grumble{log: func(line string) { logged = append(logged, line) }, last: make(map[string]time.Duration)}
	for _, line := range []string{"failed to reach: peer=a\n", "failed to reach: peer=b\n", "failed to reach: peer=a\n", "lost\n"} {
		if n, err := g.Write([]byte(line)); n != len(line) || err != nil {
			t.Error(n, err)
		}
	}
	if want := []string{"failed to reach: peer=a", "lost (2 lines like earlier ones were left out before this)"}; !slices.Equal(logged, want) {
		t.Errorf("%q", logged)
	}
}
