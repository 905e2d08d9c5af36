// Command reach tells .ci/run whose tests must run for a change. Run in the repository's root, it reads
// the changed files, one a line, and prints a line "FOLDER FILE" for each package that one of them reaches.
//
// A file reaches its own package, and by the flag -scope:
//
//	own       the package in whose folder internal it is
//	imports   the packages that import it, also through others or only in tests
//	subject   those too whose tests start or read it, but not the slow ones that rules.go gives another subject
//
// A test file or testdata reaches only its own package. A file that no rule knows reaches everything,
// which is printed as the folder "*".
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
	name := flag.String("scope", string(subject), "how far a file reaches: own, imports or subject")
	pagesIn := flag.String("pages", "", "print this `folder`'s tests of the changed pages, or nothing if other files reach it too")
	flag.Parse()
	s := scope(*name)
	if s != own && s != imports && s != subject {
		log.Fatalf("there is no scope %q", s)
	}
	input, err := io.ReadAll(os.Stdin)
	if err != nil {
		log.Fatal(err)
	}
	g, err := load(".")
	if err != nil {
		log.Fatal(err)
	}
	files := strings.FieldsFunc(string(input), func(r rune) bool { return r == '\n' })
	if *pagesIn != "" {
		fmt.Fprintln(os.Stdout, strings.Join(g.testsOfPages(*pagesIn, files), " "))
		return
	}
	causes := map[string]string{}
	for _, file := range files {
		for _, folder := range g.reachedBy(file, s) {
			causes[folder] = file
		}
	}
	for _, folder := range slices.Sorted(maps.Keys(causes)) {
		fmt.Fprintln(os.Stdout, folder, causes[folder])
	}
}
