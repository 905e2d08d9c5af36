package plansync

import (
	"context"
	"strings"
	"testing"

	"github.com/redis/rueidis"
)

func TestErrorsOfTheClientAreExplained(t *testing.T) {
	for err, want := range map[error]string{context.DeadlineExceeded: "CLUSTERDOWN, LOADING", rueidis.ErrNoSlot: "slots without a master"} {
		if got := general(err); got == nil || !strings.Contains(got.Error(), want) {
			t.Errorf("%v becomes %v, want %s", err, got, want)
		}
	}
}
