package plansync

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/redis/rueidis"
)

// A Sync is one run.
type Sync struct {
	// Connect is called once the file has been read as a table.
	Connect func() (rueidis.Client, error)
	// Columns, which may be nil, come before the names that the sync knows.
	Columns Columns
	// DryRun lists the changes instead of making them.
	DryRun bool
	// MaxChanges, unless it is nil, is how many customers may change. If more would, none does. It
	// replaces the usual bound on downgrades.
	MaxChanges *int
	// Out gets the columns, that list, the costs and a summary. Errors gets a line for each fault, and
	// for each kind of warning and of refusal.
	Out, Errors io.Writer
	// Root, unless it is nil, is the file system that shows the control group whose memory limit applies.
	Root fs.FS
}

// Run makes the server match the content of a file, of which it keeps only the cells that it uses. It fails
// if the server refuses any customer, or cannot save.
func (s Sync) Run(content io.Reader) error {
	file, g := &source{file: content}, newGuard(s.Root)
	t, err := readTable(file, s.Columns, g)
	if file.failure() != nil {
		return file.failure()
	} else if err != nil {
		return s.reject(err)
	}
	fmt.Fprintln(s.Out, strings.Join(t.describeColumns(s.Columns), "\n"))
	client, err := s.Connect()
	if err != nil {
		return fmt.Errorf("cannot connect: %w", err)
	}
	defer client.Close()
	target, err := openServer(client)
	if err != nil {
		return err
	}
	l, err := t.customers(target.file.Plans, g)
	if err != nil && isShortage(err) {
		return s.reject(err)
	} else if err != nil {
		return fmt.Errorf("%w%s", s.reject(err), t.adviceOnColumns())
	}
	return s.apply(&run{target: target, list: l, guard: g})
}

func (s Sync) reject(faults error) error {
	if isShortage(faults) {
		return fmt.Errorf("nothing was changed: %w", faults)
	}
	fmt.Fprintln(s.Errors, faults)
	return errors.New("the file has faults, so nothing was changed")
}

// A run is what a sync has found out so far.
type run struct {
	target             *server
	list               list
	guard              *guard
	differences        differenceList
	commands           int    // that make the changes
	stored             volume // the customers for whom the server needs more memory
	warnings, refusals remarks
	refused            int // customers
	lastRefusedLine    int
}

// refuse counts a customer once, since the commands for one follow each other.
func (r *run) refuse(c customer, reason string) {
	r.refusals.add(reason, c)
	if c.line != r.lastRefusedLine {
		r.refused, r.lastRefusedLine = r.refused+1, c.line
	}
}

func (s Sync) apply(r *run) error {
	if err := r.compare(time.Now()); err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	downgrades := s.printDifferences(r)
	r.warnings.printAsWarnings(s.Errors)

	total, differing := r.list.customers.count, r.differences.records.count
	unchanged := total - differing - r.refused
	excess, verb := s.checkExtent(total, differing, downgrades), "to change"
	if !s.DryRun && excess == nil {
		if err := r.guard.checkFor(r.stored); err != nil {
			return fmt.Errorf("nothing was changed: %w", err)
		}
		if err := r.send(); err != nil {
			return err
		}
		verb = "changed"
	}
	r.refusals.printAsRefusals(s.Errors)
	fmt.Fprintf(s.Out, "%d customers (%s): %d %s, %d unchanged, %d refused\n", total, strings.Join(r.list.kinds, ", "),
		total-unchanged-r.refused, verb, unchanged, r.refused)
	switch {
	case excess != nil:
		return fmt.Errorf("nothing was changed: %w", excess)
	case r.refused > 0:
		return fmt.Errorf("the server refused %d of the customers", r.refused)
	case s.DryRun:
		return nil
	}
	return r.target.confirmSaved(r.list, r.differences.changes(r.list))
}

// Without MaxChanges, a sync may downgrade this part of the file's customers, or this number if that is more.
// A broken export is the likeliest cause of more downgrades.
const (
	maxDowngradePercent = 10
	harmlessDowngrades  = 10
)

// checkExtent returns an error if the sync would change too many customers.
func (s Sync) checkExtent(total, differing, downgrades int) error {
	isLargePart := downgrades*100 > total*maxDowngradePercent
	switch {
	case s.MaxChanges != nil && differing > *s.MaxChanges:
		return fmt.Errorf("%d of the customers would change, and --max-changes allows %d", differing, *s.MaxChanges)
	case s.MaxChanges == nil && isLargePart && downgrades > harmlessDowngrades:
		return fmt.Errorf("%d of the %d customers would be downgraded, which is more than %d%%: if the file is right, add --max-changes %d",
			downgrades, total, maxDowngradePercent, differing)
	}
	return nil
}

// printDifferences returns how many customers are downgraded.
func (s Sync) printDifferences(r *run) (downgrades int) {
	e := estimator{file: r.target.file, known: map[string][]cost{}}
	var totals costTotals
	for d := range r.differences.all(r.list) {
		costs := e.costs(d.has, applied(d.has, d.changes))
		totals.add(costs)
		if s.DryRun {
			printChanges(s.Out, d.changes, costs)
		}
	}
	totals.print(s.Out)
	return totals[downgrade].customers
}

// compare reads every customer, and changes none.
func (r *run) compare(now time.Time) error {
	later := postponer{file: r.target.file, now: now}
	return pipeline(r.target, r.list.all(), r.target.usage, func(c customer, reply rueidis.RedisResult) error {
		usage, err := reply.AsMap()
		if err != nil {
			r.refuse(c, err.Error())
			return cmp.Or(general(err), r.guard.step())
		}
		has := assignmentsIn(usage)
		changes, warnings := r.list.changesFor(c, has)
		cycleWaits := later.mustWait(has, changes)
		if cycleWaits {
			changes, warnings = withoutCycle(changes), append(warnings, warnPostponed)
		}
		for _, warning := range warnings {
			r.warnings.add(warning, c)
		}
		if len(changes) > 0 {
			r.differences.add(c, has, cycleWaits)
			r.commands += len(changes)
		}
		if slices.ContainsFunc(changes, func(c change) bool { return len(c.to) > len(c.from) }) {
			r.stored.add(c.id, c.values...)
		}
		return r.guard.step()
	})
}

func (r *run) send() error {
	accepted := 0
	err := pipeline(r.target, r.differences.changes(r.list), r.target.assign, func(c change, reply rueidis.RedisResult) error {
		switch err := reply.Error(); {
		case err == nil:
			accepted++
		case general(err) != nil:
			return general(err)
		default:
			r.refuse(c.customer, c.kind+": "+err.Error())
		}
		return r.guard.step()
	})
	if err != nil {
		return fmt.Errorf("the sync broke off with %d of %d commands confirmed, and is safe to repeat: %w", accepted, r.commands, err)
	}
	return nil
}
