package replication_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

const (
	// A bucket of the test holds bucketTokens, one of which comes back in each bucketInterval.
	bucketTokens   = 60
	bucketInterval = 500 * time.Millisecond
	// clockSlack is by how much a server's clock may differ from the test's: a promoted server is behind by the delay of its link.
	clockSlack = 100 * time.Millisecond
)

// A bucketCall is a call for one token, which the server decided between two times.
type bucketCall struct {
	key      string
	from, to int64 // ns, by the test's clock, with clockSlack added on each side
}

// A bucketReply is what the client was told. Without an answer, it does not know whether the token is taken.
type bucketReply struct {
	answered, limited bool
	remaining         int64
}

// A tatRange is what a history tells of a bucket's TAT: that it lies between these.
type tatRange struct{ least, most int64 }

// within returns the part of the range that lies above one number and up to another.
func (r tatRange) within(above, upTo int64) (part tatRange, isThere bool) {
	part = tatRange{max(r.least, above+1), min(r.most, upTo)}
	return part, part.least <= part.most
}

func (r tatRange) plus(ns int64) tatRange { return tatRange{r.least + ns, r.most + ns} }

// bucketModel is GCRA's bucket, as far as one can know it without the time of the decision.
var bucketModel = porcupine.NondeterministicModel{
	Partition: func(history []porcupine.Operation) (parts [][]porcupine.Operation) {
		byKey := map[string][]porcupine.Operation{}
		for _, operation := range history {
			key := operation.Input.(bucketCall).key
			byKey[key] = append(byKey[key], operation)
		}
		for _, part := range byKey {
			parts = append(parts, part)
		}
		return parts
	},
	Init: func() []any { return []any{tatRange{}} },
	Step: func(state, input, output any) (next []any) {
		const interval = int64(bucketInterval)
		tat, call, reply := state.(tatRange), input.(bucketCall), output.(bucketReply)
		// owing is the part of the range in which the bucket lacks more than some tokens, and at most others, at the decision.
		owing := func(moreThan, atMost int64) (tatRange, bool) {
			return tat.within(call.from+moreThan*interval, call.to+atMost*interval)
		}
		take := func(before tatRange, isThere bool) {
			if isThere {
				next = append(next, before.plus(interval))
			}
		}
		missing := bucketTokens - 1 - reply.remaining // before the call
		full := tatRange{max(tat.least, call.from), call.to}
		switch {
		case !reply.answered:
			next = append(next, tat)
			take(owing(0, bucketTokens-1))
			take(full, full.least <= full.most)
		case reply.limited:
			if after, isThere := owing(bucketTokens-1, bucketTokens); isThere {
				next = append(next, after)
			}
		case missing == 0:
			take(full, full.least <= full.most)
		default:
			take(owing(missing-1, missing))
		}
		return next
	},
}

// TestPromotedHasTheSameBuckets: with sync-replicas, whatever clients are told about a limit could have come from one bucket, while
// masters die and replicas take their place.
func TestPromotedHasTheSameBuckets(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	const callers = 4
	kills := 3
	if harness.Heavy {
		kills = 12
	}
	seed := testenv.Seed()
	t.Log("seed", seed)
	servers := startTrio(t, "--sync-replicas", "1", "--min-replicas-max-lag", "1")
	var master atomic.Pointer[redis.Client]
	connect := func() {
		master.Store(harness.GoRedis(t, servers.master, func(o *redis.Options) { o.MaxRetries, o.DialerRetries = -1, 1 }))
	}
	connect()
	histories, done := make([][]porcupine.Operation, callers), make(chan struct{})
	var calling sync.WaitGroup
	for i := range callers {
		random := rand.New(rand.NewPCG(seed, uint64(i)))
		calling.Go(func() {
			for began := time.Now(); ; time.Sleep(time.Duration(random.IntN(10)) * time.Millisecond) {
				select {
				case <-done:
					return
				default:
				}
				key := fmt.Sprint("bucket", int(time.Since(began)/time.Second)) // a new one each second
				if operation, isPart := callBucket(t, master.Load(), key); isPart {
					operation.ClientId = i
					histories[i] = append(histories[i], operation)
				}
			}
		})
	}
	random := rand.New(rand.NewPCG(seed, callers))
	for range kills {
		time.Sleep(time.Duration(200+random.IntN(600)) * time.Millisecond)
		servers.killMaster()
		servers.promote()
		connect()
	}
	close(done)
	calling.Wait()

	var history []porcupine.Operation
	for _, operations := range histories {
		history = append(history, operations...)
	}
	var sound []porcupine.Operation
	for _, operation := range history {
		if !mayCountLost(operation, history) {
			sound = append(sound, operation)
		}
	}
	if result := porcupine.CheckOperationsTimeout(bucketModel.ToModel(), sound, harness.Patience); result != porcupine.Ok {
		t.Errorf("after %d calls: %s", len(sound), result)
	}
	t.Logf("%d calls, of which %d count, %d masters killed", len(history), len(sound), kills)
}

// mayCountLost reports whether a call was refused while another was under way that never got an answer. A refusal changes nothing, so it
// does not wait for replicas: it may count a token whose taking dies with the master.
func mayCountLost(refused porcupine.Operation, history []porcupine.Operation) bool {
	return refused.Output.(bucketReply).limited && slices.ContainsFunc(history, func(other porcupine.Operation) bool {
		return !other.Output.(bucketReply).answered && other.Call < refused.Return && refused.Call < other.Return
	})
}

// callBucket makes a call, which is no part of the history if it has certainly not been carried out.
func callBucket(t *testing.T, client *redis.Client, key string) (operation porcupine.Operation, isPart bool) {
	began := time.Now()
	reply, err := client.Do(t.Context(), "CL.PTHROTTLE", key, bucketTokens-1, 1, bucketInterval.Milliseconds()).Int64Slice()
	ended := time.Now()
	output := bucketReply{answered: err == nil}
	if err == nil {
		output.limited, output.remaining = reply[0] == 1, reply[2]
	}
	return porcupine.Operation{
		Input:  bucketCall{key, began.Add(-clockSlack).UnixNano(), ended.Add(clockSlack).UnixNano()},
		Call:   began.UnixNano(),
		Output: output,
		Return: ended.UnixNano(),
	}, err == nil || mayBeDone(err)
}
