package plansync

import (
	"bytes"
	"cmp"
	"encoding/csv"
	"errors"
	"io"
	"regexp"
	"slices"
	"strings"
)

// maxTitleLines is how many lines may stand above the header. It bounds the search in a file without one.
const maxTitleLines = 100

// maxHeaderBytes is how far the search reads beyond those lines, for a header with line breaks in its cells.
const maxHeaderBytes = 32 << 10

// maxStartBytes ends the search among long lines, each of which it reads several times.
const maxStartBytes = 1 << 20

// A row is a record of the file, with its cells trimmed.
type row struct {
	line  int
	cells []string
}

// A table is a CSV file, taken apart at its header.
type table struct {
	above     []row
	rows      recordList     // those below the header, as entries
	last      row            // of those, with all its cells
	malformed int            // how many of those have a fault
	header    row            // without empty cells at its end
	columns   map[string]int // the position of each role that has a column
	unended   bool           // the last row has no line end

	wrapsNumbers bool // a long number among the IDs is protected from spreadsheets, so its zeros are no sign of rounding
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

// jsonStart matches an object, or an array of objects or arrays, but no title in brackets.
var jsonStart = regexp.MustCompile(`^\s*((\[\s*)?\{\s*"[^"]*"\s*:|\[\s*\[\s*"|\[\s*\]\s*$)`)

// readTable reads a file to its end, or to a fault. A fault of the encoding comes first, since it explains any other.
func readTable(file *source, given Columns, g *guard) (*table, error) {
	text := newDecoder(file)
	t, err := findTable(&rowLimiter{text: text, guard: g, separators: ",;\t|"}, given)
	if err = cmp.Or(text.finish(), err); err != nil {
		return nil, err
	}
	t.unended = len(text.lineStart) > 0
	return t, nil
}

// readStart returns the part of a text in which the header must be.
func readStart(text io.Reader) (string, error) {
	var start bytes.Buffer
	for lines := 0; ; {
		n, err := start.ReadFrom(io.LimitReader(text, maxHeaderBytes))
		if err != nil {
			return "", err
		} else if n == 0 || lines > maxTitleLines || start.Len() >= maxStartBytes {
			return start.String(), nil
		}
		lines += bytes.Count(start.Bytes()[start.Len()-int(n):], []byte("\n"))
	}
}

// findTable finds the header, which also shows the separator, and reads the rows on both sides of it.
func findTable(in *rowLimiter, given Columns) (*table, error) {
	text, err := readStart(in)
	if err != nil {
		return nil, err
	}
	if jsonStart.MatchString(text) {
		return nil, errors.New("this is JSON, and the sync takes CSV: export the file with a header such as id,plan,cycle")
	}
	if named := separatorLine.FindStringSubmatch(text); named != nil {
		in.separators = named[1]
	}
	// A title that happens to have usual names must not take the place of a header with our own.
	for _, isHeader := range []func([]string) bool{hasOwnNames, given.isHeader} {
		rest := text
		for line := 1; line <= maxTitleLines+1 && rest != ""; line++ {
			for _, separator := range in.separators {
				if cells, _ := newReader(strings.NewReader(rest), separator).Read(); rest[0] != '\n' && isHeader(trimAll(cells)) {
					in.text, in.separators = io.MultiReader(strings.NewReader(rest), in.text), string(separator)
					in.restartAfter(line - 1)
					return split(text[:len(text)-len(rest)], in, line, separator, given)
				}
			}
			_, rest, _ = strings.Cut(rest, "\n")
		}
	}
	first, _, _ := strings.Cut(strings.TrimSpace(text), "\n")
	return nil, errors.New("found no header: a row must name the column id, and plan or cycle, as in id,plan,cycle; " +
		"give other names as in --column id=NAME --column plan=NAME; the file begins with " + quote(first))
}

func split(title string, body *rowLimiter, headerLine int, separator rune, given Columns) (*table, error) {
	t, g := &table{}, body.guard
	loose := newReader(strings.NewReader(title), separator)
	loose.LazyQuotes = true // with which no text is an error
	readRows(loose, 1, func(r row) error {
		if !isEmpty(r.cells) {
			t.above = append(t.above, r)
		}
		return nil
	})
	rows := newReader(body, separator)
	err := readRows(rows, headerLine, func(r row) error {
		body.startRowAfter(r.line, rows.InputOffset())
		switch {
		case isEmpty(r.cells):
		case t.header.cells == nil:
			if err := t.setHeader(r, given); err != nil {
				return faultAt(headerLine, "%v", err)
			}
		default:
			t.add(r, g)
		}
		return g.checkFileSize(r.line)
	})
	switch {
	case err != nil:
		return nil, err
	case int64(t.rows.count) < g.file.rows:
		return nil, g.refuseFile()
	}
	return t, nil
}

func (t *table) setHeader(r row, given Columns) (err error) {
	for r.cells[len(r.cells)-1] == "" {
		r.cells = r.cells[:len(r.cells)-1]
	}
	t.header = r
	t.columns, err = given.choose(r.cells)
	return err
}

// add keeps what the sync needs of a row. Once a row has not fitted, the rest are only counted, so
// that the error can say what the whole file needs.
func (t *table) add(r row, g *guard) {
	t.last = r
	if slices.EqualFunc(r.cells[:min(len(r.cells), len(t.header.cells))], t.header.cells, strings.EqualFold) {
		return // the header of a further file that was appended
	}
	e := t.entry(r)
	if e.fault != "" {
		t.malformed++
		if t.malformed > maxFaults {
			e.fault = "not shown"
		}
	} else if isLongNumber(e.id) && e.id != t.cell(r, idColumn) {
		t.wrapsNumbers = true
	}
	hasAll := int64(t.rows.count) == g.file.rows
	g.file.add(e.id, e.plan, e.cycle, e.zone)
	if hasAll && g.fitsFile() && g.step() == nil {
		e.addTo(&t.rows)
		g.keptBytes = g.file.bytesInSync()
	}
}

func newReader(text io.Reader, separator rune) *csv.Reader {
	r := csv.NewReader(text)
	// Trimming would take an empty cell between two tabs for padding.
	r.Comma, r.FieldsPerRecord, r.TrimLeadingSpace = separator, -1, separator != '\t' && separator != ' '
	return r
}

func readRows(r *csv.Reader, firstLine int, visit func(row) error) error {
	for {
		cells, err := r.Read()
		if err == io.EOF {
			return nil
		} else if bad, ok := errors.AsType[*csv.ParseError](err); ok {
			return faultAt(firstLine+bad.StartLine-1, `cell %d has a stray or unclosed quote: `+
				`put quotes around the whole cell, and double those inside it, as in "a ""b"" c"`, len(cells)+1)
		} else if err != nil {
			return err
		}
		line, _ := r.FieldPos(0)
		if err := visit(row{firstLine + line - 1, trimAll(cells)}); err != nil {
			return err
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
