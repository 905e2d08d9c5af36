package plansync

import (
	"encoding/csv"
	"errors"
	"io"
	"regexp"
	"slices"
	"strings"
)

// maxTitleLines is how many lines may stand above the header. It bounds the search in a file without one.
const maxTitleLines = 100

// A row is a record that is not empty, with its cells trimmed.
type row struct {
	line  int
	cells []string
}

// A table is a CSV file, taken apart at its header.
type table struct {
	above, rows []row
	header      row            // without empty cells at its end
	columns     map[string]int // the position of each role that has a column
	unended     bool           // the last row has no line end
}

// column returns the position of a role's column, or -1.
func (t *table) column(role string) int {
	if at, ok := t.columns[role]; ok {
		return at
	}
	return -1
}

// cell returns what a row has for a role, which may lack a column.
func (t *table) cell(r row, role string) string {
	if at := t.column(role); at >= 0 {
		return r.cells[at]
	}
	return ""
}

var separatorLine = regexp.MustCompile(`(?i)^"?sep=([^"\n])`)

// readTable finds the header, which also shows the separator, and reads the rows on both sides of it.
func readTable(text string, given Columns) (*table, error) {
	separators := ",;\t|"
	if named := separatorLine.FindStringSubmatch(text); named != nil {
		separators = named[1]
	}
	// A title that happens to have usual names must not take the place of a header with our own.
	for _, isHeader := range []func([]string) bool{hasOwnNames, given.isHeader} {
		rest := text
		for line := 1; line <= maxTitleLines+1 && rest != ""; line++ {
			for _, separator := range separators {
				if cells, _ := newReader(rest, separator).Read(); rest[0] != '\n' && isHeader(trimAll(cells)) {
					return split(text[:len(text)-len(rest)], rest, line, separator, given)
				}
			}
			_, rest, _ = strings.Cut(rest, "\n")
		}
	}
	first, _, _ := strings.Cut(strings.TrimSpace(text), "\n")
	return nil, errors.New("found no header: a row must name the column id, and plan or cycle, as in id,plan,cycle; " +
		"give other names as in --column id=NAME --column plan=NAME; the file begins with " + quote(first))
}

func split(title, body string, headerLine int, separator rune, given Columns) (*table, error) {
	t := &table{unended: !strings.HasSuffix(body, "\n")}
	loose := newReader(title, separator)
	loose.LazyQuotes = true // with which no text is an error
	t.above, _ = readRows(loose, 1)
	rows, err := readRows(newReader(body, separator), headerLine)
	if err != nil {
		return nil, err
	}
	t.header, t.rows = rows[0], rows[1:]
	for t.header.cells[len(t.header.cells)-1] == "" {
		t.header.cells = t.header.cells[:len(t.header.cells)-1]
	}
	if t.columns, err = given.choose(t.header.cells); err != nil {
		return nil, faultAt(headerLine, "%v", err)
	}
	return t, nil
}

func newReader(text string, separator rune) *csv.Reader {
	r := csv.NewReader(strings.NewReader(text))
	// Trimming would take an empty cell between two tabs for padding.
	r.Comma, r.FieldsPerRecord, r.TrimLeadingSpace = separator, -1, separator != '\t' && separator != ' '
	return r
}

func readRows(r *csv.Reader, firstLine int) (rows []row, err error) {
	for {
		cells, err := r.Read()
		if err == io.EOF {
			return rows, nil
		} else if bad, ok := errors.AsType[*csv.ParseError](err); ok {
			return nil, faultAt(firstLine+bad.StartLine-1, `cell %d has a stray or unclosed quote: `+
				`put quotes around the whole cell, and double those inside it, as in "a ""b"" c"`, len(cells)+1)
		} else if err != nil {
			return nil, err
		}
		if line, _ := r.FieldPos(0); !isEmpty(trimAll(cells)) {
			rows = append(rows, row{firstLine + line - 1, cells})
		}
	}
}

// trimAll trims cells in place, and returns them.
func trimAll(cells []string) []string {
	for i := range cells {
		cells[i] = trim(cells[i])
	}
	return cells
}

func isEmpty(cells []string) bool {
	return !slices.ContainsFunc(cells, func(cell string) bool { return cell != "" })
}
