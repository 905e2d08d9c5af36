package clustercmd

import (
	"strings"
	"testing"

	"github.com/cellserver/cellserver/cluster"
)

func TestMigrateSlots(t *testing.T) {
	const ranges = "MIGRATESLOTS SLOTSRANGE "
	f, unknown := newFixture(t).withOther(), strings.Repeat("d", 40)
	f.run([]step{
		{"ADDSLOTSRANGE 0 99", "OK", changed},
		{"MIGRATESLOTS SLOTS 0 1 NODE OTHER", syntax, ""},
		{ranges + "0 1 TO OTHER", syntax, ""},
		{ranges + "NODE OTHER x", "-ERR No slot ranges specified", ""},
		{ranges + "0 1 2 3 4", "-ERR No end slot for final slot range", ""},
		{ranges + "0 16384 NODE OTHER", invalidSlot, ""},
		{ranges + "1 0 NODE OTHER", "-ERR Start slot number 1 is greater than end slot number 0.", ""},
		{ranges + "0 5 5 9 NODE OTHER", "-ERR Slot range 5-9 overlaps with previous range 0-5.", ""},
		{ranges + "99 100 NODE OTHER", "-ERR Slot 100 has no node served.", ""},
		{ranges + "0 0 10000 10000 NODE OTHER", "-ERR Requested slots span multiple shards", ""},
		{ranges + "10000 10000 NODE OTHER", "-ERR Slots are not served by this node.", ""},
		{ranges + "0 1 NODE short", "-ERR Invalid node name: short", ""},
		{ranges + "0 1 NODE " + unknown, "-ERR Unknown node name: " + unknown, ""},
		{ranges + "0 1 NODE SELF", "-ERR Target node can not be this node.", ""},
		{ranges + "1 2 NODE OTHER SLOTSRANGE 0 1 NODE OTHER", "-ERR Slot ranges in migrations overlap", ""},
		{"CANCELSLOTMIGRATIONS", "-ERR No migrations ongoing", ""},
		{ranges + "0 1 NODE OTHER SLOTSRANGE\x00 2 3 NODE OTHER", "OK", changed}, // as valkey-cli sends it
		{ranges + "3 4 NODE OTHER", "-ERR I am already migrating slot 3.", ""},
		{"MIGRATION CANCEL ALL", "2", "background"},
		{ranges + "3 4 NODE OTHER", "OK", changed},
	})
}

func TestImportSlots(t *testing.T) {
	const arity = "-ERR wrong number of arguments for 'cluster|migration' command"
	f := newFixture(t).withOther()
	id := strings.Trim(f.reply("MIGRATION IMPORT 10000 10009"), `"`)
	f.run([]step{
		{"ADDSLOTS 0", "OK", changed},
		{"MIGRATION IMPORT 1", arity, ""},
		{"MIGRATION STATUS ID", arity, ""},
		{"MIGRATION STATUS SOME", "-ERR unknown argument", ""},
		{"MIGRATION IMPORT 0 0", "-ERR this node is already the owner of the slot range", ""},
		{"MIGRATION IMPORT 0 1", "-ERR slot has no owner: 1", ""},
		{"MIGRATION IMPORT 0 0 16383 16383", "-ERR slots belong to different source nodes", ""},
		{"MIGRATION IMPORT 10009 10010", "-ERR overlapping import exists for slot range: 10009-10010", ""},
		{"CANCELSLOTMIGRATIONS", "-ERR No migrations ongoing", ""}, // it is only for exports
		{"MIGRATION CANCEL ID unknown", "0", "background"},
		{"MIGRATION CANCEL ID " + id, "1", "background"},
		{"MIGRATION CANCEL ID " + id, "0", "background"},
	})
}

// TestJobsAreShown: both Valkey's and Redis's commands show the same jobs, the latest first.
func TestJobsAreShown(t *testing.T) {
	f := newFixture(t).withOther()
	f.reply("ADDSLOTSRANGE 0 9")
	f.change(cluster.Change{Action: cluster.Begin, Time: 5000, Jobs: []cluster.Job{
		{ID: "out", From: self, To: other, Slots: []cluster.Range{{First: 0, Last: 5}, {First: 7, Last: 7}}},
		{ID: "in", From: other, To: self, Slots: []cluster.Range{{First: 10000, Last: 10001}}},
	}})
	f.change(cluster.Change{Action: cluster.End, Job: "out", State: cluster.Cancelled, Why: "why", Time: 8000})
	for line, want := range map[string]string{
		"GETSLOTMIGRATIONS": "[[name in operation IMPORT slot_ranges 10000-10001 target_node SELF source_node OTHER " +
			"create_time 5 last_update_time 5 last_ack_time 5 state receiving-snapshot message  cow_size 0] " +
			"[name out operation EXPORT slot_ranges 0-5 7-7 target_node OTHER source_node SELF " +
			"create_time 5 last_update_time 8 last_ack_time 8 state cancelled message why cow_size 0]]",
		"MIGRATION STATUS ID in": "[[id in slots 10000-10001 source OTHER dest SELF operation import state none " +
			"last_error  retries 0 create_time 5000 start_time 0 end_time 0 write_pause_ms 0]]",
		"MIGRATION STATUS ID out": "[[id out slots 0-5 7-7 source SELF dest OTHER operation migrate state canceled " +
			"last_error why retries 0 create_time 5000 start_time 0 end_time 8000 write_pause_ms 0]]",
	} {
		if got, want := strings.ReplaceAll(f.reply(line), `"`, ""), ids.Replace(want); got != want {
			t.Errorf("%s:\n got %s\nwant %s", line, got, want)
		}
	}
}
