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
func some(names []string, total int) string {
	if more := total - maxNamed; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxNamed], ", "), more)
	}
	return strings.Join(names, ", ")
}

// remarks has one line for each thing that is said of customers, however many they are.
type remarks struct {
	inOrder []*remark // of their first use
	byText  map[string]*remark
}

type remark struct {
	text      string
	line      int      // of the first customer
	names     []string // of the first maxNamed
	customers int
}

func (r *remarks) add(text string, c customer) {
	if r.byText == nil {
		r.byText = map[string]*remark{}
	}
	m := r.byText[text]
	if m == nil {
		m = &remark{text: text, line: c.line}
		r.byText[text], r.inOrder = m, append(r.inOrder, m)
	}
	m.customers++
	if len(m.names) < maxNamed {
		m.names = append(m.names, quote(c.id))
	}
}

func (r *remarks) printAsWarnings(w io.Writer) {
	for _, m := range r.inOrder {
		fmt.Fprintf(w, "warning: %s: %s\n", some(m.names, m.customers), m.text)
	}
}

func (r *remarks) printAsRefusals(w io.Writer) {
	for _, m := range r.inOrder {
		verb := "were"
		if m.customers == 1 {
			verb = "was"
		}
		fmt.Fprintln(w, faultAt(m.line, "%s %s refused: %s", some(m.names, m.customers), verb, m.text))
	}
}

// printChanges lists a customer's changes, and below them what they cost.
func printChanges(w io.Writer, changes []change, costs []cost) {
	for _, c := range changes {
		fmt.Fprintf(w, "%q: %s %s -> %s\n", c.customer.id, c.kind, cmp.Or(c.from, none), cmp.Or(c.to, none))
	}
	for _, c := range costs {
		fmt.Fprintf(w, "  %s of %s: %s -> %s\n", costNames[c.kind].one, c.limit, c.before, c.after)
	}
}

// costTotals counts the customers who have each kind of cost, in all and for each limit.
type costTotals [costKinds]struct {
	customers int
	byLimit   map[string]int
}

// add counts one customer.
func (t *costTotals) add(costs []cost) {
	var has [costKinds]int
	for _, c := range costs {
		if t[c.kind].byLimit == nil {
			t[c.kind].byLimit = map[string]int{}
		}
		t[c.kind].byLimit[c.limit]++
		has[c.kind] = 1
	}
	for kind := range costKinds {
		t[kind].customers += has[kind]
	}
}

// print names only the commonest limits.
func (t *costTotals) print(w io.Writer) {
	for kind := range costKinds {
		customers, byLimit := t[kind].customers, t[kind].byLimit
		limits := slices.SortedFunc(maps.Keys(byLimit), func(a, b string) int { return cmp.Or(byLimit[b]-byLimit[a], cmp.Compare(a, b)) })
		for i, limit := range limits {
			limits[i] = fmt.Sprintf("%s: %d", limit, byLimit[limit])
		}
		if fmt.Fprintf(w, "%s: %d", costNames[kind].all, customers); customers > 0 {
			fmt.Fprintf(w, " (%s)", some(limits, len(limits)))
		}
		fmt.Fprintln(w)
	}
}
