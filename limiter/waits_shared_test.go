package limiter

import (
	"cmp"
	"context"
	"encoding/json"
	"os"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// A sharedWait is a call in clients/testdata/waits.json, which explains its fields.
type sharedWait struct {
	AtMs      int64 `json:"at_ms"`
	TimeoutMs int64 `json:"timeout_ms"`
	CancelMs  int64 `json:"cancel_ms"`
	EndsMs    int64 `json:"ends_ms"`
	Refused   bool
	Limits    []string
	Cost      int64
}

// The Python and Node packages pass the same scenarios.
func TestSharedWaits(t *testing.T) {
	var file struct {
		Scenarios []struct {
			About string
			Calls []sharedWait
		}
	}
	data, err := os.ReadFile("../clients/testdata/waits.json")
	if err = cmp.Or(err, json.Unmarshal(data, &file)); err != nil || len(file.Scenarios) == 0 {
		t.Fatalf("no scenarios: %v", err)
	}
	for _, scenario := range file.Scenarios {
		t.Run(scenario.About, func(t *testing.T) {
			inEachMode(t, func(t *testing.T, l *Limiter, _ string) {
				start := time.Now()
				var calls sync.WaitGroup
				for _, call := range scenario.Calls {
					time.Sleep(time.Duration(call.AtMs)*time.Millisecond - time.Since(start))
					calls.Go(func() {
						d := call.run(t, l)
						if end := time.Since(start).Milliseconds(); d.Allowed == call.Refused || d.OverLimit() != call.Refused || end != call.EndsMs {
							t.Errorf("%+v ends after %d ms, %s", call, end, summary(d))
						}
					})
					synctest.Wait()
				}
				calls.Wait()
			})
		})
	}
}

func (w sharedWait) run(t *testing.T, l *Limiter) Decision {
	ctx, cancel := context.WithTimeout(t.Context(), cmp.Or(time.Duration(w.TimeoutMs)*time.Millisecond, time.Hour))
	defer cancel()
	if w.CancelMs > 0 {
		time.AfterFunc(time.Duration(w.CancelMs-w.AtMs)*time.Millisecond, cancel)
	}
	var limits []Limit
	for _, text := range w.Limits {
		lim := mustParse(t, text)
		lim.Name, lim.Cost = text, w.Cost
		limits = append(limits, lim)
	}
	return l.Wait(ctx, limits...)
}
