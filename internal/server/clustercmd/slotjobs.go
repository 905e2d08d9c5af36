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

// This file has the commands that move ranges of slots in the background: Valkey's, said to the source, and Redis's, said to the target. Both
// begin the same jobs, and show all that concern this node or its master.

// concernedJobs returns those jobs, the latest first, and the ID of this node or its master.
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

// jobWords are the states of jobs in the words of Valkey and Redis: where the slots leave, and where they arrive.
var jobWords = map[cluster.JobState]struct{ export, imports, migrate, redisImport string }{
	cluster.Running:   {"snapshotting", "receiving-snapshot", "send-bulk-and-stream", "accumulate-buffer"},
	cluster.Done:      {"success", "success", "completed", "completed"},
	cluster.Cancelled: {"cancelled", "cancelled", "canceled", "canceled"},
	cluster.Failed:    {"failed", "failed", "failed", "failed"},
}

// rangesText returns ranges as both show them: 0-5 7-7.
func rangesText(ranges []cluster.Range) string {
	var words []string
	for _, r := range ranges {
		words = append(words, fmt.Sprintf("%d-%d", r.First, r.Last))
	}
	return strings.Join(words, " ")
}

// clusterMigrateSlots answers CLUSTER MIGRATESLOTS SLOTSRANGE first last [first last ...] NODE id [SLOTSRANGE ...].
func clusterMigrateSlots(c Call, args [][]byte, w *resp.Writer) {
	current, self := c.Node.Member.Map()
	var jobs []cluster.Job
	var err error
	if n := current.Node(self); n != nil && !n.IsMaster() {
		err = argv.ReplyError("ERR Slot migration can only be used on primary nodes.")
	}
	for words := args[2:]; len(words) > 0 && err == nil; {
		var job cluster.Job
		if job, words, err = parseSlotMigration(current, self, words); err == nil {
			err = overlap(jobs, &job)
		}
		jobs = append(jobs, job)
	}
	if err != nil {
		w.Error(err.Error())
		return
	}
	c.changeMap(args, w, cluster.Change{Action: cluster.Begin, Jobs: jobs})
}

