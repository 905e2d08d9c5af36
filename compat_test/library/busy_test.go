package library_test

import (
	"fmt"
	"log/slog"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/limiter"
)

// BenchmarkLimiterInBusyProcess reports the share of calls that a healthy store decides, with the
// default settings, while other goroutines use all the CPU. The target is 99%.
func BenchmarkLimiterInBusyProcess(b *testing.B) {
	loads := map[string]func(){"spinning": func() {}, "yielding": runtime.Gosched}
	url := harness.StartSingleStore(b).URL()
	for name, between := range loads {
		for _, goroutines := range []int{4, 16} {
			for _, mode := range []limiter.FailureMode{limiter.FailLocal, limiter.FailClosed} {
				b.Run(fmt.Sprintf("%s=%d/%v", name, goroutines, mode), func(b *testing.B) {
					l, err := limiter.New(limiter.Config{URL: url, Logger: slog.New(slog.DiscardHandler)})
					if err != nil {
						b.Fatal(err)
					}
					defer l.Close()
					var calls, byStore atomic.Int64
					for b.Loop() {
						var all sync.WaitGroup
						end := time.Now().Add(3 * time.Second)
						for range goroutines {
							all.Go(func() {
								for time.Now().Before(end) {
									for slice := time.Now(); time.Since(slice) < 100*time.Microsecond; {
									}
									between()
								}
							})
						}
						for range 16 {
							all.Go(func() {
								for ; time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
									lim := limiter.Limit{Name: "api", Key: harness.NewIdentity(), Count: 5, Period: time.Second, OnFailure: mode}
									if calls.Add(1); l.Allow(b.Context(), lim).Source == limiter.SourceStore {
										byStore.Add(1)
									}
								}
							})
						}
						all.Wait()
					}
					b.ReportMetric(float64(calls.Load()), "calls")
					b.ReportMetric(100*float64(byStore.Load())/float64(calls.Load()), "%store")
				})
			}
		}
	}
}
