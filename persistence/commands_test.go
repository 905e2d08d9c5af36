package persistence

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/cellserver/cellserver/resp"
)

// TestSetCommand: a SET says the TAT, and the expiry that Redis has to give the key, whatever their digits are.
func TestSetCommand(t *testing.T) {
	tats := []int64{1, 999_999, 1_000_000, firstUsualTAT - 1, firstUsualTAT, firstUsualTAT + 1, 1_799_999_999_999_000_000,
		1_799_999_999_999_000_001, 1_999_999_999_999_999_999, 1<<63 - 1}
	random := rand.New(rand.NewPCG(1, 1))
	for range 10_000 {
		tats = append(tats, firstUsualTAT+random.Int64N(1<<63-1-firstUsualTAT))
	}
	for _, tat := range tats {
		var c Commands
		c.Reset()
		c.Set(3, []byte("key"), tat)
		want := resp.AppendCommand(resp.AppendCommand(nil, []string{"SELECT", "3"}), []string{"SET", "key", fmt.Sprint(tat), "PXAT", fmt.Sprint(ExpiryMillis(tat))})
		if got := string(c.Bytes); got != string(want) {
			t.Fatalf("%d: got %q, want %q", tat, got, want)
		}
	}
}
