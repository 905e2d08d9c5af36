package cmdline

import (
	"os"
	"runtime"
	"strings"
	"unsafe"
)

// A Finder is given the arguments after the program's name. It calls hide for each secret, which is
// args[arg][start:end].
type Finder func(args []string, hide func(arg, start, end int))

// Hide overwrites the secrets with asterisks. os.Args keeps its values.
//
// It must be the first statement of main, because it changes the strings that were in os.Args before.
func Hide(finders ...Finder) {
	if len(os.Args) < 2 {
		return
	}
	// On Unix, the runtime makes these strings without copying the process's arguments.
	shown := os.Args[1:]
	os.Args = []string{os.Args[0]}
	for _, arg := range shown {
		os.Args = append(os.Args, strings.Clone(arg))
	}
	for _, find := range finders {
		find(os.Args[1:], func(arg, start, end int) {
			if runtime.GOOS != "windows" { // where a string of one byte may be read-only
				memory := unsafe.Slice(unsafe.StringData(shown[arg]), len(shown[arg]))
				copy(memory[start:end], strings.Repeat("*", end-start))
			}
		})
	}
}
