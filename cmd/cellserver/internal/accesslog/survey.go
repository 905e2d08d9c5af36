package accesslog

import (
	"bytes"
	"cmp"
	"io"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/internal/policy/describe"
)

const (
	// A survey has at most so many lines, and all open files share surveyBytes for theirs.
	surveyLines, surveyBytes = 1000, 512 << 10
	// maxColumns bounds the fields of a survey, whose names clients can make up.
	maxColumns = 1000
)

// A survey has the values of each field in the next lines of a file, as one format reads them.
type survey struct {
	columns []*column
	rows    []int // the records that are still taken for requests
	lines   int   // with data, whether or not the format has read them
	unused  int   // lines that the format has read, and left out by itself
}

type column struct {
	*fieldName
	name     string
	values   [][]byte // by record; may end early
	repeated int      // values that were not the first of their record
	isQuoted bool     // the first value stands in quotes
}

// newSurvey reads the lines of a preview.
func newSurvey(in recordReader, names parsedNames) *survey {
	s, byName := &survey{}, map[string]*column{}
	for s.lines < surveyLines {
		err := in.next()
		if err == io.EOF {
			break
		} else if err != errNoData {
			s.lines++
		}
		if err == errUnselected {
			s.unused++
		}
		if err != nil {
			continue
		}
		row := len(s.rows)
		s.rows = append(s.rows, row)
		for _, f := range in.fields {
			c := byName[f.name]
			if c == nil && len(s.columns) < maxColumns {
				c = &column{fieldName: names.of(f.name), name: f.name}
				c.isQuoted = c.isPositional && bytes.Contains(in.line, []byte(`"`+string(f.value)+`"`))
				s.columns, byName[f.name] = append(s.columns, c), c
			}
			if c != nil && len(c.values) > row {
				c.repeated++
			} else if c != nil {
				c.values = append(append(c.values, make([][]byte, row-len(c.values))...), f.value)
			}
		}
	}
	return s
}

// at returns a record's value, or nil if it has none. The column may be nil.
func (c *column) at(row int) []byte {
	if c == nil || row >= len(c.values) || isAbsent(c.values[row]) {
		return nil
	}
	return c.values[row]
}

func (s *survey) countRows(holds func(row int) bool) (n int) {
	for _, row := range s.rows {
		if holds(row) {
			n++
		}
	}
	return n
}

// count returns how many of a column's values pass a check.
func (s *survey) count(c *column, check func([]byte) bool) int {
	return s.countRows(func(row int) bool { return c.at(row) != nil && check(c.values[row]) })
}

func isAny([]byte) bool { return true }

func (s *survey) isEmpty(c *column) bool { return s.count(c, isAny) == 0 }

// mostly reports whether more than half of a column's values pass a check.
func (s *survey) mostly(c *column, check func([]byte) bool) bool {
	return 2*s.count(c, check) > s.count(c, isAny)
}

func (s *survey) distinct(c *column) int {
	seen := map[string]bool{}
	for _, row := range s.rows {
		if value := c.at(row); value != nil && !seen[string(value)] {
			seen[string(value)] = true
		}
	}
	return len(seen)
}

// isConstant reports whether all rows have the same value.
func (s *survey) isConstant(c *column) bool {
	return s.distinct(c) == 1 && s.count(c, isAny) == len(s.rows)
}

// narrow keeps only the rows that have a value in one of the columns, if there are any.
func (s *survey) narrow(columns ...*column) {
	lacks := func(row int) bool {
		return !slices.ContainsFunc(columns, func(c *column) bool { return c.at(row) != nil })
	}
	if s.countRows(lacks) < len(s.rows) {
		s.rows = slices.DeleteFunc(s.rows, lacks)
	}
}

func filter(columns []*column, keep func(*column) bool) (kept []*column) {
	for _, c := range columns {
		if keep(c) {
			kept = append(kept, c)
		}
	}
	return kept
}

// named returns the columns with one of the names, the best first.
func (s *survey) named(wanted ...string) []*column {
	found := filter(s.columns, func(c *column) bool { return c.isOneOf(wanted...) })
	slices.SortStableFunc(found, func(a, b *column) int { return cmp.Compare(a.rank(wanted...), b.rank(wanted...)) })
	return found
}

// usual is like named, but returns only what a server has recorded about the request.
func (s *survey) usual(wanted ...string) []*column {
	return filter(s.named(wanted...), (*column).isRecorded)
}

// foreign is like named, but returns what seems to be about something else. It is a last resort.
func (s *survey) foreign(wanted ...string) []*column {
	return filter(s.named(wanted...), func(c *column) bool { return c.isForeign && !c.isHeader })
}

func (c *column) isRecorded() bool { return !c.isHeader && !c.isForeign }

// checked returns the columns whose values mostly pass a check, in nearly as many rows as the best's.
func (s *survey) checked(columns []*column, check func([]byte) bool) []*column {
	passed, most := map[*column]int{}, 1
	for _, c := range columns {
		if n := s.count(c, check); 2*n > s.count(c, isAny) {
			passed[c], most = n, max(most, n)
		}
	}
	return filter(columns, func(c *column) bool { return 10*passed[c] >= 9*most })
}

// fieldList returns the names of the fields for a message.
func (s *survey) fieldList() string {
	var names []string
	for _, c := range s.columns[:min(len(s.columns), maxFieldNames)] {
		names = append(names, describe.Name(c.name))
	}
	return strings.Join(names, ", ")
}
