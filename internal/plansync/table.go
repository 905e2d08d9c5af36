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
	header      row  // in lower case, and without empty cells at its end
	unended     bool // the last row has no line end
}

// column returns the position of a column, or -1.
func (t *table) column(name string) int { return slices.Index(t.header.cells, name) }

var separatorLine = regexp.MustCompile(`(?i)^"?sep=([^"\n])`)

// readTable finds the header, which also shows the separator, and reads the rows on both sides of it.
func readTable(text string) (*table, error) {
	separators := ",;\t|"
	if named := separatorLine.FindStringSubmatch(text); named != nil {
		separators = named[1]
	}
	rest := text
	for line := 1; line <= maxTitleLines+1 && rest != ""; line++ {
		for _, separator := range separators {
			if cells, _ := newReader(rest, separator).Read(); rest[0] != '\n' && isHeader(cells) {
				return split(text[:len(text)-len(rest)], rest, line, separator)
			}
		}
		_, rest, _ = strings.Cut(rest, "\n")
	}
	first, _, _ := strings.Cut(strings.TrimSpace(text), "\n")
	return nil, errors.New("found no header: a row must name the column id, and plan or cycle, as in id,plan,cycle; " +
		"the file begins with " + quote(first))
}

func isHeader(cells []string) bool {
	has := func(name string) bool {
		return slices.ContainsFunc(cells, func(cell string) bool { return strings.EqualFold(trim(cell), name) })
	}
	return has(idColumn) && (has(planColumn) || has(cycleColumn))
}

func split(title, body string, headerLine int, separator rune) (*table, error) {
	t := &table{unended: !strings.HasSuffix(body, "\n")}
	loose := newReader(title, separator)
	loose.LazyQuotes = true // with which no text is an error
	t.above, _ = readRows(loose, 1)
	rows, err := readRows(newReader(body, separator), headerLine)
	if err != nil {
		return nil, err
	}
	t.header, t.rows = rows[0], rows[1:]
	names := t.header.cells
	for names[len(names)-1] == "" {
		names = names[:len(names)-1]
	}
	for i := range names {
		names[i] = strings.ToLower(names[i])
		if slices.Contains([]string{idColumn, planColumn, cycleColumn}, names[i]) && slices.Contains(names[:i], names[i]) {
			return nil, faultAt(headerLine, "two columns are called %s: rename one", names[i])
		}
	}
	t.header.cells = names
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
		for i := range cells {
			cells[i] = trim(cells[i])
		}
		if line, _ := r.FieldPos(0); !isEmpty(cells) {
			rows = append(rows, row{firstLine + line - 1, cells})
		}
	}
}

func isEmpty(cells []string) bool {
	return !slices.ContainsFunc(cells, func(cell string) bool { return cell != "" })
}
