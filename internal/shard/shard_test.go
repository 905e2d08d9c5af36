package shard

import (
	"regexp"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/replication"
)

// TestReclaimedKeysInTheStream: a replica that needs it is told of a key's end before the key comes again, and only while it does.
func TestReclaimedKeysInTheStream(t *testing.T) {
	set := New(1)
	shard, now := set.At(0), hour
	stream := replication.NewStream(replication.History{}, 1<<20)
	shard.TellReplicas(stream)
	reader, _ := stream.Follow()
	lifeAndDeath := func() string {
		t.Helper()
		for range 2 {
			shard.Engine().Store(set.Key(0, []byte("key")), now+1)
			for range 10 { // seconds
				now += 1e9
				shard.Engine().Advance(now)
				shard.Engine().Sweep(true)
			}
		}
		if set.Len(0) != 0 {
			t.Fatal("the dead key has not been swept")
		}
		shard.HandOver(now)
		told, _ := reader.Next()
		defer reader.Pass(len(told))
		return strings.Join(regexp.MustCompile("SET|DEL").FindAllString(string(told), -1), " ")
	}
	if told := lifeAndDeath(); told != "SET SET" {
		t.Errorf("replicas that expire keys are told %s", told)
	}
	expired := 0
	shard.TellExpired(func(db int, key []byte) { expired++ })
	if told := lifeAndDeath(); told != "SET SET" || expired != 2 {
		t.Errorf("replicas that expire keys are told %s, others of %d keys", told, expired)
	}
	stream.TellReclaimed(true)
	shard.TellReplicas(stream)
	if told := lifeAndDeath(); told != "SET DEL SET DEL" || expired != 4 {
		t.Errorf("replicas that do not expire keys are told %s, others of %d keys", told, expired)
	}
	shard.TellExpired(nil)
	if told := lifeAndDeath(); told != "SET DEL SET DEL" || expired != 4 {
		t.Errorf("alone, replicas that do not expire keys are told %s, others of %d keys", told, expired)
	}
	stream.TellReclaimed(false)
	shard.TellReplicas(stream)
	if told := lifeAndDeath(); told != "SET SET" {
		t.Errorf("replicas are told %s once none needs more", told)
	}
}
