package limiter_test

import (
	"encoding/json"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cellserver/cellserver/limiter"
	"github.com/cellserver/cellserver/limiter/httplimit"
)

// A sharedCall is one that the Python and Node packages make too. The file explains its fields.
type sharedCall struct {
	Check, Reply []any
	Outcome      string
	RetryAfterMs int64 `json:"retry_after_ms"`
	Headers      map[string]string
}

func TestSharedReplies(t *testing.T) {
	var file struct {
		NowMs int64 `json:"now_ms"`
		Cases []struct {
			About string
			Calls []sharedCall
		}
	}
	data, err := os.ReadFile("../clients/testdata/replies.json")
	if err == nil {
		err = json.Unmarshal(data, &file)
	}
	if err != nil || len(file.Cases) == 0 {
		t.Fatalf("no cases: %v", err)
	}
	for _, c := range file.Cases {
		t.Run(c.About, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				time.Sleep(time.Until(time.UnixMilli(file.NowMs)))
				l, answer := limiter.WithReplies(t)
				for i, call := range c.Calls {
					answer(call.Reply)
					call.run(t, l, i)
				}
			})
		})
	}
}

func (c *sharedCall) run(t *testing.T, l *limiter.Limiter, index int) {
	var policies []limiter.Policy
	for pair := range slices.Chunk(c.Check[1:], 2) {
		name, plan, _ := strings.Cut(pair[0].(string), ":")
		cost := int64(pair[1].(float64))
		policies = append(policies, limiter.Policy{Name: name, Plan: plan, Cost: cost, Free: cost == 0})
	}
	d, outcome := l.Check(t.Context(), c.Check[0].(string), policies...), "failed"
	switch {
	case d.Allowed:
		outcome = "allowed"
	case d.Blocked:
		outcome = "blocked"
	case d.OverLimit():
		outcome = "over"
	}
	if outcome != c.Outcome || d.RetryAfter.Milliseconds() != max(c.RetryAfterMs, 0) || (d.Err != nil) != (c.Reply == nil) {
		t.Errorf("call %d is %s for %v with the error %v, want %s for %d ms", index, outcome, d.RetryAfter, d.Err, c.Outcome, c.RetryAfterMs)
	}
	header, got := http.Header{}, map[string]string{}
	httplimit.Responder{}.SetHeaders(header, d)
	for name := range header {
		if name = strings.ToLower(name); strings.Contains(name, "ratelimit") {
			got[name] = header.Get(name)
		}
	}
	if !maps.Equal(got, c.Headers) || (header.Get("Retry-After") != "") != (c.RetryAfterMs > 0) {
		t.Errorf("call %d has the headers %q, want %q", index, header, c.Headers)
	}
}
