package protocol_test

import (
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
)

// TestServerClockIsRealTime: a TAT lies one emission interval after the call by the client's clock,
// and a client that waits as long as it is told to passes again.
func TestServerClockIsRealTime(t *testing.T) {
	t.Parallel()
	client := harness.GoRedis(t, harness.Start(t), nil)
	for _, key := range []string{"first", "second"} {
		earliest := time.Now().Add(time.Hour - time.Millisecond)
		harness.Throttle(t, client, key, 0, 1, 3600)
		latest := time.Now().Add(time.Hour + time.Millisecond)
		if tat, err := client.Get(t.Context(), key).Int64(); err != nil || tat < earliest.UnixNano() || tat > latest.UnixNano() {
			t.Errorf("the TAT is %v, %v; want %v to %v", time.Unix(0, tat), err, earliest, latest)
		}
		var refusal []int64
		harness.WaitFor(t, "a call is refused", func() bool {
			refusal = harness.Throttle(t, client, "waits", 0, 2, 1)
			return refusal[0] == 1
		})
		time.Sleep(time.Duration(refusal[3]) * time.Second)
		if got := harness.Throttle(t, client, "waits", 0, 2, 1); got[0] != 0 {
			t.Errorf("after waiting as told by %v: %v", refusal, got)
		}
	}
}
