package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
)

// This file finds the tests that read a page in docs, by the strings in their source.

// quotedPage matches a string with the end of a page's path, or with a pattern for a folder of pages.
var quotedPage = regexp.MustCompile("[\"'`][./]*([\\w/*-]+\\.md|docs/[\\w/*-]*\\*)[\"'`]")

// A testIndex describes one folder's tests. Its names are those of Go's declarations, or those of whole
// test files of Python and Node. It knows no types, so two things of one name count as one.
type testIndex struct {
	quotedBy map[string][]string // by what they quote of a page's path
	usedBy   map[string][]string
}

func indexTests(folder fs.FS) (testIndex, error) {
	x := testIndex{map[string][]string{}, map[string][]string{}}
	for _, pattern := range []string{"*_test.go", "tests/test_*.py", "test/*.test.mjs"} {
		files, _ := fs.Glob(folder, pattern) // only a wrong pattern is an error
		for _, file := range files {
			text, err := fs.ReadFile(folder, file)
			if err != nil {
				return x, err
			}
			if path.Ext(file) != ".go" {
				x.addQuotes(file, string(text))
			} else if err := x.addGoFile(file, text); err != nil {
				return x, err
			}
		}
	}
	return x, nil
}

func (x testIndex) addQuotes(name, source string) {
	for _, match := range quotedPage.FindAllStringSubmatch(source, -1) {
		x.quotedBy[match[1]] = append(x.quotedBy[match[1]], name)
	}
}

func (x testIndex) addGoFile(file string, text []byte) error {
	syntax, err := parser.ParseFile(token.NewFileSet(), file, text, parser.SkipObjectResolution)
	if err != nil {
		return err
	}
	ast.Inspect(syntax, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.FuncDecl:
			x.addDeclaration(node.Name.Name, node)
			return false
		case *ast.ValueSpec:
			for _, name := range node.Names {
				x.addDeclaration(name.Name, node)
			}
			return false
		}
		return true
	})
	return nil
}

func (x testIndex) addDeclaration(name string, declaration ast.Node) {
	for node := range ast.Preorder(declaration) {
		switch node := node.(type) {
		case *ast.Ident:
			x.usedBy[node.Name] = append(x.usedBy[node.Name], name)
		case *ast.BasicLit:
			x.addQuotes(name, node.Value)
		}
	}
}

// readersOf returns the tests that quote a page, themselves or through the helpers of their package.
func (x testIndex) readersOf(page string) (tests []string) {
	if !strings.HasPrefix(page, "docs/") {
		return nil
	}
	var pending []string
	for end := page; end != ""; _, end, _ = strings.Cut(end, "/") {
		for quote, names := range x.quotedBy {
			if matches, _ := path.Match(quote, end); matches {
				pending = append(pending, names...)
			}
		}
	}
	for seen := map[string]bool{}; len(pending) > 0; pending = pending[1:] {
		name := pending[0]
		if seen[name] {
			continue
		}
		seen[name] = true
		pending = append(pending, x.usedBy[name]...)
		if strings.HasPrefix(name, "Test") || path.Ext(name) != "" {
			tests = append(tests, name)
		}
	}
	return tests
}

// testsOfPages returns a folder's tests that read one of the files, or nil if more than pages reach it.
func (g graph) testsOfPages(folder string, files []string) (tests []string) {
	for _, file := range files {
		readers, reached := g[folder].tests.readersOf(file), g.reachedBy(file, subject)
		if readers == nil && (slices.Contains(reached, folder) || slices.Contains(reached, everything)) {
			return nil
		}
		tests = append(tests, readers...)
	}
	slices.Sort(tests)
	return slices.Compact(tests)
}
