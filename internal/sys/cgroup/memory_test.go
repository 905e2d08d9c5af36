package cgroup

import (
	"testing"
	"testing/fstest"
)

// TestMemoryBytes: the least of the machine's memory and the limits of the group and those around it, in both versions.
func TestMemoryBytes(t *testing.T) {
	const (
		machine = "MemTotal:       16384 kB\nMemFree: 1 kB\n"
		memory1 = "36 25 0:32 / /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory\n"
	)
	rows := []struct {
		name          string
		meminfo       string
		cgroup, mount string
		files         map[string]string
		want          int64
	}{
		{"nothing known", "", "", "", nil, 0},
		{"no groups", machine, "", "", nil, 16 << 20},
		{"no limit", machine, "0::/a\n", mount2, map[string]string{"sys/fs/cgroup/a/memory.max": "max\n"}, 16 << 20},
		{"a limit", machine, "0::/a\n", mount2, map[string]string{"sys/fs/cgroup/a/memory.max": "1048576\n"}, 1 << 20},
		{"memory.high", machine, "0::/a\n", mount2, map[string]string{
			"sys/fs/cgroup/a/memory.max": "max", "sys/fs/cgroup/a/memory.high": "1048576"}, 1 << 20},
		{"a slice's memory.high", machine, "0::/a/b\n", mount2, map[string]string{
			"sys/fs/cgroup/a/b/memory.max": "2097152", "sys/fs/cgroup/a/memory.high": "1048576"}, 1 << 20},
		{"memory.high above memory.max", machine, "0::/a\n", mount2, map[string]string{
			"sys/fs/cgroup/a/memory.max": "1048576", "sys/fs/cgroup/a/memory.high": "2097152"}, 1 << 20},
		{"more than the machine has", machine, "0::/a\n", mount2, map[string]string{"sys/fs/cgroup/a/memory.max": "67108864\n"}, 16 << 20},
		{"the pod's limit", machine, "0::/pod/c\n", mount2, map[string]string{
			"sys/fs/cgroup/pod/c/memory.max": "2097152", "sys/fs/cgroup/pod/memory.max": "1048576"}, 1 << 20},
		{"a limit alone", "", "0::/a\n", mount2, map[string]string{"sys/fs/cgroup/a/memory.max": "1048576\n"}, 1 << 20},
		{"version 1", machine, "4:memory:/a\n", memory1, map[string]string{"sys/fs/cgroup/memory/a/memory.limit_in_bytes": "1048576\n"}, 1 << 20},
		{"version 1 without a limit", "", "4:memory:/a\n", memory1, map[string]string{
			"sys/fs/cgroup/memory/a/memory.limit_in_bytes": "9223372036854771712\n"}, 0},
		{"version 1 below a hidden parent", machine, "4:memory:/\n", memory1, map[string]string{
			"sys/fs/cgroup/memory/memory.limit_in_bytes": "9223372036854771712\n",
			"sys/fs/cgroup/memory/memory.stat":           "cache 5\nhierarchical_memory_limit 1048576\nhierarchical_memsw_limit 2097152\n"}, 1 << 20},
		{"the group of another controller", machine, "4:cpu:/a\n", mount1 + memory1, map[string]string{
			"sys/fs/cgroup/memory/a/memory.limit_in_bytes": "1048576\n"}, 16 << 20},
	}
	for _, row := range rows {
		files := fstest.MapFS{
			"proc/meminfo":        {Data: []byte(row.meminfo)},
			"proc/self/cgroup":    {Data: []byte(row.cgroup)},
			"proc/self/mountinfo": {Data: []byte(row.mount)},
		}
		for name, content := range row.files {
			files[name] = &fstest.MapFile{Data: []byte(content)}
		}
		if got := memoryBytes(files); got != row.want {
			t.Errorf("%s: %d, not %d", row.name, got, row.want)
		}
	}
}

func TestMemoryLimitReader(t *testing.T) {
	const file = "sys/fs/cgroup/a/memory.max"
	root := fstest.MapFS{
		"proc/meminfo":        {Data: []byte("MemTotal: 16 kB\n")},
		"proc/self/cgroup":    {Data: []byte("0::/a\n")},
		"proc/self/mountinfo": {Data: []byte(mount2)},
	}
	limit := memoryLimitReader(root)
	for _, step := range []struct {
		text string
		want MemoryLimit
	}{
		{"8192", MemoryLimit{8192, true}},
		{"4096", MemoryLimit{4096, true}},
		{"", MemoryLimit{4096, true}}, // unreadable
		{"max", MemoryLimit{16384, false}},
	} {
		root[file] = &fstest.MapFile{Data: []byte(step.text)}
		if got := limit(); got != step.want {
			t.Errorf("after %q: %+v, not %+v", step.text, got, step.want)
		}
	}
}

func TestSwapBytes(t *testing.T) {
	for text, want := range map[string]int64{"0": 0, "4096": 4096, "max": 8192, "": 8192} {
		got := swapBytes(fstest.MapFS{
			"proc/meminfo":                    {Data: []byte("MemTotal: 16 kB\nSwapTotal: 8 kB\n")},
			"proc/self/cgroup":                {Data: []byte("0::/a\n")},
			"proc/self/mountinfo":             {Data: []byte(mount2)},
			"sys/fs/cgroup/a/memory.swap.max": {Data: []byte(text)},
		})
		if got != want {
			t.Errorf("memory.swap.max %q: %d, not %d", text, got, want)
		}
	}
}

func TestHiddenParentBoundsSwapAndHeadroom(t *testing.T) {
	root := fstest.MapFS{
		"proc/meminfo":            {Data: []byte("MemTotal: 16 kB\nSwapTotal: 16 kB\n")},
		"proc/self/cgroup":        {Data: []byte("4:memory:/task/a\n")},
		"proc/self/mountinfo":     {Data: []byte("36 25 0:32 /task/a /m rw - cgroup cgroup rw,memory\n")},
		"m/memory.stat":           {Data: []byte("hierarchical_memory_limit 1000\nhierarchical_memsw_limit 1200\n")},
		"m/memory.usage_in_bytes": {Data: []byte("300\n")},
		"m/cgroup.procs":          {Data: []byte("1\n")},
	}
	if swap, room := swapBytes(root), ReadHeadroom(root); swap != 200 || room != (Headroom{1000, 700, true}) {
		t.Errorf("%d bytes of swap, and %+v", swap, room)
	}
}
