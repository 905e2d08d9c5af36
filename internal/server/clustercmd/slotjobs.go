package clustercmd

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/internal/server/serverid"
	"github.com/cellserver/cellserver/resp"
)

// This file has CLUSTER MIGRATION, which begins, shows and cancels the jobs that move ranges of slots in the background.

// concernedJobs returns the ID of this node or its master, and the jobs from or to that node, the latest first.
func (c Call) concernedJobs() (jobs []cluster.Job, self string) {
	current, self := c.Node.Member.Map()
	if n := current.Node(self); n != nil {
		self = cmp.Or(n.Master, self)
	}
	for _, job := range current.Jobs() {
		if job.From == self || job.To == self {
			jobs = append([]cluster.Job{job}, jobs...)
		}
	}
	return jobs, self
}

// jobWords are the states of jobs in the words of Redis: where the slots leave, and where they arrive.
var jobWords = map[cluster.JobState]struct{ atSource, atTarget string }{
	cluster.Running:   {"send-bulk-and-stream", "accumulate-buffer"},
	cluster.Done:      {"completed", "completed"},
	cluster.Cancelled: {"canceled", "canceled"},
	cluster.Failed:    {"failed", "failed"},
}

// rangesText returns ranges as Redis shows them: 0-5 7-7.
func rangesText(ranges []cluster.Range) string {
	var words []string
	for _, r := range ranges {
		words = append(words, fmt.Sprintf("%d-%d", r.First, r.Last))
	}
	return strings.Join(words, " ")
}

// firstOverlap returns the first of some ranges that has slots of others.
func firstOverlap(ranges, others []cluster.Range) (first cluster.Range, overlaps bool) {
	for _, a := range ranges {
		for _, b := range others {
			if a.First <= b.Last && b.First <= a.Last {
				return a, true
			}
		}
	}
	return first, false
}

// writeFields writes names and values, each a string or an int64.
func writeFields(w *resp.Writer, fields ...any) {
	for _, field := range fields {
		if n, isNumber := field.(int64); isNumber {
			w.Int(n)
		} else {
			w.BulkString(field.(string))
		}
	}
}

// cancelJobs cancels those of the jobs that are running, and replies with how many of them had not ended by then.
func (c Call) cancelJobs(args [][]byte, w *resp.Writer, jobs []cluster.Job) {
	c.Caller.InBackground(args, w, func() func(w *resp.Writer) {
		var cancelled int64
		for _, job := range jobs {
			if job.State != cluster.Running {
				continue
			}
			if err := c.Node.Member.Change(&cluster.Change{Action: cluster.End, Job: job.ID, State: cluster.Cancelled}); err != nil {
				return func(w *resp.Writer) { w.Error(err.Error()) }
			}
			if current, _ := c.Node.Member.Map(); current.Job(job.ID) != nil && current.Job(job.ID).State == cluster.Cancelled {
				cancelled++
			}
		}
		return func(w *resp.Writer) { w.Int(cancelled) }
	})
}

// clusterMigration answers CLUSTER MIGRATION IMPORT first last [first last ...], and CANCEL and STATUS with ID id or ALL.
func clusterMigration(c Call, args [][]byte, w *resp.Writer) {
	action := args[2]
	isStatus, isCancel := argv.Is(action, "STATUS"), argv.Is(action, "CANCEL")
	byID, all := argv.Is(args[3], "ID"), argv.Is(args[3], "ALL")
	switch {
	case argv.Is(action, "IMPORT") && len(args)%2 == 1:
		c.importSlots(args, w)
		return
	case argv.Is(action, "IMPORT"), (isStatus || isCancel) && (len(args) > 5 || byID && len(args) != 5 || all && len(args) != 4):
		w.Error(resp.WrongArity("cluster|migration"))
		return
	case !isStatus && !isCancel, !byID && !all:
		w.Error("ERR unknown argument")
		return
	}
	jobs, self := c.concernedJobs()
	if byID {
		jobs = slices.DeleteFunc(jobs, func(job cluster.Job) bool { return job.ID != string(args[4]) })
	}
	if isCancel {
		c.cancelJobs(args, w, jobs)
		return
	}
	w.Array(len(jobs))
	for i := range jobs {
		writeMigration(w, &jobs[i], self)
	}
}

// writeMigration writes a job as MIGRATION STATUS shows it. There is no pause for all writes.
func writeMigration(w *resp.Writer, job *cluster.Job, self string) {
	operation, state, ended := "migrate", jobWords[job.State].atSource, int64(0)
	if job.To == self {
		operation, state = "import", jobWords[job.State].atTarget
	}
	switch {
	case job.State != cluster.Running:
		ended = job.Updated
	case job.Started == 0:
		state = "none"
	}
	w.Map(12)
	writeFields(w, "id", job.ID, "slots", rangesText(job.Slots), "source", job.From, "dest", job.To, "operation", operation, "state", state,
		"last_error", job.Why, "retries", int64(job.Retries), "create_time", job.Created, "start_time", job.Started, "end_time", ended,
		"write_pause_ms", int64(0))
}

// importSlots answers CLUSTER MIGRATION IMPORT with the job's ID.
func (c Call) importSlots(args [][]byte, w *resp.Writer) {
	slots, err := slotsOfWords(args[3:], true)
	current, self := c.Node.Member.Map()
	var from *cluster.Node
	if err == nil {
		from, err = mayImport(current, self, slots)
	}
	if err != nil {
		w.Error(err.Error())
		return
	}
	job := cluster.Job{ID: serverid.NewID(), From: from.ID, To: self, Slots: slots}
	c.changeMapAs(args, w, cluster.Change{Action: cluster.Begin, Jobs: []cluster.Job{job}}, func(w *resp.Writer) { w.BulkString(job.ID) })
}

// mayImport returns the owner of slots that a job can move here. It makes Redis's checks in Redis's order.
func mayImport(current *cluster.Topology, self string, slots []cluster.Range) (from *cluster.Node, err error) {
	if n := current.Node(self); n != nil && !n.IsMaster() {
		return nil, argv.ReplyError("ERR slot migration not allowed on replica.")
	}
	for _, job := range current.Jobs() {
		if at, overlaps := firstOverlap(slots, job.Slots); job.State == cluster.Running && overlaps {
			return nil, argv.ReplyError(fmt.Sprintf("ERR overlapping import exists for slot range: %d-%d", at.First, at.Last))
		}
	}
	from, unserved, isOne := current.OwnerOf(slots)
	switch {
	case unserved >= 0:
		return nil, argv.ReplyError(fmt.Sprintf("ERR slot has no owner: %d", unserved))
	case !isOne:
		return nil, argv.ReplyError("ERR slots belong to different source nodes")
	case from.ID == self:
		return nil, argv.ReplyError("ERR this node is already the owner of the slot range")
	}
	return from, nil
}
