package cgroup

import (
	"math"
	"testing"
	"testing/fstest"
)

func TestReadHeadroom(t *testing.T) {
	const mounts = mount2 + "36 25 0:32 / /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory\n"
	type files = map[string]string
	for name, c := range map[string]struct {
		files files
		want  Headroom
	}{
		"no limit":      {files{"pod/c/memory.max": "max", "pod/c/memory.current": "5"}, Headroom{}},
		"only a limit":  {files{"pod/c/memory.max": "1000"}, Headroom{1000, 1000, true}},
		"memory.high":   {files{"pod/c/memory.max": "1000", "pod/c/memory.high": "800", "pod/c/memory.current": "300"}, Headroom{800, 500, true}},
		"alone":         {files{"pod/c/memory.max": "1000", "pod/c/memory.current": "300", "pod/c/cgroup.procs": "1\n"}, Headroom{1000, 700, false}},
		"with a server": {files{"pod/c/memory.max": "1000", "pod/c/memory.current": "300", "pod/c/cgroup.procs": "1\n9\n"}, Headroom{1000, 700, true}},
		"caches are free, but not tmpfs": {files{"pod/c/memory.max": "1000", "pod/c/memory.current": "1000",
			"pod/c/memory.stat": "file 520\nshmem 400\nactive_file 100\ninactive_file 20\nslab_reclaimable 3\n"}, Headroom{1000, 123, true}},
		"a fuller pod": {files{"pod/c/memory.max": "1000", "pod/c/cgroup.procs": "1\n",
			"pod/memory.max": "2000", "pod/memory.current": "1900"}, Headroom{2000, 100, true}},
		"version 1": {files{"memory/a/memory.limit_in_bytes": "1000", "memory/a/memory.usage_in_bytes": "900",
			"memory/a/memory.stat": "active_file 7\ntotal_active_file 20\ntotal_inactive_file 3\n"}, Headroom{1000, 123, true}},
	} {
		root := fstest.MapFS{"proc/self/cgroup": {Data: []byte("4:memory:/a\n0::/pod/c\n")}, "proc/self/mountinfo": {Data: []byte(mounts)}}
		for file, content := range c.files {
			root["sys/fs/cgroup/"+file] = &fstest.MapFile{Data: []byte(content)}
		}
		if got := ReadHeadroom(root); got != c.want {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}

func TestSpareBytes(t *testing.T) {
	for limit, want := range map[int64]int64{0: math.MaxInt64, 32 << 20: 8 << 20, 256 << 20: 2 << 20, 8 << 30: -6 << 20} {
		if got := (Headroom{LimitBytes: limit, FreeBytes: 10 << 20}).SpareBytes(); got != want {
			t.Errorf("with a limit of %d: %d, want %d", limit, got, want)
		}
	}
}
