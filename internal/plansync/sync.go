package plansync

import (
	"cmp"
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
	// DryRun lists the changes instead of making them.
	DryRun bool
	// Out gets the summary and that list, and Errors a line for each fault and each refusal.
	Out, Errors io.Writer
}

// A change is a difference between the file and the server.
type change struct {
	customer       customer
	kind, from, to string
}

// A tally has the lines of the customers that differed, and of those that were refused.
type tally struct {
	changed, refused map[int]bool
	errors           io.Writer
}

func (t *tally) refuse(c customer, err error) {
	fmt.Fprintln(t.errors, faultAt(c.line, "%q was refused: %v", c.id, err))
	t.refused[c.line] = true
	delete(t.changed, c.line)
}

// Run makes the server match the content of a file. It fails if the server refuses any customer, or cannot save.
func (s Sync) Run(content []byte) error {
	var t *table
	text, err := decode(content)
	if err == nil {
		t, err = readTable(text)
	}
	if err != nil {
		return s.reject(err)
	}
	client, err := s.Connect()
	if err != nil {
		return fmt.Errorf("cannot connect: %w", err)
	}
	defer client.Close()
	target, err := openServer(client)
	if err != nil {
		return err
	}
	l, err := t.customers(target.plans)
	if err != nil {
		return s.reject(err)
	}
	return s.apply(target, l)
}

func (s Sync) reject(faults error) error {
	fmt.Fprintln(s.Errors, faults)
	return errors.New("the file has faults, so nothing was changed")
}

func (s Sync) apply(target *server, l list) error {
	t := &tally{map[int]bool{}, map[int]bool{}, s.Errors}
	changes, err := compare(target, l, t)
	if err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	verb := "changed"
	if s.DryRun {
		verb = "to change"
		for _, c := range changes {
			fmt.Fprintf(s.Out, "%q: %s %s -> %s\n", c.customer.id, c.kind, cmp.Or(c.from, "(none)"), cmp.Or(c.to, "(none)"))
		}
	} else if err := send(target, changes, t); err != nil {
		return fmt.Errorf("the sync broke off, and is safe to repeat: %w", err)
	}
	fmt.Fprintf(s.Out, "%d customers (%s): %d %s, %d unchanged, %d refused\n", len(l.customers), strings.Join(l.kinds, ", "),
		len(t.changed), verb, len(l.customers)-len(t.changed)-len(t.refused), len(t.refused))
	if len(t.refused) > 0 {
		return fmt.Errorf("the server refused %d of the customers", len(t.refused))
	}
	if s.DryRun {
		return nil
	}
	return target.confirm(l.customers)
}

func compare(target *server, l list, t *tally) (changes []change, err error) {
	command := func(c customer) rueidis.Completed { return target.usage(c.id) }
	err = pipeline(target, l.customers, command, func(c customer, reply rueidis.RedisResult) error {
		usage, err := reply.AsMap()
		if err != nil {
			t.refuse(c, err)
			return nil
		}
		for i, kind := range l.kinds {
			if from := lasting(usage, kind); from != c.values[i] {
				if _, isKnown := usage[kind]; !isKnown {
					return faultAt(c.line, "the server of %s is too old for a %s: upgrade all nodes first", quote(c.id), kind)
				}
				t.changed[c.line], changes = true, append(changes, change{c, kind, from, c.values[i]})
			}
		}
		return nil
	})
	return changes, err
}

func send(target *server, changes []change, t *tally) error {
	command := func(c change) rueidis.Completed { return target.assign(c.customer.id, c.kind, c.to) }
	return pipeline(target, changes, command, func(c change, reply rueidis.RedisResult) error {
		if err := reply.Error(); err != nil {
			t.refuse(c.customer, fmt.Errorf("%s: %w", c.kind, err))
		}
		return nil
	})
}
