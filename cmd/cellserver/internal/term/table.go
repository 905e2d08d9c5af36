package term

import (
	"fmt"
	"io"
	"slices"
	"strings"
)

// gap separates two columns.
const gap = "  "

// Table prints rows below a header. A column whose title begins with > is aligned to the right.
//
// If the table is too wide, its widest columns are narrowed. A cell that then does not fit is printed
// whole, and its row continues on the next line.
func Table(out io.Writer, header []string, rows [][]string) {
	titles := make([]string, len(header))
	for i, title := range header {
		titles[i] = strings.TrimPrefix(title, ">")
	}
	rows = append([][]string{titles}, rows...)
	widths := fit(rows)
	for _, row := range rows {
		line, start := "", 0
		for i, cell := range row {
			cell, at := Safe(cell), start
			if header[i] != titles[i] {
				at += max(0, widths[i]-columns(cell))
			}
			at = max(0, min(at, Width-columns(cell)))
			start += widths[i] + len(gap)
			if cell == "" {
				continue
			}
			if line != "" && columns(line)+len(gap) > at {
				fmt.Fprintln(out, line)
				line = ""
			}
			line += strings.Repeat(" ", at-columns(line)) + cell
		}
		fmt.Fprintln(out, line)
	}
}

// fit returns the width of each column.
func fit(rows [][]string) []int {
	widths := make([]int, len(rows[0]))
	for _, row := range rows {
		for i, cell := range row {
			widths[i] = max(widths[i], columns(Safe(cell)))
		}
	}
	total := len(gap) * (len(widths) - 1)
	for _, width := range widths {
		total += width
	}
	for ; total > Width; total-- {
		widths[slices.Index(widths, slices.Max(widths))]--
	}
	return widths
}
