package plansync

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
)

const (
	none     = "(none)"
	maxNamed = 5 // customers or limits in a line that is about many
)

// some joins the first names, and says how many there are besides.
func some(names []string) string {
	if more := len(names) - maxNamed; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxNamed], ", "), more)
	}
	return strings.Join(names, ", ")
}

// remarks has one line for each thing that is said of customers, however many they are.
type remarks struct {
	texts     []string // in the order of their first use
	customers map[string][]customer
}

func (r *remarks) add(text string, c customer) {
	if r.customers == nil {
		r.customers = map[string][]customer{}
	}
	if r.customers[text] == nil {
		r.texts = append(r.texts, text)
	}
	r.customers[text] = append(r.customers[text], c)
}

// each passes on every text with the line of its first customer, and the names of all.
func (r *remarks) each(visit func(text string, line int, names []string)) {
	for _, text := range r.texts {
		var names []string
		for _, c := range r.customers[text] {
			names = append(names, quote(c.id))
		}
		visit(text, r.customers[text][0].line, names)
	}
}

func (r *remarks) printAsWarnings(w io.Writer) {
	r.each(func(text string, _ int, names []string) { fmt.Fprintf(w, "warning: %s: %s\n", some(names), text) })
}

func (r *remarks) printAsRefusals(w io.Writer) {
	r.each(func(text string, line int, names []string) {
		verb := "were"
		if len(names) == 1 {
			verb = "was"
		}
		fmt.Fprintln(w, faultAt(line, "%s %s refused: %s", some(names), verb, text))
	})
}

// printChanges lists each customer's changes, and below them what they cost.
func printChanges(w io.Writer, differences []difference) {
	for _, d := range differences {
		for _, c := range d.changes {
			fmt.Fprintf(w, "%q: %s %s -> %s\n", c.customer.id, c.kind, cmp.Or(c.from, none), cmp.Or(c.to, none))
		}
		for _, c := range d.costs {
			fmt.Fprintf(w, "  %s of %s: %s -> %s\n", costNames[c.kind].one, c.limit, c.before, c.after)
		}
	}
}

// printCosts counts the customers who have each kind of cost, in all and for the commonest limits.
func printCosts(w io.Writer, differences []difference) {
	for kind := range costKinds {
		customers, byLimit := 0, map[string]int{}
		for _, d := range differences {
			has := 0
			for _, c := range d.costs {
				if c.kind == kind {
					has = 1
					byLimit[c.limit]++
				}
			}
			customers += has
		}
		limits := slices.SortedFunc(maps.Keys(byLimit), func(a, b string) int { return cmp.Or(byLimit[b]-byLimit[a], cmp.Compare(a, b)) })
		for i, limit := range limits {
			limits[i] = fmt.Sprintf("%s: %d", limit, byLimit[limit])
		}
		if fmt.Fprintf(w, "%s: %d", costNames[kind].all, customers); customers > 0 {
			fmt.Fprintf(w, " (%s)", some(limits))
		}
		fmt.Fprintln(w)
	}
}
