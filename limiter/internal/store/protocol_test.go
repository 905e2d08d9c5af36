package store

import (
	"hash/maphash"
	"io"
	"math"
	"slices"
	"strings"
	"testing"
)

var wellFormed = []string{
	"+OK\r\n", "-ERR x\r\n", "-\r\n", "!3\r\nOOM\r\n", ":0\r\n", ":-9223372036854775808\r\n", ":9223372036854775807\r\n",
	"$0\r\n\r\n", "$4\r\n\r\n:1\r\n", "$-1\r\n", "*-1\r\n", "*0\r\n", "_\r\n", "#t\r\n", ",1.5\r\n", "(1\r\n", "=5\r\ntxt:a\r\n",
	"%1\r\n+a\r\n~2\r\n:1\r\n*1\r\n_\r\n", closingNotice, "$70000\r\n" + strings.Repeat("x", 70_000) + "\r\n", ":1\r\n",
}

func TestRepliesAreFoundHoweverTheyArrive(t *testing.T) {
	stream := strings.Join(wellFormed, "")
	for name, from := range map[string]io.Reader{"whole": strings.NewReader(stream), "bytewise": bytewise{strings.NewReader(stream)}} {
		if got, err := repliesIn(from); !slices.Equal(got, wellFormed) || err != io.EOF {
			t.Errorf("%s: got %.40q, %v", name, got, err)
		}
	}
}

func TestMalformedRepliesEndTheStream(t *testing.T) {
	for _, stream := range []string{
		"HTTP/1.1", "\n", "+OK\n", ":\r\n", ":1x\r\n", ":9223372036854775808\r\n", "$1\r\nab\r\n", "$-2\r\n", "*99999999999\r\n", "*?\r\n",
	} {
		if got, err := repliesIn(strings.NewReader(stream)); got != nil || err != errProtocol {
			t.Errorf("%q: got %q, %v", stream, got, err)
		}
	}
	for _, stream := range []string{"+" + strings.Repeat("x", 2*maxReplyBytes), strings.Repeat("*1\r\n", maxReplyElements+1)} {
		if _, err := repliesIn(strings.NewReader(stream)); err != errLongReply {
			t.Errorf("an endless %.10q: got %v", stream, err)
		}
	}
	if _, err := parsed(strings.Repeat("*1\r\n", maxDepth+1) + ":1\r\n").asValue(); err != errReply {
		t.Errorf("deep lists: got %v", err)
	}
}

func decoded(reply string, isPolicy bool) (*Call, error) {
	call := &Call{client: &Client{names: nameCache{seed: maphash.MakeSeed()}}, Policy: isPolicy, reply: *parsed(reply)}
	return call, call.decode()
}

const testLimit = "+api\r\n$3\r\nday\r\n+5/1d\r\n+local\r\n:0\r\n:0\r\n:5\r\n:4\r\n:-1\r\n:9\r\n:1\r\n:0\r\n"

func TestDecoding(t *testing.T) {
	if call, err := decoded("*2\r\n:1\r\n*1\r\n:9223372036854775807\r\n", false); !slices.Equal(call.integers, []int64{1, math.MaxInt64}) {
		t.Errorf("got %d, %v", call.integers, err)
	}

	const start = ":0\r\n:1\r\n:-1\r\n"
	call, err := decoded("*5\r\n"+start+"*2\r\n*14\r\n"+testLimit+"%1\r\n+new\r\n*1\r\n_\r\n:7\r\n*12\r\n"+testLimit+"+new\r\n", true)
	if err != nil || len(call.limits) != 2 || call.limits[0] != call.limits[1] {
		t.Fatalf("with the elements of a later server: got %+v, %v", call.limits, err)
	}
	if l := call.limits[0]; l.Name != "day" || l.Fail != "local" || l.Figures != [5]int64{0, 5, 4, -1, 9} || !l.Assigned || l.Triple != -1 {
		t.Errorf("got %+v with %+v", l, l.LimitNames)
	}

	// The first limit is short, and must not borrow from what follows it.
	short := "*5\r\n" + start + "*1\r\n*11\r\n" + strings.TrimSuffix(testLimit, ":0\r\n") + ":0\r\n"
	for _, reply := range []string{short, "*3\r\n" + start, "*4\r\n" + start + ":0\r\n", "_\r\n"} {
		if _, err := decoded(reply, true); err != errReply {
			t.Errorf("%q: got %v", reply, err)
		}
	}
}

func FuzzReplies(f *testing.F) {
	for _, reply := range wellFormed {
		f.Add(reply[:min(len(reply), 100)])
	}
	f.Add("*4\r\n:0\r\n:0\r\n:-1\r\n*1\r\n*12\r\n" + testLimit)
	f.Fuzz(func(t *testing.T, stream string) {
		whole, err := repliesIn(strings.NewReader(stream))
		if split, splitErr := repliesIn(bytewise{strings.NewReader(stream)}); !slices.Equal(whole, split) || err != splitErr {
			t.Errorf("got %q, %v at once, and %q, %v byte by byte", whole, err, split, splitErr)
		}
		for _, reply := range whole { // none may panic
			decoded(reply, false)
			decoded(reply, true)
			parsed(reply).asValue()
		}
	})
}
