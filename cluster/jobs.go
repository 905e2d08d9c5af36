package cluster

import (
	"cmp"
	"slices"
)

// This file has the changes of jobs.

// maxEndedJobs is how many jobs are remembered after their end.
const maxEndedJobs = 100

const errInJob = "Slot %d is being moved by a job: cancel that first"

// Jobs returns all jobs that have not been forgotten, the latest last. The caller must not change them.
func (t *Topology) Jobs() []Job { return t.jobs }

// Job returns the job with an ID, or nil.
func (t *Topology) Job(id string) *Job {
	i := slices.IndexFunc(t.jobs, func(job Job) bool { return job.ID == id })
	if i < 0 {
		return nil
	}
	return &t.jobs[i]
}

// NextJob returns the job that a source has to work on, or nil. It does one after the other.
func (t *Topology) NextJob(source string) *Job {
	i := slices.IndexFunc(t.jobs, func(job Job) bool { return job.State == Running && job.From == source })
	if i < 0 {
		return nil
	}
	return &t.jobs[i]
}

// NextBatch returns the slots that a job should move next, so many at most. There are none when all have got to the target.
func (t *Topology) NextBatch(job *Job, most int) []Range {
	left := t.leftOf(job, job.Slots)
	return RangesOf(left[:min(len(left), most)])
}

// leftOf returns those of a job's slots that have not got to its target.
func (t *Topology) leftOf(job *Job, slots []Range) []int {
	to := t.Node(job.To)
	return slices.DeleteFunc(SlotsOf(slots), func(slot int) bool { return t.Owner(slot) == to })
}

// IsOpen reports whether a job's source is moving the batch that was opened by that entry.
func (t *Topology) IsOpen(job string, since uint64) bool {
	j := t.Job(job)
	return j != nil && j.Since == since && len(j.Batch) > 0
}

// jobOf returns the job that is to move a slot, or nil.
func (t *Topology) jobOf(slot int) *Job {
	for i := range t.jobs {
		if job := &t.jobs[i]; job.State == Running && slices.ContainsFunc(job.Slots, func(r Range) bool { return r.First <= slot && slot <= r.Last }) {
			return job
		}
	}
	return nil
}

// begin adds jobs, all or none. CLUSTER MIGRATION asks for one at a time, but a stored entry may have several.
func (t *Topology) begin(c *Change) error {
	for _, job := range c.Jobs {
		if t.Job(job.ID) != nil {
			continue // it was unknown whether the change had been made
		}
		from, to := t.Node(job.From), t.Node(job.To)
		if from == nil || to == nil || from == to || !from.IsMaster() || !to.IsMaster() {
			return refusal("Slots can only move from one master to another")
		}
		for _, slot := range SlotsOf(job.Slots) {
			if _, isOpen := t.moves[slot]; isOpen || t.jobOf(slot) != nil {
				return refusal("Slot %d is already on its way", slot)
			}
			if t.Owner(slot) != from {
				return refusal("Node %s is not the owner of hash slot %d", from.ID, slot)
			}
		}
		job.Created, job.Updated = c.Time, c.Time
		t.jobs = append(t.jobs, job)
	}
	return nil
}

// running returns a job that has not ended, if c.By is its source, or nil. Whoever was replaced as the source has nothing to say any more.
func (t *Topology) running(c *Change) *Job {
	job := t.Job(c.Job)
	if job == nil || job.State != Running || job.From != c.By {
		return nil
	}
	return job
}

// open begins with a batch, or again. What an earlier attempt may still say has no effect afterwards.
func (t *Topology) open(c *Change) error {
	job := t.running(c)
	if job == nil {
		return nil
	}
	from, left := t.Node(job.From), t.leftOf(job, c.Slots)
	if slices.ContainsFunc(left, func(slot int) bool { return t.Owner(slot) != from }) {
		t.endJob(job, c, Failed, "Slots are no longer owned by source node")
		return nil
	}
	job.Batch, job.Since = RangesOf(left), t.Index
	job.Started, job.Updated = cmp.Or(job.Started, c.Time), c.Time
	if c.Why != "" {
		job.Why, job.Retries = c.Why, job.Retries+1
	}
	t.endIfDone(job, c)
	return nil
}

// hand makes the target the owner of a batch, if everything is still as it was when the batch was opened.
func (t *Topology) hand(c *Change) error {
	job := t.running(c)
	if job == nil || job.To != c.Node || job.Since != c.Since || len(job.Batch) == 0 {
		return nil
	}
	slots, from := SlotsOf(job.Batch), t.Node(job.From)
	if slices.ContainsFunc(slots, func(slot int) bool { return t.Owner(slot) != from }) {
		job.Batch = nil // the next attempt finds out why
		return nil
	}
	to := t.Node(job.To)
	for _, slot := range slots {
		t.assign(slot, to)
	}
	to.Epoch = t.nextEpoch()
	job.Batch, job.Updated = nil, c.Time
	t.endIfDone(job, c)
	return nil
}

func (t *Topology) endIfDone(job *Job, c *Change) {
	if len(t.leftOf(job, job.Slots)) == 0 {
		t.endJob(job, c, Done, "")
	}
}

// end ends a job before it is done. What it has moved by then stays where it is.
func (t *Topology) end(c *Change) error {
	if job := t.Job(c.Job); job != nil && job.State == Running {
		t.endJob(job, c, cmp.Or(c.State, Cancelled), c.Why)
	}
	return nil
}

func (t *Topology) endJob(job *Job, c *Change, state JobState, why string) {
	job.State, job.Why, job.Updated, job.Batch = state, why, c.Time, nil
	ended := 0
	for i := len(t.jobs) - 1; i >= 0; i-- { // job points into t.jobs, and is not used any more
		if t.jobs[i].State == Running {
			continue
		}
		if ended++; ended > maxEndedJobs {
			t.jobs = slices.Delete(t.jobs, i, i+1)
		}
	}
}

// endJobsOf ends all jobs from or to the node c.Node, which has gone.
func (t *Topology) endJobsOf(c *Change, why string) {
	for _, job := range slices.Clone(t.jobs) {
		switch {
		case job.State != Running:
		case job.From == c.Node:
			t.endJob(t.Job(job.ID), c, Failed, "The source "+why)
		case job.To == c.Node:
			t.endJob(t.Job(job.ID), c, Failed, "The target "+why)
		}
	}
}

// replaceInJobs puts a replica in the place of its master, or a new process in that of the one before. It may lack the last keys of the batch,
// or decide on them again, so the batch has to be moved once more.
func (t *Topology) replaceInJobs(old, heir string) {
	for i := range t.jobs {
		job := &t.jobs[i]
		if job.State != Running {
			continue
		}
		if job.From == old {
			job.From, job.Batch = heir, nil
		}
		if job.To == old {
			job.To, job.Batch = heir, nil
		}
	}
}
