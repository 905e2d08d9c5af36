package clustercmd

import (
	"strings"
	"testing"

	"github.com/cellserver/cellserver/cluster"
)

func TestImportSlots(t *testing.T) {
	const arity = "-ERR wrong number of arguments for 'cluster|migration' command"
	f := newFixture(t).withOther()
	id := strings.Trim(f.reply("MIGRATION IMPORT 10000 10009"), `"`)
	f.run([]step{
		{"ADDSLOTS 0", "OK", changed},
		{"MIGRATION IMPORT 1", arity, ""},
		{"MIGRATION STATUS ID", arity, ""},
		{"MIGRATION STATUS SOME", "-ERR unknown argument", ""},
		{"MIGRATION IMPORT 0 16384", invalidSlot, ""},
		{"MIGRATION IMPORT 12000 12005 12005 12009", "-ERR Slot 12005 specified multiple times", ""},
		{"MIGRATION IMPORT 0 0", "-ERR this node is already the owner of the slot range", ""},
		{"MIGRATION IMPORT 0 1", "-ERR slot has no owner: 1", ""},
		{"MIGRATION IMPORT 0 0 16383 16383", "-ERR slots belong to different source nodes", ""},
		{"MIGRATION IMPORT 10009 10010", "-ERR overlapping import exists for slot range: 10009-10010", ""},
		{"MIGRATION CANCEL ID unknown", "0", "background"},
		{"MIGRATION CANCEL ID " + id, "1", "background"},
		{"MIGRATION CANCEL ID " + id, "0", "background"},
	})
	f.reply("MIGRATION IMPORT 10000 10001") // which the cancelled job has released
	f.reply("MIGRATION IMPORT 10002 10003")
	f.run([]step{{"MIGRATION CANCEL ALL", "2", "background"}})
}

// TestJobsAreShown: those from and to this node, the latest first.
func TestJobsAreShown(t *testing.T) {
	f := newFixture(t).withOther()
	f.reply("ADDSLOTSRANGE 0 9")
	f.change(cluster.Change{Action: cluster.Begin, Time: 5000, Jobs: []cluster.Job{
		{ID: "out", From: self, To: other, Slots: []cluster.Range{{First: 0, Last: 5}, {First: 7, Last: 7}}},
		{ID: "in", From: other, To: self, Slots: []cluster.Range{{First: 10000, Last: 10001}}},
	}})
	f.change(cluster.Change{Action: cluster.End, Job: "out", State: cluster.Cancelled, Why: "why", Time: 8000})
	const (
		in = "[id in slots 10000-10001 source OTHER dest SELF operation import state none " +
			"last_error  retries 0 create_time 5000 start_time 0 end_time 0 write_pause_ms 0]"
		out = "[id out slots 0-5 7-7 source SELF dest OTHER operation migrate state canceled " +
			"last_error why retries 0 create_time 5000 start_time 0 end_time 8000 write_pause_ms 0]"
	)
	for line, want := range map[string]string{
		"MIGRATION STATUS ALL":    "[" + in + " " + out + "]",
		"MIGRATION STATUS ID in":  "[" + in + "]",
		"MIGRATION STATUS ID out": "[" + out + "]",
	} {
		if got, want := strings.ReplaceAll(f.reply(line), `"`, ""), ids.Replace(want); got != want {
			t.Errorf("%s:\n got %s\nwant %s", line, got, want)
		}
	}
}
