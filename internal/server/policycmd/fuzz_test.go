package policycmd

import (
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/engine/enginetest"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
	"github.com/cellserver/cellserver/internal/shard"
	"github.com/cellserver/cellserver/internal/slot"
)

const fuzzedPolicies = `
a      bucket   5/1s
a      month    100/month shadow
a:p    bucket   unlimited/1m log
b      sliding  9/1m sliding ban 1s
s      open     1 concurrent lease 1s
`

// FuzzTriples sends any arguments, parted by |, after a reservation whose record a client may have
// replaced. An error changes nothing, and neither does the repetition of a command with a ticket.
func FuzzTriples(f *testing.F) {
	s := newScenario(f, shard.New(3))
	if err := s.load(fuzzedPolicies); err != nil {
		f.Fatal(err)
	}
	digest := func() (sum uint64) {
		for _, i := range s.shards.All() {
			sum ^= enginetest.Digest(s.shards.At(i).Engine())
		}
		return sum
	}
	reserve := func() (key engine.Key, v engine.Value) {
		s.shards.Flush(0)
		s.do("reserve", "t", "9000", "x", "a", "3", "x", "s", "1", "{x}k", "4/1m log", "2")
		e := s.shards.At(s.shards.OfKey([]byte("x"))).Engine()
		enginetest.Each(e, 0, func(name []byte, value engine.Value) {
			if !slot.IsTicket(name) {
				return
			}
			key, v = s.shards.Key(0, []byte(string(name))), value.Clone()
		})
		return key, v
	}
	_, record := reserve()
	for _, command := range []string{
		"mcheck|x|a:p|1|y|b|10|k|1/1s|0", "reserve|t|1|x|a|3|x|s|1|{x}k|4/1m log|2", "reserve|u|31536000000|y|s|0|x|a:p|9223372036854775807",
		"settle|t|1|0|x|a:p|0|{x}k|9/1h log|1", "settle|t|1|1000000000000|x|a|9223372036854775807", "settle|u|9|5|x|b|-9223372036854775808",
	} {
		f.Add(command, record.Bytes)
	}
	var large limitstate.Record // a renewal would add a place to it
	if err := large.Decode(record.Bytes); err != nil {
		f.Fatal(err)
	}
	for large.Places = nil; len(large.Append(nil)) < engine.MaxStringBytes-5; {
		room := engine.MaxStringBytes - 5 - len(large.Append(nil))
		large.Holds = append(large.Holds, limitstate.Hold{Counter: make([]byte, min(1000, room))})
	}
	f.Add("reserve|t|1|x|a|3|x|s|1|{x}k|4/1m log|2", large.Append(nil))
	now := start
	f.Fuzz(func(t *testing.T, command string, record []byte) {
		words := strings.Split(command, "|")
		verb := verbs[words[0]]
		if verb == 0 || len(words) < int(verb)+tripleWords || max(len(command), len(record)) > engine.MaxStringBytes {
			return // the server checks the command's name, its arity and the lengths
		}
		key, v := reserve()
		s.shards.EngineOf(key).StoreString(key, record, v.ExpiryMillis)
		now = now.Add(300 * time.Millisecond)
		s.shards.Advance(now.UnixNano())
		s.do("usage", "x")
		before := digest()
		reply := s.do(words...)
		after := digest()
		if reply.Kind == '-' && after != before {
			t.Fatalf("%v has changed something", reply)
		}
		if verb != MCheck && s.do(words...).Kind != '-' && digest() != after {
			t.Fatalf("the repetition of what got %v has changed something", reply)
		}
		s.do("reset", "x")
	})
}
