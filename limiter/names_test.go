package limiter

import (
	"encoding/json"
	"fmt"
	"testing"
)

func TestNames(t *testing.T) {
	got := fmt.Sprint(GCRA, Window, Sliding, Log, Concurrency, Algorithm(9), FailLocal, FailOpen, FailClosed, FailureMode(3))
	if want := "gcra window sliding log concurrency Algorithm(9) local open closed FailureMode(3)"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	want := Limit{Algorithm: Sliding, OnFailure: FailClosed}
	written, _ := json.Marshal(want)
	for _, text := range []string{string(written), `{"Algorithm": "Sliding", "OnFailure": " CLOSED"}`} {
		var lim Limit
		if err := json.Unmarshal([]byte(text), &lim); err != nil || lim != want {
			t.Errorf("%s: got %+v, %v", text, lim, err)
		}
	}
	for _, text := range []string{"", "bucket", "5", "-1"} {
		algorithm, mode := Log, FailOpen
		if algorithm.UnmarshalText([]byte(text)) == nil || mode.UnmarshalText([]byte(text)) == nil || algorithm != Log || mode != FailOpen {
			t.Errorf("%q is read as %v and %v", text, algorithm, mode)
		}
	}
}
