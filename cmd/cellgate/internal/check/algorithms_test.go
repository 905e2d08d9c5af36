package check

import (
	"fmt"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/gate"
)

func TestHeadersOfEachAlgorithm(t *testing.T) {
	now := time.Date(2000, time.February, 29, 22, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		extension, policy string
		wait              int64 // seconds
	}{
		{"algorithm: sliding", `"ip";q=1;w=60`, 120},
		{"algorithm: log", `"ip";q=1;w=60`, 60},
		{"calendar: month, zone: Europe/Berlin", `"ip";q=1;w=2505600`, 3600},
	} {
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(time.Until(now))
			f := newFixture(t, gate.Config{})
			f.gate.Load(t, `
domain: site
descriptors: [{key: ip, rate_limit: {unit: minute, requests_per_unit: 1}, metadata: {cellserver: {`+c.extension+`}}}]
check: {descriptors: [{entries: [{key: ip, from: address}]}]}`)
			f.want(t, 200, "/check")
			h := f.want(t, 429, "/check")
			retry, _ := strconv.ParseInt(h.Get("Retry-After"), 10, 64)
			if h.Get("RateLimit-Policy") != c.policy || retry < c.wait || retry > c.wait+c.wait/5 ||
				h.Get("RateLimit") != fmt.Sprintf(`"ip";r=0;t=%d;a=0;w=%[1]d`, c.wait) ||
				h.Get("X-RateLimit-Reset") != strconv.FormatInt(now.Unix()+c.wait, 10) {
				t.Errorf("%s: got %v", c.extension, h)
			}
		})
	}
}
