package persistence

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/cellserver/cellserver/internal/sys/vfs"
)

// Policy says when effects must be on disk: Redis's appendfsync.
type Policy int

const (
	// Always means before the reply leaves.
	Always Policy = iota
	// EverySecond means about a second later. A key that changes more often than that is written once.
	EverySecond
	// No leaves it to the operating system. Effects are still written every second, as above.
	No
)

var policyNames = []string{Always: "always", EverySecond: "everysec", No: "no"}

func (p Policy) String() string { return policyNames[p] }

// ParsePolicy reads always, everysec or no.
func ParsePolicy(name string) (Policy, error) {
	for p, known := range policyNames {
		if strings.EqualFold(name, known) {
			return Policy(p), nil
		}
	}
	return 0, fmt.Errorf("%q is not always, everysec or no", name)
}

// Place says where a log is.
type Place struct {
	FS       vfs.FS
	Dir      string // the server's folder
	DirName  string // appenddirname: the folder in it
	FileName string // appendfilename: the beginning of its files' names
}

func (p *Place) folder() string { return filepath.Join(p.Dir, p.DirName) }

func (p *Place) path(name string) string { return filepath.Join(p.folder(), name) }

func (p *Place) manifestPath() string { return p.path(p.FileName + manifestSuffix) }

func (p *Place) baseName(seq int64) string { return fmt.Sprint(p.FileName, ".", seq, baseSuffix) }

func (p *Place) incrName(seq int64) string { return fmt.Sprint(p.FileName, ".", seq, incrSuffix) }

// seqOf returns the sequence number in a file's name, if the name has the right form.
func (p *Place) seqOf(name, suffix string) (seq int64, ok bool) {
	rest, begins := strings.CutPrefix(name, p.FileName+".")
	number, ends := strings.CutSuffix(rest, suffix)
	seq, err := strconv.ParseInt(number, 10, 64)
	return seq, begins && ends && err == nil && seq > 0
}

// Settings may change while the log is in use.
type Settings struct {
	Policy            Policy
	RewritePercentage int   // auto-aof-rewrite-percentage: growth since the last rewrite that triggers the next; 0: never
	RewriteMinBytes   int64 // auto-aof-rewrite-min-size
}
