package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
)

// A table is a set of rows that are measured side by side.
type table struct {
	title    string
	columns  []string // the names of the figures to print
	compared int      // ratios are taken of so many of the first columns
	rows     []*row
}

// A row is one thing to measure, usually a kind of call on a server.
type row struct {
	name   string
	beside []string // the rows to which its ratios are taken, if the table has them
	turn   func(context.Context) (figures, error)
	rounds []figures
}

// figures are what one turn has measured, by the names of the columns.
type figures map[string]float64

// Columns that several modes have.
const (
	cpuColumn  = "CPU µs a call"
	rateColumn = "calls a second"
	busyColumn = "% of a core"
)

// cpuFigures returns the figures of calls that took some CPU time while some time elapsed.
func cpuFigures(calls int64, cpu, elapsed time.Duration) figures {
	return figures{
		cpuColumn:  micros(cpu) / float64(calls),
		rateColumn: float64(calls) / elapsed.Seconds(),
		busyColumn: 100 * float64(cpu) / float64(elapsed),
	}
}

func micros(d time.Duration) float64 { return float64(d) / float64(time.Microsecond) }

func (t *table) add(name string, turn func(context.Context) (figures, error), beside ...string) {
	t.rows = append(t.rows, &row{name: name, beside: beside, turn: turn})
}

// find returns the row of that name, or nil.
func (t *table) find(name string) *row {
	if i := slices.IndexFunc(t.rows, func(r *row) bool { return r.name == name }); i >= 0 {
		return t.rows[i]
	}
	return nil
}

// compare gives each row of the table a turn in each round, and adds the table to the report. Each round
// begins with another row, so that a slow minute of the machine affects all of them.
func (b *bench) compare(ctx context.Context, t *table, rounds int) error {
	if len(t.rows) == 0 {
		return nil
	}
	for round := range rounds {
		fmt.Fprintf(b.progress, "%s: round %d of %d\n", t.title, round+1, rounds)
		for i := range t.rows {
			r := t.rows[(round+i)%len(t.rows)]
			measured, err := r.turn(ctx)
			if err != nil {
				return fmt.Errorf("%s: %w", r.name, err)
			}
			r.rounds = append(r.rounds, measured)
		}
	}
	_, err := io.WriteString(b.report, t.String())
	return err
}

// String returns the figures and the ratios in Markdown.
func (t *table) String() string {
	var text, ratios strings.Builder
	fmt.Fprintf(&text, "\n## %s; median [range] of %d rounds\n\n", t.title, len(t.rows[0].rounds))
	fmt.Fprintf(&text, "| row | %s |\n| --- |%s\n", strings.Join(t.columns, " | "), strings.Repeat(" ---: |", len(t.columns)))
	for _, r := range t.rows {
		fmt.Fprintf(&text, "| %s |", r.name)
		for _, column := range t.columns {
			fmt.Fprintf(&text, " %v |", r.spread(column))
		}
		text.WriteString("\n")
		for _, name := range r.beside {
			if other := t.find(name); other != nil && other != r {
				for _, column := range t.columns[:t.compared] {
					each, ofMeans := r.ratio(other, column)
					fmt.Fprintf(&ratios, "| %s | %s | %s | %v | %s |\n", r.name, name, column, each, format(ofMeans))
				}
			}
		}
	}
	if ratios.Len() > 0 {
		text.WriteString("\n| row | beside | figure | ratio | ratio of the means |\n| --- | --- | --- | ---: | ---: |\n")
	}
	return text.String() + ratios.String()
}

func (r *row) spread(column string) spread {
	var values []float64
	for _, measured := range r.rounds {
		values = append(values, measured[column])
	}
	return spreadOf(values)
}

// ratio compares a figure with another row's within each round, and over all rounds together. The second
// suits a cost that only some rounds have, such as a rewrite, which a median counts in all rounds or in none.
func (r *row) ratio(other *row, column string) (each spread, ofMeans float64) {
	var ratios []float64
	var sum, otherSum float64
	for round, measured := range r.rounds {
		ours, theirs := measured[column], other.rounds[round][column]
		ratios, sum, otherSum = append(ratios, ours/theirs), sum+ours, otherSum+theirs
	}
	return spreadOf(ratios), sum / otherSum
}

// spread is the median and the range of a figure over the rounds.
type spread struct{ median, min, max float64 }

// spreadOf panics if there are no values. For an even number of them, the median is the mean of the two in the middle.
func spreadOf(values []float64) spread {
	sorted := slices.Sorted(slices.Values(values))
	upper, lower := len(sorted)/2, (len(sorted)-1)/2
	return spread{(sorted[lower] + sorted[upper]) / 2, sorted[0], sorted[len(sorted)-1]}
}

func (s spread) String() string {
	if s.min == s.max {
		return format(s.median)
	}
	return fmt.Sprintf("%s [%s..%s]", format(s.median), format(s.min), format(s.max))
}

// format gives three significant digits, or all those before the point.
func format(figure float64) string {
	if figure >= 100 {
		return fmt.Sprintf("%.0f", figure)
	}
	return fmt.Sprintf("%.3g", figure)
}
