package shard

import (
	"testing"
	"time"
)

func TestPutBackLeavesWindows(t *testing.T) {
	now := time.Date(2030, 6, 10, 11, 59, 0, 0, time.UTC).UnixNano()
	noon, midnight := now+int64(time.Minute), time.Date(2030, 7, 1, 0, 0, 0, 0, time.UTC).UnixNano()
	s := &Sink{PutBackNanos: int64(time.Hour), PutBackFromNanos: now}
	for _, row := range []struct {
		key   string
		tat   int64
		stays bool
	}{
		{"cl:{a}:api:monthly:w/month", midnight + 5e12, true},
		{"cl:{a}:api:rate:b/1m", midnight + 5, false},
		{"cl:{a}:login:ban", midnight + 5, false},
		{"window", midnight + 4327, true},
		{"long bucket", midnight + int64(time.Second), false},
		{"short bucket", noon + 5, false},
	} {
		if got := s.putBack([]byte(row.key), row.tat); (got == row.tat) != row.stays {
			t.Errorf("%s moves by %v", row.key, time.Duration(got-row.tat))
		}
	}
}
