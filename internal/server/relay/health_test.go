package relay

import (
	"testing"
	"time"
)

func TestObstacle(t *testing.T) {
	for _, row := range []struct {
		reply    string
		isLeased bool
		from     int // the first look that finds one, at 0.75 node timeouts each; 0: none
	}{
		{"+OK", true, 0},
		{"-" + maxClientsReply, true, 0},
		{"-NOAUTH", false, 2},
		{"-" + string(ErrNotMaster), true, 2},
		{"-" + string(ErrNotMaster), false, 5}, // longer than any failover
	} {
		inFakeTime(t, func(f *fixture) {
			f.options.HasRenewedWithin = func(_ string, span time.Duration) bool { return row.isLeased && span > 0 }
			for look := range 6 {
				go f.checkMaster()
				f.expectAll(f.answer(row.reply), "")
				if err := f.Obstacle(); (err != nil) != (row.from > 0 && look >= row.from) {
					f.t.Errorf("%+v, look %d: %v", row, look, err)
				}
				time.Sleep(f.nodeTimeout() * 3 / 4)
			}
		})
	}
}
