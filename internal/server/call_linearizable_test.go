package server

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// The limits of these tests are buckets of so many tokens, none of which comes back while they run: so a bucket is a count.
const (
	countedTokens = 12
	countedKeys   = 3
)

// countedScript asks CL.THROTTLE about all of its keys in turn, and returns the replies as CL.MTHROTTLE does.
const countedScript = `local replies = {}
for i, key in ipairs(KEYS) do replies[i] = redis.call('cl.throttle', key, ARGV[1], 1, 1000000, ARGV[i + 1]) end
return {0, 0, 0, replies}`

// A countedCall asks for tokens of one bucket or several.
type countedCall struct {
	command    string // CL.THROTTLE, CL.MTHROTTLE or EVAL
	buckets    []int
	quantities []int
}

// countedReply is what is told of each bucket.
type countedReply struct{ limited, remaining [countedKeys]int }

// countedModel has the number of tokens left in each bucket for a state. Only in CL.MTHROTTLE does one bucket depend on the others.
var countedModel = porcupine.Model{
	Init: func() any {
		var left [countedKeys]int
		for i := range left {
			left[i] = countedTokens
		}
		return left
	},
	Step: func(state, input, output any) (bool, any) {
		before, call := state.([countedKeys]int), input.(countedCall)
		left, want, isRefused := before, countedReply{}, false
		for i, bucket := range call.buckets {
			if call.quantities[i] > left[bucket] {
				want.limited[i], isRefused = 1, true
			} else {
				left[bucket] = min(left[bucket]-call.quantities[i], countedTokens)
			}
		}
		if isRefused && call.command == "CL.MTHROTTLE" {
			left = before
		}
		for i, bucket := range call.buckets {
			want.remaining[i] = left[bucket]
		}
		return output == want, left
	},
}

// words returns the call as a command on the keys of the buckets.
func (c countedCall) words(keys []string) []string {
	burst := strconv.Itoa(countedTokens - 1)
	words := []string{c.command}
	if c.command == "EVAL" {
		words = append(words, countedScript, strconv.Itoa(len(c.buckets)))
		for _, bucket := range c.buckets {
			words = append(words, keys[bucket])
		}
		words = append(words, burst)
	}
	for i, bucket := range c.buckets {
		if c.command != "EVAL" {
			words = append(words, keys[bucket], burst, "1", "1000000")
		}
		words = append(words, strconv.Itoa(c.quantities[i]))
	}
	return words
}

// parse reads the reply to the call.
func (c countedCall) parse(text string) (reply countedReply, err error) {
	if c.command == "CL.THROTTLE" {
		text = "0 0 0 " + text
	}
	numbers := strings.Fields(strings.NewReplacer("[", "", "]", "").Replace(text))
	if len(numbers) != 3+5*len(c.buckets) {
		return reply, fmt.Errorf("%s answers %s", c.command, text)
	}
	for i := range c.buckets {
		reply.limited[i], _ = strconv.Atoi(numbers[3+5*i])
		reply.remaining[i], _ = strconv.Atoi(numbers[3+5*i+2])
	}
	return reply, nil
}

func randomCountedCall(random *rand.Rand) countedCall {
	c := countedCall{command: "CL.MTHROTTLE", buckets: random.Perm(countedKeys)[:2+random.IntN(countedKeys-1)]}
	switch random.IntN(4) {
	case 0:
		c.command, c.buckets = "CL.THROTTLE", c.buckets[:1]
	case 1:
		c.command = "EVAL"
	}
	for range c.buckets {
		c.quantities = append(c.quantities, random.IntN(7)-2)
	}
	return c
}

// keysOnShards returns new keys, which lie on all shards in turn.
func keysOnShards(s *Server, round int) (keys []string) {
	for i := 0; len(keys) < countedKeys; i++ {
		if key := fmt.Sprintf("%d:%d", round, i); s.shards.OfKey([]byte(key)) == len(keys)%s.shards.Count() {
			keys = append(keys, key)
		}
	}
	return keys
}

// TestSeveralLimitsAreLinearizable: whatever clients are told who ask at the same time about the same limits, by CL.MTHROTTLE,
// CL.THROTTLE and scripts, could have been told to them one after another. So no call is ever seen half.
func TestSeveralLimitsAreLinearizable(t *testing.T) {
	parallel(t)
	const clients, callsEach = 4, 40
	rounds := testenv.Sizes(5, 40, 1_000)
	for _, shards := range []int{2, 3, 8} {
		s := startServer(t, func(c *Config) { c.Shards = shards })
		conns := make([]*client, clients)
		for i := range conns {
			conns[i] = dial(t, s)
		}
		began, seed := time.Now(), testenv.Seed()
		for round := range rounds {
			keys := keysOnShards(s, round)
			histories := make([][]porcupine.Operation, clients)
			var calling sync.WaitGroup
			for i, conn := range conns {
				calling.Go(func() {
					random := rand.New(rand.NewPCG(seed, uint64(round*clients+i)))
					for range callsEach {
						call := randomCountedCall(random)
						operation := porcupine.Operation{ClientId: i, Input: call, Call: int64(time.Since(began))}
						reply, err := call.parse(conn.do(call.words(keys)...))
						if err != nil {
							t.Error(err)
							return
						}
						operation.Output, operation.Return = reply, int64(time.Since(began))
						histories[i] = append(histories[i], operation)
					}
				})
			}
			calling.Wait()
			var history []porcupine.Operation
			for _, operations := range histories {
				history = append(history, operations...)
			}
			if result := porcupine.CheckOperationsTimeout(countedModel, history, patience); result != porcupine.Ok {
				t.Fatalf("%d shards, seed %d, round %d: %s", shards, seed, round, result)
			}
		}
	}
}
