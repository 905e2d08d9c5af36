package clustercmd

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/cluster"
)

// TestKeysInSlot: only the slot's shard is taken, and keys of a slot that is imported do not count yet.
func TestKeysInSlot(t *testing.T) {
	f := newFixture(t).withOther()
	f.store("foo", "{foo}2", "bar")
	ofFoo, ofBar := fmt.Sprintf("shards[%d]", f.Shards.OfSlot(12182)), fmt.Sprintf("shards[%d]", f.Shards.OfSlot(5061))
	f.run([]step{
		{"KEYSLOT {foo}2", "12182", ""},
		{"COUNTKEYSINSLOT 12182", "2", ofFoo},
		{"COUNTKEYSINSLOT 16384", "-ERR Invalid slot", ""},
		{"COUNTKEYSINSLOT x", notInteger, ""},
		{"GETKEYSINSLOT 5061 9223372036854775807", `["bar"]`, ofBar},
		{"GETKEYSINSLOT 5061 0", "[]", ofBar},
		{"GETKEYSINSLOT 5061 -1", "-ERR Invalid slot or number of keys", ""},
		{"SETSLOT 12182 IMPORTING OTHER", "OK", changed},
		{"COUNTKEYSINSLOT 12182", "0", ""},
	})
	if got := f.reply("GETKEYSINSLOT 12182 1"); got != `["foo"]` && got != `["{foo}2"]` {
		t.Errorf("got %s, want one of the slot's keys", got)
	}
}

func TestClientsAreToldTheirKindOfPort(t *testing.T) {
	master, replica := newFixture(t), newFixture(t).withOther()
	master.reply("ADDSLOTS 0")
	replica.reply("REPLICATE OTHER")
	for isTLS, port := range map[bool]string{false: "7000", true: "8000"} {
		for line, f := range map[string]*fixture{"NODES": master, "SLOTS": master, "REPLICAS OTHER": replica} {
			f.isTLS = isTLS
			got := f.reply(line)
			if !strings.Contains(got, "127.0.0.1:"+port) && !strings.Contains(got, `"127.0.0.1" `+port) {
				t.Errorf("%s: got %s, want port %s", line, got, port)
			}
		}
	}
}

func TestOtherNodes(t *testing.T) {
	f := newFixture(t).withOther()
	f.change(cluster.Change{Action: cluster.Replicate, By: self, Node: other})
	f.change(cluster.Change{Action: cluster.Fail, Node: other})
	f.run([]step{
		{"COUNT-FAILURE-REPORTS OTHER", "1", ""},
		{"COUNT-FAILURE-REPORTS SELF", "0", ""},
		{"COUNT-FAILURE-REPORTS nobody", "-ERR Unknown node nobody", ""},
		{"SLAVES SELF", "-ERR The specified node is not a master", ""},
	})
}
