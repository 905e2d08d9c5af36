package main

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
)

func TestCallersCallEachKeyOnce(t *testing.T) {
	var seen [100]atomic.Int32
	calls, err := job{Keys: len(seen), Callers: 7}.call(t.Context(), func(_ context.Context, _, key int) error {
		seen[key].Add(1)
		return nil
	}, 0)
	for key := range seen {
		if n := seen[key].Load(); n != 1 || calls != 100 || err != nil {
			t.Fatalf("%d of %d calls on key %d, %v", n, calls, key, err)
		}
	}
}

func TestFailedDecisionEndsCallers(t *testing.T) {
	timeout := errors.New("timeout")
	_, err := job{Keys: 2, Callers: 3}.call(t.Context(), func(context.Context, int, int) error { return timeout }, time.Hour)
	if !errors.Is(err, timeout) {
		t.Errorf("error %v, want that of the decision", err)
	}
}

func TestKeyNames(t *testing.T) {
	if got := keyNames(1001)(1000); got != "k:0000001000" {
		t.Errorf("got %q", got)
	}
}

func TestGateReplyChecks(t *testing.T) {
	const matched = `"statuses": [{"code": "OK", "currentLimit": {"requestsPerUnit": 1}}]`
	for reply, valid := range map[string]bool{
		`{"overallCode": "OK", ` + matched + `}`:              true,
		`{"overallCode": "OVER_LIMIT", ` + matched + `}`:      false,
		`{"overallCode": "OK", "statuses": [{"code": "OK"}]}`: false,
		`{` + matched + `}`:                                   false,
	} {
		var response rlsv3.RateLimitResponse
		if err := protojson.Unmarshal([]byte(reply), &response); err != nil {
			t.Fatal(err)
		}
		encoded, _ := proto.Marshal(&response)
		if err := checkGateReply(encoded); (err == nil) != valid {
			t.Errorf("%s: error %v", reply, err)
		}
	}
}
