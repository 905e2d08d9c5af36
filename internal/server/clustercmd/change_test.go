package clustercmd

import (
	"strings"
	"testing"
)

const (
	notInteger  = "-ERR value is not an integer or out of range"
	syntax      = "-ERR syntax error"
	invalidSlot = "-ERR Invalid or out of range slot"
	allShards   = "shards[0 1]"
)

func TestAddAndDeleteSlots(t *testing.T) {
	f := newFixture(t)
	f.run([]step{
		{"ADDSLOTS 16384", invalidSlot, ""},
		{"ADDSLOTS 1 1", "-ERR Slot 1 specified multiple times", ""},
		{"ADDSLOTSRANGE 0 5 5 9", "-ERR Slot 5 specified multiple times", ""},
		{"ADDSLOTSRANGE 5 4", "-ERR start slot number 5 is greater than end slot number 4", ""},
		{"DELSLOTSRANGE 0 5 7", "-ERR wrong number of arguments for 'cluster|delslotsrange' command", ""},
		{"ADDSLOTS 16383 20", "OK", changed},
		{"ADDSLOTSRANGE 0 9", "OK", changed},
		{"ADDSLOTS 9", "-ERR Slot 9 is already busy", refused},
		{"DELSLOTS 0 9", "OK", changed},
		{"DELSLOTSRANGE 3 5", "OK", changed},
	})
	f.expectSlots("1-2 6-8 20 16383")
	f.run([]step{{"FLUSHSLOTS", "OK", allShards + " " + changed}})
	f.expectSlots("")
}

func TestSetSlot(t *testing.T) {
	f := newFixture(t).withOther()
	f.run([]step{
		{"ADDSLOTSRANGE 0 3", "OK", changed},
		{"SETSLOT -1 STABLE", invalidSlot, ""},
		{"SETSLOT 0 STABLE OTHER", "-" + errSetSlot, ""},
		{"SETSLOT 0 MIGRATING", "-" + errSetSlot, ""},
		{"SETSLOT 0 NODE nobody", "-ERR Unknown node nobody", refused},
		{"SETSLOT 0 MIGRATING OTHER", "OK", changed},
		{"SETSLOT 1 MIGRATING OTHER", "OK", changed},
		{"SETSLOT 1 STABLE", "OK", changed},
		{"SETSLOT 3 NODE OTHER", "OK", changed},
		{"SETSLOT 10000 IMPORTING OTHER", "OK", changed},
	})
	f.expectSlots("0-2 [0->-OTHER] [10000-<-OTHER]")
}

func TestEpochs(t *testing.T) {
	newFixture(t).run([]step{
		{"SET-CONFIG-EPOCH x", notInteger, ""},
		{"SET-CONFIG-EPOCH -1", "-ERR Invalid config epoch specified: -1", ""},
		{"SET-CONFIG-EPOCH 7", "OK", changed},
		{"BUMPEPOCH", "STILL 7", changed},
	})
	newFixture(t).run([]step{{"BUMPEPOCH", "BUMPED 1", changed}})
}

func TestMeetAndForget(t *testing.T) {
	newFixture(t).withOther().run([]step{
		{"MEET 127.0.0.1 x", "-ERR Invalid TCP base port specified: x", ""},
		{"MEET 127.0.0.1 0", "-ERR Invalid node address specified: 127.0.0.1:0", ""},
		{"MEET 127.0.0.1 65536", "-ERR Invalid node address specified: 127.0.0.1:65536", ""},
		{"MEET 127.0.0.1 1 2 3", "-ERR wrong number of arguments for 'cluster|meet' command", ""},
		{"MEET 127.0.0.1 65535 1", "-ERR The node at 127.0.0.1:65535 can't be reached: no network", refused},
		{"FORGET SELF", "-ERR I tried hard but I can't forget myself...", refused},
		{"FORGET OTHER", "OK", changed},
		{"REPLICAS OTHER", "-ERR Unknown node OTHER", ""},
	})
}

// TestMasterKeepsItsKeys: a key in any shard refuses the commands that would lose it.
func TestMasterKeepsItsKeys(t *testing.T) {
	for _, key := range []string{"foo", "bar"} {
		f := newFixture(t).withOther()
		f.store(key)
		f.run([]step{
			{"FLUSHSLOTS", "-ERR DB must be empty to perform CLUSTER FLUSHSLOTS.", allShards},
			{"REPLICATE OTHER", "-ERR To set a master the node must be empty and without assigned slots.", allShards},
			{"RESET HARD", "-ERR CLUSTER RESET can't be called with master nodes containing keys", allShards},
		})
	}
}

// TestReplica: its keys are copies, which RESET deletes once the loops go by the new map.
func TestReplica(t *testing.T) {
	f := newFixture(t).withOther()
	f.run([]step{
		{"FAILOVER", "-ERR You should send CLUSTER FAILOVER to a replica", refused},
		{"REPLICATE OTHER", "OK", allShards + " " + changed},
	})
	f.isReplica = true
	f.store("foo")
	f.run([]step{
		{"REPLICATE OTHER", "OK", changed},
		{"SETSLOT 0 STABLE", "-ERR Please use SETSLOT only with masters.", ""},
		{"MIGRATION IMPORT 10000 10000", "-ERR slot migration not allowed on replica.", ""},
		{"FAILOVER NOW", syntax, ""},
		{"FAILOVER", "-ERR Master is down or failed, please use CLUSTER FAILOVER FORCE", ""},
		{"RESET NOW", syntax, ""},
		{"RESET", "OK", changed + " Flush"},
		{"MYID", `"SELF"`, ""},
	})
}

func TestForcedFailover(t *testing.T) {
	f := newFixture(t).withOther()
	f.run([]step{{"REPLICATE OTHER", "OK", allShards + " " + changed}})
	f.isReplica = true
	f.run([]step{{"FAILOVER FORCE", "OK", changed}})
	f.expectSlots("10000-16383")
}

func TestHardReset(t *testing.T) {
	newFixture(t).run([]step{
		{"RESET HARD", "OK", allShards + " " + changed},
		{"MYID", `"` + strings.Repeat("c", 40) + `"`, ""},
	})
}

// TestWithinStep: a transaction or a script may hold shards, so nothing may wait for them. A command
// either leaves it to the server to show the loops the map, or is refused.
func TestWithinStep(t *testing.T) {
	const inStep = "-ERR in a step"
	f := newFixture(t).withOther()
	f.inStep = true
	f.reply("MIGRATION IMPORT 10000 10000") // its reply is a random ID
	f.run([]step{
		{"ADDSLOTSRANGE 0 9", "OK", "background"},
		{"DELSLOTS 9", "OK", "background"},
		{"SETSLOT 0 MIGRATING OTHER", "OK", "background"},
		{"MIGRATION CANCEL ALL", "1", "background"},
		{"BUMPEPOCH", "BUMPED 2", "background"},
		{"SETSLOT 0 NODE OTHER", inStep, ""},
		{"MEET 127.0.0.1 7001", inStep, ""},
		{"FAILOVER", inStep, ""},
		{"FAILOVER TAKEOVER", inStep, ""},
		{"RESET", inStep, ""},
	})
	f.expectSlots("0-8 [0->-OTHER]")
}