// overlap returns an error if a job wants slots of those before it.
func overlap(jobs []cluster.Job, job *cluster.Job) error {
	for i := range jobs {
		if _, overlaps := firstOverlap(jobs[i].Slots, job.Slots); overlaps {
			return argv.ReplyError("ERR Slot ranges in migrations overlap")
		}
	}
	return nil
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

// parseSlotMigration reads one job of MIGRATESLOTS, and returns the words after it. It makes Valkey's checks in Valkey's order.
func parseSlotMigration(current *cluster.Topology, self string, words [][]byte) (job cluster.Job, rest [][]byte, err error) {
	if !isCString(words[0], "SLOTSRANGE") {
		return job, nil, argv.ErrSyntax
	}
	ranges, words, err := parseSlotRanges(current, words[1:])
	if err != nil {
		return job, nil, err
	}
	if current.Owner(ranges[0].First).ID != self {
		return job, nil, argv.ReplyError("ERR Slots are not served by this node.")
	}
	for _, other := range current.Jobs() {
		if at, overlaps := firstOverlap(ranges, other.Slots); other.State == cluster.Running && overlaps {
			return job, nil, argv.ReplyError(fmt.Sprintf("ERR I am already migrating slot %d.", at.First))
		}
	}
	if len(words) < 2 || !isCString(words[0], "NODE") {
		return job, nil, argv.ErrSyntax
	}
	id := string(words[1])
	switch to := current.Node(id); {
	case len(id) != len(self):
		return job, nil, argv.ReplyError("ERR Invalid node name: " + argv.Printed(words[1]))
	case to == nil:
		return job, nil, argv.ReplyError("ERR Unknown node name: " + argv.Printed(words[1]))
	case id == self:
		return job, nil, argv.ReplyError("ERR Target node can not be this node.")
	}
	return cluster.Job{ID: serverid.NewID(), From: self, To: id, Slots: ranges}, words[2:], nil
}

// isCString compares a word with a keyword as Valkey does, up to the first zero byte. valkey-cli 9.1
// relies on that: it sends SLOTSRANGE with its terminator.
func isCString(word []byte, keyword string) bool {
	return strings.EqualFold(argv.Printed(word), keyword)
}

// parseSlotRanges reads pairs of slots up to the first word that is no number. All slots must have the same owner.
func parseSlotRanges(current *cluster.Topology, words [][]byte) (ranges []cluster.Range, rest [][]byte, err error) {
	for len(words) > 0 {
		if _, isNumber := resp.ParseRedisInt(words[0]); !isNumber {
			break
		}
		if len(words) == 1 {
			return nil, nil, argv.ReplyError("ERR No end slot for final slot range")
		}
		first, _ := resp.ParseRedisInt(words[0])
		last, isNumber := resp.ParseRedisInt(words[1])
		switch {
		case !isNumber || !cluster.IsSlot(first) || !cluster.IsSlot(last):
			return nil, nil, errInvalidSlot
		case first > last:
			return nil, nil, argv.ReplyError(fmt.Sprintf("ERR Start slot number %d is greater than end slot number %d.", first, last))
		}
		r := cluster.Range{First: int(first), Last: int(last)}
		if before, overlaps := firstOverlap(ranges, []cluster.Range{r}); overlaps {
			return nil, nil, argv.ReplyError(fmt.Sprintf("ERR Slot range %d-%d overlaps with previous range %d-%d.", first, last, before.First, before.Last))
		}
		ranges, words = append(ranges, r), words[2:]
	}
	if len(ranges) == 0 {
		return nil, nil, argv.ReplyError("ERR No slot ranges specified")
	}
	_, unserved, isOne := current.OwnerOf(ranges)
	switch {
	case unserved >= 0:
		return nil, nil, argv.ReplyError(fmt.Sprintf("ERR Slot %d has no node served.", unserved))
	case !isOne:
		return nil, nil, argv.ReplyError("ERR Requested slots span multiple shards")
	}
	return ranges, words, nil
}

func clusterGetSlotMigrations(c Call, _ [][]byte, w *resp.Writer) {
	jobs, self := c.concernedJobs()
	w.Array(len(jobs))
	for _, job := range jobs {
		operation, state := "EXPORT", jobWords[job.State].export
		if job.To == self {
			operation, state = "IMPORT", jobWords[job.State].imports
		}
		w.Map(11)
		writeFields(w, "name", job.ID, "operation", operation, "slot_ranges", rangesText(job.Slots), "target_node", job.To, "source_node", job.From,
			"create_time", job.Created/1000, "last_update_time", job.Updated/1000, "last_ack_time", job.Updated/1000,
			"state", state, "message", job.Why, "cow_size", int64(0))
	}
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

func clusterCancelSlotMigrations(c Call, args [][]byte, w *resp.Writer) {
	jobs, self := c.concernedJobs()
	ids := runningJobs(jobs, func(job *cluster.Job) bool { return job.From == self })
	if len(ids) == 0 {
		w.Error("ERR No migrations ongoing")
		return
	}
	c.cancelJobs(args, w, ids, func(w *resp.Writer, _ int) { w.OK() })
}

func runningJobs(jobs []cluster.Job, is func(job *cluster.Job) bool) (ids []string) {
	for i := range jobs {
		if jobs[i].State == cluster.Running && is(&jobs[i]) {
			ids = append(ids, jobs[i].ID)
		}
	}
	return ids
}

// cancelJobs cancels jobs, and replies with how many of them had not ended by then.
func (c Call) cancelJobs(args [][]byte, w *resp.Writer, ids []string, reply func(w *resp.Writer, cancelled int)) {
	c.Caller.InBackground(args, w, func() func(w *resp.Writer) {
		cancelled := 0
		for _, id := range ids {
			if err := c.Node.Member.Change(&cluster.Change{Action: cluster.End, Job: id, State: cluster.Cancelled}); err != nil {
				return func(w *resp.Writer) { w.Error(err.Error()) }
			}
			if current, _ := c.Node.Member.Map(); current.Job(id) != nil && current.Job(id).State == cluster.Cancelled {
				cancelled++
			}
		}
		return func(w *resp.Writer) { reply(w, cancelled) }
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
		ids := runningJobs(jobs, func(*cluster.Job) bool { return true })
		c.cancelJobs(args, w, ids, func(w *resp.Writer, cancelled int) { w.Int(int64(cancelled)) })
		return
	}
	w.Array(len(jobs))
	for i := range jobs {
		writeMigration(w, &jobs[i], self)
	}
}

// writeMigration writes a job as MIGRATION STATUS shows it. There is no pause for all writes.
func writeMigration(w *resp.Writer, job *cluster.Job, self string) {
	operation, state, ended := "migrate", jobWords[job.State].migrate, int64(0)
	if job.To == self {
		operation, state = "import", jobWords[job.State].redisImport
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
