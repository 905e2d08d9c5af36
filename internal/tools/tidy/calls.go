package tidy

import (
	"go/ast"
	"slices"
	"strings"
)

// clockFunctions read the clock or wait for a time, by package.
var clockFunctions = map[string][]string{
	"time":    {"Now", "Since", "Until", "Sleep", "After", "AfterFunc", "Tick", "NewTimer", "NewTicker"},
	"context": {"WithTimeout", "WithTimeoutCause", "WithDeadline", "WithDeadlineCause"},
}

// seededRandom are the names in math/rand that use a seed chosen by the caller, in addition to those that begin with New. All
// others use the process's own seed, so that a run can't be repeated.
var seededRandom = []string{"Rand", "Source", "Source64", "PCG", "ChaCha8", "Zipf"}

// impureImports are packages that a state machine must not import, nor anything below them in the import tree.
var impureImports = folders{"sync", "net", "os", "syscall", "golang.org/x/sys"}

// checkClock keeps clocks and unseeded randomness out of the pure and the clockless packages.
func checkClock(t *tree, report report) {
	checkFoldersExist(t, t.clockless, report)
	for file := range t.productFiles() {
		if !t.pure.has(file.folder) && !t.clockless.has(file.folder) {
			continue
		}
		for use, from := range file.selections() {
			switch name := use.Sel.Name; {
			case slices.Contains(clockFunctions[from], name):
				report(t.at(use.Pos()), "%s.%s reads the clock: take now, Unix nanoseconds, as an argument", from, name)
			case isBelow(from, "math/rand") && !strings.HasPrefix(name, "New") && !slices.Contains(seededRandom, name):
				report(t.at(use.Pos()), "%s.%s can't be repeated: use a generator with a seed from outside", from, name)
			}
		}
		for _, spec := range file.syntax.Imports {
			if spec.Name != nil && spec.Name.Name == "." {
				report(t.at(spec.Pos()), "a dot import hides what is called: import by name")
			}
		}
	}
}

// checkPurity keeps goroutines, locks and I/O out of the pure packages.
func checkPurity(t *tree, report report) {
	checkFoldersExist(t, t.pure, report)
	for file := range t.productFiles() {
		if !t.pure.has(file.folder) {
			continue
		}
		for _, spec := range file.syntax.Imports {
			if impureImports.has(importPath(spec)) {
				report(t.at(spec.Pos()), "%s has no use for %s: leave locks and I/O to package server", file.folder, importPath(spec))
			}
		}
		for node := range ast.Preorder(file.syntax) {
			if start, ok := node.(*ast.GoStmt); ok {
				report(t.at(start.Pos()), "%s starts no goroutines: return a value, and let the caller decide", file.folder)
			}
		}
	}
}

// checkOutput lets only commands, benchmarks and the programs of compat_test write to standard output, and forbids commands to
// panic.
func checkOutput(t *tree, report report) {
	for file := range t.programFiles() {
		isCommand := isBelow(file.folder, "cmd")
		mayPrint := isCommand || isBelow(file.folder, "bench") || isBelow(file.folder, "compat_test")
		for use, from := range file.selections() {
			if from == "fmt" && strings.HasPrefix(use.Sel.Name, "Print") && !mayPrint {
				report(t.at(use.Pos()), "only commands print: return the text, or write to an io.Writer")
			}
		}
		for node := range ast.Preorder(file.syntax) {
			call, ok := node.(*ast.CallExpr)
			if !ok {
				continue
			}
			switch name, _ := call.Fun.(*ast.Ident); {
			case name == nil:
			case name.Name == "print" || name.Name == "println":
				report(t.at(call.Pos()), "%s is for debugging: remove it", name.Name)
			case name.Name == "panic" && isCommand:
				report(t.at(call.Pos()), "a command ends with an error and an exit code, not with a panic")
			}
		}
	}
}
