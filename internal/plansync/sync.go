package plansync

import (
	"errors"
	"fmt"
	"io"
	"strings"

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
	// MaxChanges, unless it is nil, is how many customers may change. If more would, none does.
	MaxChanges *int
	// Out gets the columns, that list, the costs and a summary. Errors gets a line for each fault, and
	// for each kind of warning and of refusal.
	Out, Errors io.Writer
}

// Run makes the server match the content of a file. It fails if the server refuses any customer, or cannot save.
func (s Sync) Run(content []byte) error {
	var t *table
	text, err := decode(content)
	if err == nil {
		t, err = readTable(text, s.Columns)
	}
	if err != nil {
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
	l, err := t.customers(target.file.Plans)
	if err != nil && !hasOwnNames(t.header.cells) {
		return fmt.Errorf("%w (if a column is misread, name another or none, as in --column cycle=)", s.reject(err))
	} else if err != nil {
		return s.reject(err)
	}
	return s.apply(&run{target: target, list: l, refused: map[int]bool{}})
}

func (s Sync) reject(faults error) error {
	fmt.Fprintln(s.Errors, faults)
	return errors.New("the file has faults, so nothing was changed")
}

// A run is what a sync has found out so far.
type run struct {
	target             *server
	list               list
	differences        []difference
	warnings, refusals remarks
	refused            map[int]bool // by line
}

func (r *run) refuse(c customer, reason string) {
	r.refusals.add(reason, c)
	r.refused[c.line] = true
}

func (s Sync) apply(r *run) error {
	if err := r.compare(); err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	if s.DryRun {
		printChanges(s.Out, r.differences)
	}
	printCosts(s.Out, r.differences)
	r.warnings.printAsWarnings(s.Errors)

	total := len(r.list.customers)
	unchanged := total - len(r.differences) - len(r.refused)
	isTooMuch, verb := s.MaxChanges != nil && len(r.differences) > *s.MaxChanges, "to change"
	var changes []change
	if !s.DryRun && !isTooMuch {
		for _, d := range r.differences {
			changes = append(changes, d.changes...)
		}
		if err := r.send(changes); err != nil {
			return err
		}
		verb = "changed"
	}
	r.refusals.printAsRefusals(s.Errors)
	fmt.Fprintf(s.Out, "%d customers (%s): %d %s, %d unchanged, %d refused\n", total, strings.Join(r.list.kinds, ", "),
		total-unchanged-len(r.refused), verb, unchanged, len(r.refused))
	switch {
	case isTooMuch:
		return fmt.Errorf("nothing was changed: %d of the customers would change, and --max-changes allows %d", len(r.differences), *s.MaxChanges)
	case len(r.refused) > 0:
		return fmt.Errorf("the server refused %d of the customers", len(r.refused))
	case s.DryRun:
		return nil
	}
	return r.target.confirmSaved(r.list, changes)
}

// compare reads every customer, and changes none.
func (r *run) compare() error {
	e := estimator{file: r.target.file, known: map[string][]cost{}}
	return pipeline(r.target, r.list.customers, r.target.usage, func(c customer, reply rueidis.RedisResult) error {
		usage, err := reply.AsMap()
		if err != nil {
			r.refuse(c, err.Error())
			return general(err)
		}
		has := assignmentsIn(usage)
		changes, warnings := r.list.changesFor(c, has)
		for _, change := range changes {
			if _, isKnown := usage[change.kind]; !isKnown {
				return faultAt(c.line, "the server of %s is too old for a %s: upgrade all nodes first", quote(c.id), change.kind)
			}
		}
		for _, warning := range warnings {
			r.warnings.add(warning, c)
		}
		if changes != nil {
			r.differences = append(r.differences, difference{changes, e.costs(has, applied(has, changes))})
		}
		return nil
	})
}

func (r *run) send(changes []change) error {
	accepted := 0
	err := pipeline(r.target, changes, r.target.assign, func(c change, reply rueidis.RedisResult) error {
		switch err := reply.Error(); {
		case err == nil:
			accepted++
		case general(err) != nil:
			return general(err)
		case c.kind == planColumn && c.to == "" && strings.HasPrefix(err.Error(), "syntax error"):
			r.refuse(c.customer, "plan: the server is too old to remove only a lasting plan: upgrade all nodes, and sync again")
		default:
			r.refuse(c.customer, c.kind+": "+err.Error())
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("the sync broke off with %d of %d commands confirmed, and is safe to repeat: %w", accepted, len(changes), err)
	}
	return nil
}
