package tidy

import (
	"bytes"
	"maps"
	"path"
	"slices"
	"unicode/utf8"
)

// maxFileBytes keeps a clone small. Generated data and recordings belong elsewhere, or should be compressed and listed as
// exceptions.
const maxFileBytes = 400 << 10

// checkFiles requires files to be text, and small.
func checkFiles(t *tree, report report) {
	needed := map[string]bool{}
	for _, name := range t.paths {
		content := t.contents[name]
		isText := utf8.Valid(content) && !bytes.ContainsRune(content, 0)
		if isText && len(content) <= maxFileBytes {
			continue
		}
		if exception := t.largeException(name); exception != "" {
			needed[exception] = true
		} else if !isText {
			report(name, "a binary file: what can't be read can't be reviewed")
		} else {
			report(name, "%d bytes, and %d are the limit", len(content), maxFileBytes)
		}
	}
	for _, exception := range slices.Sorted(maps.Keys(t.large)) {
		if !needed[exception] {
			report(exception, "no file needs this exception: remove it")
		}
	}
}

// largeException finds the exception that covers a file, if it gives a reason.
func (t *tree) largeException(name string) string {
	for exception, reason := range t.large {
		if matched, err := path.Match(exception, name); err == nil && matched && reason != "" {
			return exception
		}
	}
	return ""
}
