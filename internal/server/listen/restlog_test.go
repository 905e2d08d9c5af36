package listen

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/internal/server/unittest"
)

func TestAcceptErrorsAreLoggedEveryTenSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, logged := unittest.Log(t)
		r := RestLog{Log: log}
		for i, step := range []struct {
			wait  time.Duration
			lines int
		}{{0, 1}, {10*time.Second - 1, 1}, {1, 2}, {time.Second, 2}} {
			time.Sleep(step.wait)
			r.Tell(errors.New("too many open files"))
			if strings.Count(logged(), "accept: too many open files; trying again") != step.lines {
				t.Fatalf("step %d: want %d lines:\n%s", i, step.lines, logged())
			}
		}
	})
}
