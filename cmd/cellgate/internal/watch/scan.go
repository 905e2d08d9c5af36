package watch

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/rules"
	"github.com/cellserver/cellserver/internal/sys/textfile"
)

// maxEntries bounds the files and directories of one scan, in case a path is / by mistake.
const maxEntries = 20_000

// maxTotalBytes bounds the files of one scan together, in case a path leads to logs by mistake. It has room for
// two million rules.
const maxTotalBytes = 256 << 20

// dataLink leads to the present generation of a ConfigMap's or Secret's volume. The kubelet writes
// each generation to a directory whose name begins with two dots, swaps this link, and only then
// adds and removes the links that have the files' own names.
const dataLink = "..data"

// An entry is a file that a scan found, or a fault that it met.
type entry struct {
	name string // as the user knows it
	path string // without symbolic links
	info fs.FileInfo
	err  error

	stream bool // a pipe or device that was asked for by name, and can be read only once
}

// A listing is the result of a scan.
type listing []entry

func (l listing) equal(other listing) bool {
	return slices.EqualFunc(l, other, func(a, b entry) bool {
		switch {
		case a.name != b.name || a.path != b.path || a.stream != b.stream:
			return false
		case a.err != nil || b.err != nil:
			return a.err != nil && b.err != nil && a.err.Error() == b.err.Error()
		}
		return a.stream || textfile.Unchanged(a.info, b.info)
	})
}

type scanner struct {
	ignoreDotFiles bool
	visited        map[string]bool // by resolved path
	found          listing
	bytes          int64 // that would be read of the files found
}

// scan lists the files under paths without opening any of them.
func scan(paths []string, ignoreDotFiles bool) listing {
	s := scanner{ignoreDotFiles: ignoreDotFiles, visited: map[string]bool{}}
	for _, name := range paths {
		info, err := os.Stat(name)
		if err != nil {
			s.fail(name, err)
		} else if !info.IsDir() && !info.Mode().IsRegular() {
			s.found = append(s.found, entry{name: name, path: name, stream: true})
		} else if path, err := resolve(name); err != nil {
			s.fail(name, err)
		} else {
			s.visit(name, path)
		}
		if len(s.visited) > maxEntries {
			return listing{{name: name, err: fmt.Errorf("more than %d files and directories", maxEntries)}}
		}
		if s.bytes > maxTotalBytes {
			return listing{{name: name, err: fmt.Errorf("the rule files together are larger than %d MiB", maxTotalBytes>>20)}}
		}
	}
	return s.found
}

// resolve returns an absolute path without symbolic links.
func resolve(path string) (string, error) {
	// Links go first, since Abs would drop a link that is followed by "..".
	path, err := filepath.EvalSymlinks(path)
	if err != nil || filepath.IsAbs(path) {
		return path, err
	}
	directory, err := os.Getwd()
	if err == nil {
		directory, err = filepath.EvalSymlinks(directory)
	}
	return filepath.Join(directory, path), err
}

func (s *scanner) fail(name string, err error) {
	s.found = append(s.found, entry{name: name, err: err})
}

// visit takes a resolved path. It passes over pipes, sockets and devices.
func (s *scanner) visit(name, path string) {
	if s.visited[path] || len(s.visited) > maxEntries {
		return
	}
	s.visited[path] = true
	switch info, err := os.Stat(path); {
	case err != nil:
		s.fail(name, err)
	case info.IsDir():
		s.visitDirectory(name, path)
	case info.Mode().IsRegular():
		s.found = append(s.found, entry{name: name, path: path, info: info})
		s.bytes += min(info.Size(), rules.MaxFileBytes) // a larger file gets an error of its own
	}
}

func (s *scanner) visitDirectory(name, path string) {
	children, err := os.ReadDir(path)
	if err != nil {
		s.fail(name, err)
		return
	}
	for _, child := range children {
		childName, childPath := filepath.Join(name, child.Name()), filepath.Join(path, child.Name())
		switch {
		case child.Name() == dataLink:
			s.follow(name, childPath)
		case strings.HasPrefix(child.Name(), ".."), s.ignoreDotFiles && strings.HasPrefix(child.Name(), "."):
		case child.Type()&fs.ModeSymlink == 0:
			s.visit(childName, childPath)
		case !leadsThroughDataLink(childPath):
			s.follow(childName, childPath)
		}
	}
}

// follow visits the target of a link, unless that is a directory that contains the link.
func (s *scanner) follow(name, link string) {
	target, err := filepath.EvalSymlinks(link)
	if err != nil {
		s.fail(name, err)
	} else if below, err := filepath.Rel(target, link); err != nil || !filepath.IsLocal(below) {
		s.visit(name, target)
	}
}

func leadsThroughDataLink(link string) bool {
	target, _ := os.Readlink(link)
	return strings.HasPrefix(filepath.ToSlash(target), dataLink+"/")
}
