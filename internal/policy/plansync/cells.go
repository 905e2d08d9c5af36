package plansync

import (
	"errors"
	"fmt"
	"iter"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/cellserver/cellserver/internal/rule/notation"
	"github.com/cellserver/cellserver/internal/sys/textfile"
)

const formatAsText = "export it again with the column formatted as text"

var (
	// textFormula is how an export keeps a spreadsheet from reformatting an ID.
	textFormula = regexp.MustCompile(`(?s)^="(([^"]|"")*)"$`)
)

// unwrap returns the text of a cell that an export has protected from spreadsheets: as a formula, or
// in quotes of its own, as the console's downloads have it.
func unwrap(cell string) (text string, isWrapped bool) {
	if formula := textFormula.FindStringSubmatch(cell); formula != nil {
		return strings.ReplaceAll(formula[1], `""`, `"`), true
	}
	if text, err := strconv.Unquote(cell); err == nil && cell[0] == '"' {
		return text, true
	}
	return cell, false
}

func parseID(cell string) (string, error) {
	id, isWrapped := unwrap(cell)
	switch invisible := textfile.Invisible(id); {
	case id == "" && cell != `""`: // as the console writes the caller whose ID is empty
		return "", errors.New("the id is empty: fill it in, or remove the row")
	case isWrapped:
		return id, nil
	case invisible != "":
		return "", fmt.Errorf("the id %s has %s: remove it", quote(cell), invisible)
	case strings.ContainsRune(cell, utf8.RuneError):
		return "", fmt.Errorf("the id %s has lost a character: export it again as UTF-8", quote(cell))
	case textfile.LooksReformatted(cell):
		return "", fmt.Errorf(`the id %s looks changed by a spreadsheet or an export: %s, or write "=""%s""" if it is right`,
			quote(cell), formatAsText, cell)
	}
	return cell, nil
}

// keptDigits is the precision of a spreadsheet's numbers.
const keptDigits = 15

func isLongNumber(id string) bool {
	return len(id) > keptDigits && strings.Trim(id, "0123456789") == ""
}

// checkRounding finds that a spreadsheet has kept only 15 digits of long numbers. One ID cannot show
// that, but so many zeros are chance in only one file of a million.
func checkRounding(customers iter.Seq[customer]) error {
	const tellingZeros = 6
	var last customer
	zeros := 0
	for c := range customers {
		if isLongNumber(c.id) {
			if strings.Trim(c.id[keptDigits:], "0") != "" {
				return nil
			}
			last, zeros = c, zeros+len(c.id)-keptDigits
		}
	}
	if zeros < tellingZeros {
		return nil
	}
	return faultAt(last.line, "the id %s, like all long numbers here, has only zeros after 15 digits, as a spreadsheet rounds them: %s",
		quote(last.id), formatAsText)
}

// isNull reports whether a cell is what a database exports for no value.
func isNull(cell string) bool { return strings.EqualFold(cell, "null") || cell == `\N` }

func parsePlan(cell string, plans []string) (string, error) {
	name, _ := unwrap(cell)
	if plan := notation.Lower(name); slices.Contains(plans, plan) {
		return plan, nil
	}
	if isNull(cell) {
		return "", nil
	}
	return "", fmt.Errorf("the server has no plan %s: leave the cell empty for no plan, or use one of %s",
		quote(cell), quote(strings.Join(plans, ", ")))
}
