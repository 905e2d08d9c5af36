package engine

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

func TestReviewKeepsTheSuffixesOfLiveKeys(t *testing.T) {
	f, later := newFlood(t), start+int64(time.Hour)
	for i := range 2000 {
		f.Suffixes().Add(fmt.Sprintf(":api:l:%d/1m", i))
		f.Store(f.key(1, fmt.Sprint("other", i)), later)
	}
	f.Store(f.key(0, "cl:{a}:api:l:1/1m"), start+1) // dies before the review
	f.Store(f.key(1, "cl:{a}:api:l:2/1m"), later)
	f.Store(f.key(2, "cl:{a}:api:l:3/1m"), later)
	f.StoreString(f.key(Databases-1, "cl:{a}:api:l:4/1m"), []byte("text"), NoExpiry)
	f.Advance(start + 1)

	f.ReviewSuffixes()
	if !f.Sweep(false) || f.Suffixes().Has(":api:l:5/1m") {
		t.Fatal("after one step, the review is over, or the set promises a suffix that it will drop")
	}
	f.Swap(0, 2) // into the part that has been passed
	f.Sweep(false)
	f.Store(f.key(0, "cl:{a}:api:l:5/1m"), later) // the same
	f.Suffixes().Add(":api:l:6/1m")
	for f.Sweep(true) {
	}

	var got []string
	f.Suffixes().Each("api", func(suffix string) { got = append(got, suffix) })
	want := []string{":api:l:2/1m", ":api:l:3/1m", ":api:l:4/1m", ":api:l:5/1m", ":api:l:6/1m"}
	if !slices.Equal(got, want) {
		t.Errorf("got %.200q, want %q", fmt.Sprint(got), want)
	}
	if f.ReviewSuffixes(); f.Suffixes().InReview() {
		t.Error("a set that has not grown is reviewed again")
	}
}
