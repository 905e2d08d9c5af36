// Command overlay makes a build on Linux behave like one on another machine, as far as this module's
// source can tell. It writes FOLDER/overlay.json, for the go command's flag -overlay:
//
//	overlay SYSTEM CORES CHECKOUT FOLDER
//
// The build then has the files that SYSTEM gets, with its runtime.GOOS and with CORES as
// runtime.NumCPU. Unless SYSTEM is linux, it finds no /proc and no control groups. The standard
// library and the kernel remain those of Linux, so NAME_linux.go stands in for a NAME_SYSTEM.go.
package main

import (
	"encoding/json"
	"go/build"
	"io/fs"
	"log"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
)

func main() {
	if len(os.Args) != 5 {
		log.Fatal("usage: overlay SYSTEM CORES CHECKOUT FOLDER")
	}
	cores, err := strconv.Atoi(os.Args[2])
	if err != nil {
		log.Fatal(err)
	}
	if err := writeOverlay(machine{os.Args[1], cores}, os.Args[3], os.Args[4]); err != nil {
		log.Fatal(err)
	}
}

type machine struct {
	system string
	cores  int
}

// writeOverlay needs absolute paths, since tests run the go command in many folders.
func writeOverlay(m machine, checkout, folder string) error {
	replace := map[string]string{}
	err := filepath.WalkDir(checkout, func(path string, _ fs.DirEntry, err error) error {
		if path == filepath.Join(checkout, "internal", "tools", "overlay") {
			return fs.SkipDir // its own strings look like the code that it replaces
		}
		if err != nil || filepath.Ext(path) != ".go" {
			return err
		}
		source, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		if !isBuiltFor(m.system, path) {
			if isBuiltFor("linux", path) && !m.hasTwinOf(path) {
				replace[path] = ""
			}
			return nil
		}
		text := m.rewrite(string(source))
		if !isBuiltFor("linux", path) {
			text = constraint.ReplaceAllString(text, "")
		} else if text == string(source) {
			return nil
		}
		replace[path] = filepath.Join(folder, strconv.Itoa(len(replace))+".go")
		return os.WriteFile(replace[path], []byte(text), 0o644)
	})
	if err != nil {
		return err
	}
	text, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(folder, "overlay.json"), text, 0o644)
}

var constraint = regexp.MustCompile(`(?m)^//go:build .*`)

func isBuiltFor(system, path string) bool {
	context := build.Default
	context.GOOS = system
	matches, _ := context.MatchFile(filepath.Split(path)) // the compiler reports a broken file
	return matches
}

// hasTwinOf reports whether a file for Linux has a counterpart that calls the machine's kernel.
func (m machine) hasTwinOf(path string) bool {
	_, err := os.Stat(strings.TrimSuffix(path, "_linux.go") + "_" + m.system + ".go")
	return err == nil
}

// rewrite keeps the numbers of the lines, and the import of runtime in use.
func (m machine) rewrite(source string) string {
	pairs := []string{"runtime.NumCPU()", "(0*runtime.NumCPU() + " + strconv.Itoa(m.cores) + ")"}
	if m.system != "linux" {
		pairs = append(pairs,
			"runtime.GOOS", "(runtime.GOOS[:0] + "+strconv.Quote(m.system)+")",
			`"/proc/`, `"/nonexistent/`,
			`os.DirFS("/")`, `os.DirFS("/nonexistent")`)
	}
	return strings.NewReplacer(pairs...).Replace(source)
}
