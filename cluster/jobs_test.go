package cluster

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"
)

// beginJob returns a map in which a job is to move slots from a to b, and the changes by which a works on it.
func beginJob(t *testing.T, slots Range) (topology *Topology, open, hand func(t *Topology) Change) {
	topology = apply(t, threeMasters(t), Change{Action: Begin, Time: 5, Jobs: []Job{{ID: "j", From: idA, To: idB, Slots: []Range{slots}}}})
	open = func(t *Topology) Change {
		return Change{Action: Open, By: idA, Job: "j", Slots: t.NextBatch(t.Job("j"), 8), Time: 6}
	}
	hand = func(t *Topology) Change {
		return Change{Action: Hand, By: idA, Node: idB, Job: "j", Since: t.Job("j").Since, Time: 7}
	}
	return topology, open, hand
}

// TestJob follows a job to its end. The source decides on a batch, but not without a question, until it has handed it over.
func TestJob(t *testing.T) {
	topology, open, hand := beginJob(t, Range{100, 111})
	if job := topology.NextJob(idA); job == nil || job.Created != 5 || topology.NextJob(idB) != nil {
		t.Fatalf("%+v", topology.Jobs())
	}
	for _, want := range []struct {
		batch Range
		left  int
	}{{Range{100, 107}, 4}, {Range{108, 111}, 0}} {
		topology = apply(t, topology, open(topology))
		first := want.batch.First
		if served := NewView(topology, idA, Rules{}).Served(); topology.Owner(first).ID != idA || served.Has(first) || !served.Has(want.batch.Last+1) {
			t.Errorf("slots of the batch %v are served without a question, or others are not", want.batch)
		}
		topology = apply(t, topology, hand(topology))
		if left := len(SlotsOf(topology.NextBatch(topology.Job("j"), 8))); topology.Owner(first).ID != idB || left != want.left {
			t.Errorf("after %v %d slots are left", want.batch, left)
		}
	}
	if job := topology.Job("j"); job.State != Done || job.Started != 6 || job.Updated != 7 || topology.NextJob(idA) != nil {
		t.Errorf("%+v", job)
	}
}

// TestStoredEntryWithSeveralJobs: the source does them in their order.
func TestStoredEntryWithSeveralJobs(t *testing.T) {
	entry := fmt.Sprintf(`{"Action":"begin","By":%[1]q,"Time":5,"Jobs":[
		{"ID":"j","From":%[1]q,"To":%[2]q,"Slots":[{"First":0,"Last":9}]},
		{"ID":"k","From":%[1]q,"To":%[3]q,"Slots":[{"First":10,"Last":19}]}]}`, idA, idB, idC)
	var begin Change
	if err := json.Unmarshal([]byte(entry), &begin); err != nil {
		t.Fatal(err)
	}
	topology := apply(t, threeMasters(t), begin)
	for _, want := range []string{"j to <b>: [{0 9}]", "k to <c>: [{10 19}]"} {
		job := topology.NextJob(idA)
		if job == nil || short(fmt.Sprintf("%s to %s: %v", job.ID, job.To, job.Slots)) != want {
			t.Fatalf("the next job is %+v, want %s", job, want)
		}
		topology = apply(t, topology, Change{Action: End, Job: job.ID})
	}
}

// TestLateHand: an attempt that was given up can't hand anything over later, whatever has happened since.
func TestLateHand(t *testing.T) {
	for name, then := range map[string]func(topology *Topology, open Change) []Change{
		"the source tries again":  func(_ *Topology, open Change) []Change { return []Change{open} },
		"the job is cancelled":    func(*Topology, Change) []Change { return []Change{{Action: End, Job: "j"}} },
		"the target has failed":   func(*Topology, Change) []Change { return []Change{{Action: Fail, Node: idB}} },
		"the source was replaced": func(t *Topology, _ Change) []Change { return []Change{{Action: Promote, By: idD, AsOf: t.Index}} },
		"the source is back":      func(*Topology, Change) []Change { return []Change{{Action: Resume, By: idA}} },
		"the target is back":      func(*Topology, Change) []Change { return []Change{{Action: Resume, By: idB}} },
		"a slot was taken away": func(*Topology, Change) []Change {
			return []Change{{Action: DelSlots, By: idA, Slots: []Range{{101, 101}}}}
		},
	} {
		topology, open, hand := beginJob(t, Range{100, 101})
		topology = apply(t, topology, open(topology))
		late := hand(topology)
		topology = apply(t, topology, then(topology, open(topology))...)
		if topology = apply(t, topology, late); topology.Owner(100).ID == idB {
			t.Errorf("%s: it has slot 100 all the same", name)
		}
	}
}

