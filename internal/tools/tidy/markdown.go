package tidy

import (
	"cmp"
	"fmt"
	"go/ast"
	"iter"
	"path"
	"regexp"
	"strings"
)

// compatibilityPath is the document that says where cellserver agrees with redis-cell and Redis, and where it does not.
const compatibilityPath = "compat_test/CLAIMS.md"

var (
	claimID     = regexp.MustCompile(`^[A-Z]+-[0-9]+$`)
	namedTest   = regexp.MustCompile("^`((?:Test|Benchmark)[^`/]*)(/[^`]+)?`$")
	tableRule   = regexp.MustCompile(`^[|:\- ]+$`)
	inlineCode  = regexp.MustCompile("`[^`]*`")
	link        = regexp.MustCompile(`\]\(<?([^)>\s]+)|^\[[^\]]+\]:\s+(\S+)`)
	notInAnchor = regexp.MustCompile(`[^\pL\pN _-]`)
	pageName    = regexp.MustCompile(`(?:"([^"\\]+)\\?" in |^|[^\w/])(docs/[\w/-]+\.md)(?:#([\w-]+))?`)
	scheme      = regexp.MustCompile(`^[a-z][a-z0-9+.-]*:`)
)

// checkCompat ties claims to tests: every row of every table must begin with an ID and end with the test that proves it.
func checkCompat(t *tree, report report) {
	document, ok := t.contents[compatibilityPath]
	if !ok {
		report(compatibilityPath, "missing")
		return
	}
	tests := t.testNames()
	seen := map[string]bool{}
	for number, cells := range tableRows(string(document)) {
		id, test := cells[0], namedTest.FindStringSubmatch(cells[len(cells)-1])
		place := fmt.Sprintf("%s:%d", compatibilityPath, number)
		switch {
		case !claimID.MatchString(id):
			report(place, "the row's first cell is %q, not an ID like C-12", id)
		case seen[id]:
			report(place, "%s is taken", id)
		case test == nil:
			report(place, "%s ends without the name of a test or benchmark in backticks", id)
		case !tests[test[1]]:
			report(place, "%s names %s, and there is no such test", id, test[1])
		}
		seen[id] = true
	}
	if len(seen) == 0 {
		report(compatibilityPath, "no table with claims")
	}
}

// testNames returns the names of the tree's test functions.
func (t *tree) testNames() map[string]bool {
	names := map[string]bool{}
	for _, file := range t.goFiles {
		for _, declaration := range file.syntax.Decls {
			if function, ok := declaration.(*ast.FuncDecl); ok && file.isTest && function.Recv == nil {
				names[function.Name.Name] = true
			}
		}
	}
	return names
}

// tableRows yields the line number and the cells of each row in a Markdown text's tables, without their heads.
func tableRows(text string) iter.Seq2[int, []string] {
	return func(yield func(int, []string) bool) {
		inBody := false
		for number, line := range prose(text) {
			isRow := strings.HasPrefix(line, "|")
			isRule := isRow && tableRule.MatchString(line)
			if inBody && isRow && !isRule && !yield(number, splitRow(line)) {
				return
			}
			inBody = isRow && (inBody || isRule)
		}
	}
}

// splitRow splits a table row at its bars, except escaped ones.
func splitRow(line string) []string {
	const escapedBar = "\x00"
	line = strings.ReplaceAll(strings.TrimSpace(line), `\|`, escapedBar)
	cells := strings.Split(strings.Trim(line, "|"), "|")
	for i, cell := range cells {
		cells[i] = strings.ReplaceAll(strings.TrimSpace(cell), escapedBar, "|")
	}
	return cells
}

// prose yields the numbers and texts of the lines outside fenced code.
func prose(text string) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		inFence := false
		number := 0
		for line := range strings.Lines(text) {
			number++
			if strings.HasPrefix(strings.TrimSpace(line), "```") {
				inFence = !inFence
			} else if !inFence && !yield(number, strings.TrimRight(line, "\r\n")) {
				return
			}
		}
	}
}

// checkLinks follows the relative links in all Markdown files, to their headings too. Links with a scheme would need the network.
func checkLinks(t *tree, report report) {
	for _, name := range t.paths {
		checkPageNames(t, name, report)
		if path.Ext(name) != ".md" {
			continue
		}
		for number, line := range prose(string(t.contents[name])) {
			for _, match := range link.FindAllStringSubmatch(inlineCode.ReplaceAllString(line, ""), -1) {
				target, fragment, _ := strings.Cut(match[1]+match[2], "#")
				if scheme.MatchString(target) {
					continue
				}
				file := name
				if target != "" {
					file = path.Join(path.Dir(name), target)
				}
				place := fmt.Sprintf("%s:%d", name, number)
				if content, exists := t.contents[file]; !exists && !t.folders[file] {
					report(place, "the link to %s leads nowhere", target)
				} else if fragment != "" && path.Ext(file) == ".md" && !hasHeading(string(content), fragment) {
					report(place, "%s has no heading for #%s", file, fragment)
				}
			}
		}
	}
}

// checkPageNames looks for the pages of the manual that a file names in plain text, as error messages,
// alerts and comments do. A heading is named by its anchor, or in quotes before the word "in". Tests may make names
// up, and their data may be from an old release.
func checkPageNames(t *tree, name string, report report) {
	if strings.HasSuffix(name, "_test.go") || strings.Contains(name, "/testdata/") {
		return
	}
	for i, line := range strings.Split(string(t.contents[name]), "\n") {
		if !strings.Contains(line, "docs/") {
			continue
		}
		for _, match := range pageName.FindAllStringSubmatch(link.ReplaceAllString(line, ""), -1) {
			page, anchor := match[2], cmp.Or(match[3], anchorOf(match[1]))
			place := fmt.Sprintf("%s:%d", name, i+1)
			if content, exists := t.contents[page]; !exists {
				report(place, "there is no page %s", page)
			} else if anchor != "" && !hasHeading(string(content), anchor) {
				report(place, "%s has no heading for #%s", page, anchor)
			}
		}
	}
}

// hasHeading reports whether a page has a heading with that anchor.
func hasHeading(page, anchor string) bool {
	for _, line := range prose(page) {
		if title := strings.TrimLeft(line, "#"); title != line && anchorOf(title) == anchor {
			return true
		}
	}
	return false
}

// anchorOf derives a heading's anchor as GitHub does.
func anchorOf(title string) string {
	return strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(strings.TrimSpace(title)), ""), " ", "-")
}
