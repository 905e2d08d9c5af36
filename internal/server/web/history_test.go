package web

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/internal/server/observe"
	"github.com/cellserver/cellserver/internal/server/stats"
	"github.com/cellserver/cellserver/internal/server/unittest"
)

// TestHistoryIsKeptUnasked: the first request finds the last five minutes, and nothing older.
func TestHistoryIsKeptUnasked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, _ := unittest.Log(t)
		p := Open(Options{Log: log, ACL: users(t), Metrics: http.NotFoundHandler(), Stats: new(stats.Registry), UsedMemory: func() int64 { return 7 }})
		defer p.Close()
		time.Sleep(6 * time.Minute)
		synctest.Wait()
		response := httptest.NewRecorder()
		p.server.Handler.ServeHTTP(response, httptest.NewRequest("GET", "/history", nil))
		var points []point
		if err := json.NewDecoder(response.Body).Decode(&points); err != nil || len(points) != historyPoints {
			t.Fatalf("%d points: %v", len(points), err)
		}
		first, last, now := points[0], points[len(points)-1], time.Now()
		if first.AtMillis != now.Add(-5*time.Minute).UnixMilli() || last.AtMillis != now.UnixMilli() || last.MemoryBytes != 7 {
			t.Errorf("at %d the points run from %+v to %+v", now.UnixMilli(), first, last)
		}
	})
}

// TestHistoryPoints: a point describes only the time since the one before, and a reset of the
// counters leaves a gap.
func TestHistoryPoints(t *testing.T) {
	var h history
	var calls observe.Histogram
	for i, row := range []struct {
		reset            bool
		quick, slow      uint64
		allowed, refused uint64
		want             string
	}{
		{false, 0, 500, 10, 10, `[null,null,null]`},
		{false, 99, 1, 30, 11, `[10,0.5,2.5e-7]`},
		{false, 98, 2, 30, 11, `[0,0,1]`},
		{false, 0, 0, 30, 11, `[0,0,null]`},
		{true, 5, 0, 4, 0, `[null,null,null]`},
	} {
		if row.reset {
			calls = observe.Histogram{}
		}
		calls.Record(100, row.quick)
		calls.Record(1e9, row.slow)
		h.add(&reading{at: time.Unix(2*int64(i), 0), allowed: row.allowed, refused: row.refused, calls: calls.UpTo(durationSteps)})
		p := h.points[i]
		if got, _ := json.Marshal([]*float64{p.Allowed, p.Refused, p.CallSeconds}); string(got) != row.want {
			t.Errorf("point %d is %s, want %s", i, got, row.want)
		}
	}
}