// TestLateOpen: an entry that comes twice does not have the target take in again what it owns by now.
func TestLateOpen(t *testing.T) {
	topology, open, hand := beginJob(t, Range{100, 119})
	late := open(topology)
	topology = apply(t, topology, late)
	topology = apply(t, topology, hand(topology))
	topology = apply(t, topology, late)
	if job := topology.Job("j"); len(job.Batch) != 0 {
		t.Errorf("%v is open, and b owns it", job.Batch)
	}
}

// TestHandTwice: the source goes on once an attempt was in vain, so it must stay in vain.
func TestHandTwice(t *testing.T) {
	topology, open, hand := beginJob(t, Range{100, 101})
	topology = apply(t, topology, open(topology))
	twice := hand(topology)
	slots := []Range{{101, 101}}
	topology = apply(t, topology, Change{Action: DelSlots, By: idA, Slots: slots}, twice, Change{Action: AddSlots, By: idA, Slots: slots}, twice)
	if topology.Owner(100).ID != idA {
		t.Error("b has slot 100")
	}
}

// TestJobOutlivesMasters: their replicas go on with it.
func TestJobOutlivesMasters(t *testing.T) {
	topology, open, _ := beginJob(t, Range{100, 101})
	topology = apply(t, topology, open(topology))
	topology = apply(t, topology, Change{Action: Promote, By: idD, Node: idA, AsOf: topology.Index})
	if job := topology.NextJob(idD); job == nil || job.To != idB || len(job.Batch) != 0 {
		t.Errorf("%+v", topology.Jobs())
	}
}

// TestJobsThatFail: a job says why it can't go on.
func TestJobsThatFail(t *testing.T) {
	for want, change := range map[string]Change{
		"The source has failed":                    {Action: Fail, Node: idA},
		"The target has failed":                    {Action: Fail, Node: idB},
		"The target was removed from the cluster":  {Action: Forget, By: idA, Node: idB},
		"Slots are no longer owned by source node": {Action: DelSlots, By: idA, Slots: []Range{{100, 100}}},
		"The disk is full":                         {Action: End, Job: "j", State: Failed, Why: "The disk is full"},
	} {
		topology, open, _ := beginJob(t, Range{100, 101})
		topology = apply(t, topology, change)
		if topology = apply(t, topology, open(topology)); topology.Job("j").State != Failed || topology.Job("j").Why != want {
			t.Errorf("%+v, want %s", topology.Job("j"), want)
		}
	}
}

// TestJobsExcludeEachOther: a slot moves by one job or by SETSLOT, and all jobs of a command begin or none.
func TestJobsExcludeEachOther(t *testing.T) {
	topology, _, _ := beginJob(t, Range{100, 101})
	job := func(slot int) Job { return Job{ID: fmt.Sprint(slot), From: idA, To: idB, Slots: []Range{{slot, slot}}} }
	for want, change := range map[string]Change{
		"Slot 101 is already on its way":                                     {Action: Begin, Jobs: []Job{job(7), job(101)}},
		"Node " + idA + " is not the owner of hash slot 6000":                {Action: Begin, Jobs: []Job{job(6000)}},
		"Slots can only move from one master to another":                     {Action: Begin, Jobs: []Job{{ID: "x", From: idA, To: idD}}},
		"Slot 100 is being moved by a job: cancel that first":                {Action: Migrate, By: idA, Node: idB, Slots: []Range{{100, 100}}},
		"Slot 101 is being moved by a job: cancel that first":                {Action: Import, By: idB, Node: idA, Slots: []Range{{101, 101}}},
		"To set a master the node must be empty and without assigned slots.": {Action: Replicate, By: idB, Node: idA},
	} {
		if next, err := topology.Apply(&change, 99); err == nil || err.Error() != "ERR "+want || next != topology {
			t.Errorf("%s: %v, want %s", change.Action, err, want)
		}
	}
}

// TestEndedJobsAreForgotten, the oldest first, and never one that goes on.
func TestEndedJobsAreForgotten(t *testing.T) {
	topology, _, _ := beginJob(t, Range{100, 101})
	for i := range maxEndedJobs + 5 {
		id := fmt.Sprint(i)
		topology = apply(t, topology, Change{Action: Begin, Jobs: []Job{{ID: id, From: idA, To: idB, Slots: []Range{{0, 9}}}}}, Change{Action: End, Job: id})
	}
	ids := slices.Collect(func(yield func(string) bool) {
		for _, job := range topology.Jobs() {
			if !yield(job.ID) {
				return
			}
		}
	})
	if len(ids) != maxEndedJobs+1 || ids[0] != "j" || ids[1] != "5" {
		t.Errorf("%d jobs are left: %v", len(ids), ids)
	}
}
