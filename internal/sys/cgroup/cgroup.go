package cgroup

import (
	"io/fs"
	"math"
	"path"
	"slices"
	"strings"
)

// A limit reads the limit of one group from the group's folder. It returns infinity if there is none.
type limit func(root fs.FS, folder string) float64

// least returns the lowest limit that a controller ("cpu", "memory") sets for the process, or infinity if there is none. The
// two functions read the limit of a group of version 1 and of version 2. A limit that can't be read is ignored.
func least(root fs.FS, controller string, limit1, limit2 limit) float64 {
	found := math.Inf(1)
	group1, group2 := groups(root, controller)
	for line := range lines(root, "proc/self/mountinfo") {
		m, ok := parseMount(line, controller)
		if !ok {
			continue
		}
		group, limit := group2, limit2
		if m.version == 1 {
			group, limit = group1, limit1
		}
		below, shown := m.below(group)
		for ; shown; below = path.Dir(below) {
			found = min(found, limit(root, path.Join(m.folder, below)))
			shown = below != "/"
		}
	}
	return found
}

// groups returns the names of the process's groups for a controller, in each version; empty: there is none.
func groups(root fs.FS, controller string) (version1, version2 string) {
	for line := range lines(root, "proc/self/cgroup") {
		parts := strings.SplitN(line, ":", 3)
		switch {
		case len(parts) < 3:
		case parts[0] == "0" && parts[1] == "":
			version2 = parts[2]
		case slices.Contains(strings.Split(parts[1], ","), controller):
			version1 = parts[2]
		}
	}
	return version1, version2
}

// A mount is a folder in which the kernel shows control groups as folders.
type mount struct {
	version int
	top     string // the group that the folder itself represents
	folder  string
}

// parseMount reads a line of mountinfo:
//
//	36 25 0:32 /top /folder rw,relatime shared:9 - cgroup cgroup rw,cpu,cpuacct
//
// ok reports whether the folder can contain groups for the controller.
func parseMount(line, controller string) (m mount, ok bool) {
	before, after, _ := strings.Cut(line, " - ")
	place, kind := strings.Fields(before), strings.Fields(after)
	if len(place) < 5 || len(kind) < 3 {
		return m, false
	}
	m.top, m.folder = unescape.Replace(place[3]), unescape.Replace(place[4])
	switch kind[0] {
	case "cgroup":
		m.version = 1
		return m, slices.Contains(strings.Split(kind[2], ","), controller)
	case "cgroup2":
		m.version = 2
		return m, true
	}
	return m, false
}

// unescape reverses mountinfo's escaping of names.
var unescape = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)

// below returns a group's folder relative to the mount's, which is "/". The mount does not show groups outside its own top
// group, nor a group outside the process's namespace, whose name begins with "/..".
func (m mount) below(group string) (folder string, shown bool) {
	if group == "" || group == "/.." || strings.HasPrefix(group, "/../") {
		return "", false
	}
	rest, under := strings.CutPrefix(group, strings.TrimSuffix(m.top, "/"))
	return path.Clean("/" + rest), under && (rest == "" || rest[0] == '/')
}

// lines returns the lines of a file, or none if it can't be read.
func lines(root fs.FS, name string) func(yield func(string) bool) {
	return strings.SplitSeq(read(root, name), "\n")
}

// read returns a file's text without surrounding white space, or an empty string if it can't be read. name may begin with a
// slash.
func read(root fs.FS, name string) string {
	content, err := fs.ReadFile(root, strings.TrimPrefix(path.Clean(name), "/"))
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(content))
}
