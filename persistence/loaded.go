package persistence

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/cellserver/cellserver/internal/sys/vfs"
)

// LoadOptions says how to load.
type LoadOptions struct {
	NowNanos    int64 // keys that have expired by then are left out
	Databases   int   // number of databases
	Strict      bool  // anything that would be left out, except expired keys, is an error
	TruncatedOK bool  // aof-load-truncated: a torn tail is cut off instead of being an error
	AnyClock    bool  // an impossible clock reading is ignored instead of being damage
	// Renamed maps the names that rename-command gives to commands to their original ones, in lower case.
	Renamed map[string]string
	// Progress, if set, is called after roughly every 100 KB with the number of bytes read and the total. If it returns an
	// error, the load stops and returns that error.
	Progress func(done, total int64) error
	// Shadow, if set, is filled by LoadSnapshot, for a replica that goes on with its master's stream.
	Shadow *Shadow
}

// Loaded describes what was loaded.
type Loaded struct {
	Found
	From          string // a snapshot's path, "the append only file", or "" if there was neither
	BaseNanos     int64  // the clock in the snapshot, or in the base of the log; 0: none
	Records       int64  // commands that were applied
	OtherCommands int64  // left out: commands that are not applied
	Throttles     int64  // CL.THROTTLE applied as of a recorded time
	UndatedCalls  int64  // CL.THROTTLE applied as of the latest possible time, for lack of a recorded one
	TornFile      string
	TornBytes     int64    // at the end of TornFile, left out
	TornRecords   int64    // at least how many complete commands are among them
	TornIn        string   // what TornFile ends in the middle of
	files         []string // paths, in order
	manifest      *manifest
	wantsBase     bool         // a new base must replace all files
	incrs         []loadedFile // as in the manifest
	baseBytes     int64
	doneBytes     int64 // of the files before the one being read
	totalBytes    int64
	commands      examples // of OtherCommands
}

// loadedFile describes an increment that was loaded.
type loadedFile struct {
	size  int64
	whole int64 // without a torn tail

	takesMore bool   // it is a compact one with its whole header
	seed      uint32 // of that header
}

// Warning says in one line what was left out and why; "" if nothing was left out except expired keys.
func (l *Loaded) Warning() string {
	otherStrings := "strings that are not TATs"
	if l.keptPlain {
		otherStrings = fmt.Sprintf("strings of more than %d bytes", MaxStringBytes)
	}
	var parts []string
	for _, part := range []struct {
		count int64
		what  string
	}{
		{l.OtherTypes, "values of other types"},
		{l.OtherStrings, otherStrings},
		{l.LongKeys, "keys that are too long"},
		{l.OtherDatabases, "limits in databases that this server does not have"},
		{l.Functions, "libraries of functions"},
		{l.OtherCommands, "other commands"},
	} {
		if part.count > 0 {
			parts = append(parts, fmt.Sprint(part.count, " ", part.what))
		}
	}
	text := ""
	if parts != nil {
		text = "left out: " + strings.Join(parts, ", ")
	}
	for _, of := range []struct {
		what     string
		examples examples
	}{{"keys", l.keys}, {"commands", l.commands}} {
		if len(of.examples) > 0 {
			text += fmt.Sprintf("; among the %s: %s", of.what, strings.Join(of.examples, ", "))
		}
	}
	if l.UndatedCalls > 0 {
		text = strings.TrimPrefix(fmt.Sprintf("%s; %d CL.THROTTLE commands without a time count as recent, so their limits may be stricter for a while",
			text, l.UndatedCalls), "; ")
	}
	return text
}

// WantBase makes the log begin with a new base, because its files do not match what it should hold.
func (l *Loaded) WantBase() { l.wantsBase = true }

// leftOutSuffix marks copies of files from which something was left out.
const leftOutSuffix = ".left-out"

// KeepLeftOut preserves the files from which something was left out, since the next snapshot or rewrite would remove them. It
// gives each a second name, unless it has one, and returns these names.
func (l *Loaded) KeepLeftOut(fsys vfs.FS) (names []string, err error) {
	for _, path := range l.files {
		name, err := keep(fsys, path, leftOutSuffix)
		if err != nil {
			return names, err
		}
		names = append(names, name)
	}
	return names, nil
}

// keep links a file to the first free name of path.suffix, path.suffix.2, …, unless one of them already is that file.
func keep(fsys vfs.FS, path, suffix string) (name string, err error) {
	file, err := fsys.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	name = path + suffix
	for i := 2; ; i++ {
		err := fsys.Link(path, name)
		if !errors.Is(err, fs.ErrExist) {
			return name, err
		}
		if own, err := fsys.Names(name, file); own || err != nil {
			return name, err
		}
		name = fmt.Sprint(path, suffix, ".", i)
	}
}
