// Command reach tells .ci/run whose tests a change can affect. Run in the repository's root, it reads
// the changed files, one a line, and prints a line "FOLDER FILE" for each package that one of them reaches.
//
// A file reaches the packages that import it, also through others or only in tests, and those whose
// tests start or read it, as rules.go lists. A test file or testdata reaches only its own package. A
// file that no rule knows reaches everything, which is printed as the folder "*".
package main

import (
	"flag"
	"fmt"
	"io"
	"log"
	"maps"
	"os"
	"slices"
	"strings"
)

func main() {
	importsOnly := flag.Bool("imports", false, "leave out what tests start or read")
	flag.Parse()
	input, err := io.ReadAll(os.Stdin)
	if err != nil {
		log.Fatal(err)
	}
	g, err := load(".")
	if err != nil {
		log.Fatal(err)
	}
	causes := map[string]string{}
	for line := range strings.Lines(string(input)) {
		file := strings.TrimSuffix(line, "\n")
		for _, folder := range g.reachedBy(file, *importsOnly) {
			causes[folder] = file
		}
	}
	for _, folder := range slices.Sorted(maps.Keys(causes)) {
		fmt.Fprintln(os.Stdout, folder, causes[folder])
	}
}
