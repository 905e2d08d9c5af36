package replay

import (
	"cmp"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/term"
	"github.com/cellserver/cellserver/internal/policy/describe"
)

// A section is a sentence and its tables, for the terminal and for the page.
type section struct {
	title  string
	tables []table
}

// A table is as term.Table takes it.
type table struct {
	header []string
	rows   [][]string
}

func (t *table) add(cells ...string) { t.rows = append(t.rows, cells) }

var number = describe.Number

func (r *report) WriteText(out io.Writer) {
	for _, warning := range r.Warnings {
		term.Paragraph(out, "Warning: ", warning)
		fmt.Fprintln(out)
	}
	for _, line := range r.summary() {
		term.Paragraph(out, "", line)
	}
	sections := r.sections()
	if r.Peaks != nil {
		sections = slices.Insert(sections, 0, r.histogram())
	}
	for _, s := range append(r.readings(), sections...) {
		fmt.Fprintln(out)
		term.Paragraph(out, "", s.title)
		for i, t := range s.tables {
			if i > 0 {
				fmt.Fprintln(out)
			}
			term.Table(out, t.header, t.rows)
		}
	}
	term.Notes(out, r.Notes[len(r.Warnings):])
}

func (r *report) summary() []string {
	by := ""
	if r.By != "" {
		by = ", by " + r.By
	}
	lines := []string{
		fmt.Sprintf("%s from %s%s (%s)", describe.Plural(r.Calls, "call"), describe.Plural(r.Callers, "caller"), by, r.Format),
		fmt.Sprintf("%s to %s UTC", r.From.Format(time.DateTime), r.To.Format(time.DateTime)),
	}
	if r.Unselected > 0 {
		lines = append(lines, "Left out "+describe.Plural(r.Unselected, "line")+" with another method, path or command")
	}
	for _, skip := range r.Skips {
		lines = append(lines, "Skipped "+skip.String())
	}
	return lines
}

// readings shows how the files were read.
func (r *report) readings() (all []section) {
	for _, reading := range r.Readings {
		file := describe.Name(filepath.Base(reading.File))
		if len(r.Readings) > 1 {
			file = describe.Name(reading.File) + " (" + reading.Format + ")"
		}
		title := fmt.Sprintf("What was read from line %d of %s", reading.Line, file)
		if reading.Wrappings != nil {
			title += ", after taking off " + strings.Join(reading.Wrappings, " and ")
		}
		if reading.Files > 1 {
			title += ", and likewise from " + describe.Plural(reading.Files-1, "other file")
		}
		t := table{header: []string{"ROLE", "FIELD", "VALUE"}}
		for _, f := range reading.Fields {
			t.add(f.Role, cmp.Or(f.Field, "(none)"), f.Value)
		}
		all = append(all, section{title + ":", []table{t}})
	}
	return all
}

func (r *report) sections() (all []section) {
	if r.Peaks != nil {
		return []section{r.busiest(), r.suggestions()}
	}
	for _, o := range r.Rules {
		all = append(all, r.verdict(o))
	}
	return all
}

// histogram has a row for each range of peaks that a caller is in, and a bar for each period.
func (r *report) histogram() section {
	t := table{header: []string{">PEAK UP TO", ">SECOND", "", ">MINUTE", "", ">HOUR", "", ">DAY", ""}}
	bounds := []int64{-1}
	for power := int64(1); bounds[len(bounds)-1] < r.Peaks[len(r.Peaks)-1].Max; power *= 10 {
		bounds = append(bounds, power, 3*power)
	}
	const gaps = 4 // around a number
	labelWidth := max(len("PEAK UP TO"), len(number(bounds[len(bounds)-1])))
	width := max(1, (term.Width-labelWidth)/len(periods)-gaps-max(len("SECOND"), len(number(r.Callers))))
	for i, bound := range bounds[1:] {
		row, total := []string{number(bound)}, int64(0)
		for _, s := range r.Peaks {
			if n := countAbove(s.sorted, bounds[i]) - countAbove(s.sorted, bound); n > 0 {
				row, total = append(row, number(n), bar(n, r.Callers, width)), total+n
			} else {
				row = append(row, "", "")
			}
		}
		if total > 0 {
			t.add(row...)
		}
	}
	return section{"Callers by their peak in a second, a minute, an hour and a day:", []table{t}}
}

// bar draws a part above 0 in eighths of a column.
func bar(part, whole int64, width int) string {
	eighths := int((part*int64(width)*8 - 1) / whole)
	return strings.Repeat("█", eighths/8) + string([]rune("▏▎▍▌▋▊▉█")[eighths%8])
}

func (r *report) busiest() section {
	t := table{header: []string{"CALLER", ">CALLS", ">SECOND", ">MINUTE", ">HOUR", ">DAY"}}
	for _, c := range r.Busiest {
		t.add(c.Caller, number(c.Calls), number(c.Peaks[0]), number(c.Peaks[1]), number(c.Peaks[2]), number(c.Peaks[3]))
	}
	return section{"The busiest callers, and their peaks:", []table{t}}
}

func (r *report) suggestions() section {
	t := table{header: []string{"SPARES", "RULE", "CL.THROTTLE", ">REFUSED CALLERS", ">REFUSED CALLS"}}
	for _, o := range r.Rules {
		t.add(o.Spares, o.Rule, o.Throttle, number(o.RefusedCallers), number(o.RefusedCalls))
	}
	return section{fmt.Sprintf("Rules that spare most callers, or all, with headroom for %d%% more traffic:", *r.Headroom), []table{t}}
}

func (r *report) verdict(o outcome) section {
	s := section{title: o.Rule + " would refuse nobody."}
	if o.RefusedCalls > 0 {
		s.title = fmt.Sprintf("%s would refuse %s (%s) of %s (%s):", o.Rule, describe.Plural(o.RefusedCalls, "call"),
			percent(o.RefusedCalls, r.Calls), describe.Plural(o.RefusedCallers, "caller"), percent(o.RefusedCallers, r.Callers))
		t := table{header: []string{"HIT HARDEST", ">CALLS", ">REFUSED", "FIRST REFUSAL"}}
		for _, c := range o.HardestHit {
			t.add(c.Caller, number(c.Calls), number(c.RefusedCalls), c.FirstRefusal.Format(time.DateTime))
		}
		s.tables = append(s.tables, t)
	}
	if o.Limits != nil {
		t := table{header: []string{"OVER THE LIMIT", ">CALLS", ">CALLERS"}}
		for _, l := range o.Limits {
			t.add(l.label(), number(l.Calls), number(l.Callers))
		}
		s.tables = append(s.tables, t)
	}
	return s
}
