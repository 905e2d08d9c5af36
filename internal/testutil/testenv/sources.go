package testenv

import (
	"fmt"
	"os"
	"strings"
	"sync"
)

// unreported has the sources of each built program, as a []string, until go test knows of them.
var unreported sync.Map

// sourcesOf lists the folders and other files of this module that a program is built from. The
// program's own folder is the last.
func sourcesOf(main string) ([]string, error) {
	const format = `{{if and .Module .Module.Main}}
{{- if not .DepOnly}}{{println .Module.GoMod}}{{end}}
{{- range .EmbedFiles}}{{$.Dir}}/{{println .}}{{end}}{{.Dir}}{{end}}`
	var stderr strings.Builder
	list := Command("go", "list", "-deps", "-f", format, main)
	list.Stderr = &stderr
	output, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("go list %s: %w\n%s", main, err, &stderr)
	}
	return strings.Split(strings.TrimSpace(string(output)), "\n"), nil
}

// reportSources keeps go test from showing a cached result after a program has changed. It tracks the
// files and folders that a running test opens, but not those of TestMain or of other processes.
func reportSources(name string) error {
	value, _ := unreported.LoadAndDelete(name)
	paths, _ := value.([]string)
	for _, path := range paths {
		file, err := os.Open(path)
		if err != nil {
			return err
		}
		file.Close()
	}
	return nil
}
