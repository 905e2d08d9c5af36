package loadgen

import (
	"math"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/resp"
)

func TestZipf(t *testing.T) {
	const keys, calls = 1000, 400_000
	s := newSource(Workload{Form: Forms()[0], Keys: keys, Distribution: Zipf})
	counts := make([]float64, keys)
	for range calls {
		counts[s.choose()]++
	}
	slices.Sort(counts)
	slices.Reverse(counts)
	if counts[keys-1] == 0 {
		t.Error("a key is never chosen")
	}
	for _, rank := range []int{1, 10, 100} {
		want := calls * math.Log1p(1/float64(rank)) / math.Log(keys+1)
		if got := counts[rank-1]; math.Abs(got/want-1) > 0.1 {
			t.Errorf("key number %d has %.0f calls, want %.0f", rank, got, want)
		}
	}
}

func TestEachKeyHasItsOwnUUID(t *testing.T) {
	form, _ := FormNamed("check-uuid")
	call, seen := newTemplate(form.Words, 7), map[string]bool{}
	for key := range uint32(2000) {
		text := string(call.append(nil, key%1000))
		if seen[text] = true; !regexp.MustCompile(`\n[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}\r`).MatchString(text) {
			t.Fatalf("%q has no UUID", text)
		}
	}
	if len(seen) != 1000 {
		t.Errorf("1000 keys have %d UUIDs", len(seen))
	}
}

// A reply is taken only when it is complete, wherever it is cut.
func TestRepliesInParts(t *testing.T) {
	three := resp.AppendThrottleAll(nil, false, 0, -1, 3)
	for range 3 {
		three = resp.AppendThrottle(three, false, 10_000, 9998, -1, 7200)
	}
	check := "*4 :0 :0 :-1 *2 *12 $4 load $6 minute $4 rule $5 local :0 :0 :20 :19 :-1 :600 :0 :0 " +
		"*12 $4 load $5 month $4 rule $5 local :0 :0 :10000 :9999 :-1 :86400 :0 :0 "
	for name, test := range map[string]struct {
		reply []byte
		want  totals
	}{
		"three": {three, totals{1, 9998}},
		"check": {[]byte(strings.ReplaceAll(check, " ", "\r\n")), totals{1, 0}},
	} {
		form, err := FormNamed(name)
		if err != nil {
			t.Fatal(err)
		}
		c, reply := checker{form: form}, test.reply
		for cut := range reply {
			if n, err := c.next(reply[:cut]); n != 0 || err != nil {
				t.Fatalf("%q: %d bytes taken, %v", reply[:cut], n, err)
			}
		}
		if n, err := c.next(reply); n != len(reply) || err != nil || c.seen != test.want {
			t.Errorf("%s: %d of %d bytes taken, %v, totals %+v", name, n, len(reply), err, c.seen)
		}
	}
}
