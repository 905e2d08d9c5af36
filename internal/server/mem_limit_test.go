package server

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/sys/cgroup"
	"github.com/cellserver/cellserver/internal/sys/slab"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// A fakeContainer is a process.Gauge whose figures a test sets. Its zero value knows no limit.
type fakeContainer struct {
	limit, swap atomic.Int64
	held        func() int64 // set before the server runs
	tmpfs       atomic.Value // the folder that is in memory
}

func (f *fakeContainer) Limit() cgroup.MemoryLimit {
	bytes := f.limit.Load()
	return cgroup.MemoryLimit{Bytes: bytes, OfGroup: bytes > 0}
}

func (f *fakeContainer) MajorFaults() int64 { return 0 }

func (f *fakeContainer) IsInMemory(dir string) bool { return f.tmpfs.Load() == dir }

func (f *fakeContainer) SwapBytes() int64 { return f.swap.Load() }

func (f *fakeContainer) HeldBytes() int64 {
	if f.held == nil {
		return 0
	}
	return f.held()
}

// newServerInContainer makes a server that looks at the whole process's memory, so its test must not run in parallel.
func newServerInContainer(t *testing.T, limit int64, configure func(*Config)) (*Server, *fakeContainer) {
	t.Helper()
	config := config.Default()
	config.Bind, config.Port, config.Dir = []string{"127.0.0.1"}, testenv.FreePort(t), t.TempDir()
	if configure != nil {
		configure(&config)
	}
	m, container := machineOf(t, ipOf(&config)), new(fakeContainer)
	container.limit.Store(limit)
	m.memory = container
	s, err := newOn(m, config)
	if err != nil {
		t.Fatal(err)
	}
	return s, container
}

func TestDefaultMaxMemoryFollowsTheLimit(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		s, container := newServerInContainer(t, 4e9, withoutAOF(nil))
		serveLoaded(t, s)
		resize := func(limit, maxmemory int64, policy string) *client {
			t.Helper()
			container.limit.Store(limit)
			time.Sleep(restingLimitEvery + time.Second)
			c := dial(t, s)
			c.expect("CONFIG GET maxmemory", fmt.Sprintf(`["maxmemory" "%d"]`, maxmemory))
			c.expect("CONFIG GET maxmemory-policy", fmt.Sprintf(`["maxmemory-policy" %q]`, policy))
			return c
		}
		const greedy = "return #string.rep('x', 30e6)"
		usual := config.Default().MaxMemoryPolicy
		c := resize(48e6, 24e6, usual)
		if got := c.do("EVAL", greedy, "0"); !strings.Contains(got, "not enough memory") {
			t.Error("a script under the lower limit:", got)
		}
		if got := s.bounds.Load().Clients; got > 48e6/4 {
			t.Errorf("clients may take %d bytes", got)
		}
		c = resize(8e9, 6e9, usual)
		if got := c.do("EVAL", greedy, "0"); got != "30000000" {
			t.Error("a script under the higher limit:", got)
		}
		resize(0, 0, usual)
		resize(4e9, 3e9, usual).expect("CONFIG SET maxmemory-policy allkeys-random", "OK")
		resize(8e9, 6e9, "allkeys-random").expect("CONFIG SET maxmemory 2000000000", "OK")
		resize(4e9, 2e9, "allkeys-random")
		resize(0, 2e9, "allkeys-random")
	})
}

func TestDefaultMaxMemoryLeavesRoomForFiles(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		s, container := newServerInContainer(t, 128<<20, withoutAOF(nil))
		container.tmpfs.Store(s.config().Dir)
		serveLoaded(t, s)
		const besideFiles = 96 << 20 / 9
		c := dial(t, s)
		for _, step := range []struct {
			name, value string
			want        int64
		}{{"save", "3600 1", besideFiles}, {"save", "", 128 << 20 / 100 * 75}, {"maxmemory", "50mb", 50 << 20}, {"save", "3600 1", 50 << 20}} {
			c.do("CONFIG", "SET", step.name, step.value)
			time.Sleep(restingLimitEvery + time.Second)
			c.expect("CONFIG GET maxmemory", fmt.Sprintf(`["maxmemory" "%d"]`, step.want))
		}
	})
}

// holdNewKeys makes the container hold what all tables take from now on. No other test may run in
// the process.
func (f *fakeContainer) holdNewKeys() {
	before := slab.InUse()
	f.held = func() int64 { return slab.InUse() - before }
}

// setLongKeys sets 16 MB of keys. Fewer and longer ones would spread unevenly over the partitions of a
// load. By chance, many of those would then begin a second slab, which holdNewKeys counts as full.
func setLongKeys(c *client) (keys int) {
	for ; keys < 73_000; keys += 100 {
		var commands strings.Builder
		for i := range 100 {
			commands.WriteString(encode("CL.THROTTLE", fmt.Sprintf("%0200d", keys+i), "15", "1", "3600"))
		}
		c.send(commands.String())
		for range 100 {
			c.reply()
		}
	}
	return keys
}

func contentsOfFolder(t *testing.T, dir string) map[string]string {
	files := make(map[string]string)
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		files[path] = string(content)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func TestFilesThatDoNotFit(t *testing.T) {
	if ranInOwnProcess(t) {
		return
	}
	for _, appendOnly := range []bool{true, false}[:testenv.Sizes(1, 2, 2)] {
		dir := t.TempDir()
		configure := func(c *Config) { setAOF(c, appendOnly); c.Dir, c.Shards = dir, 1 }
		stop := func(s *Server) {
			if err := s.Shutdown(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		inContainer := func(mib, swapMiB int64) *Server {
			s, container := newServerInContainer(t, mib<<20, configure)
			container.holdNewKeys()
			container.swap.Store(swapMiB << 20)
			return s
		}
		first := startRealTimeServer(t, configure)
		c := dial(t, first)
		keys := setLongKeys(c)
		setLongKeys(c) // more records must not raise the estimate
		if !appendOnly {
			c.expect("SAVE", "OK")
		}
		stop(first)
		before := contentsOfFolder(t, dir)

		err := inContainer(12, 0).Serve()
		found := regexp.MustCompile(`limit of 12 MB: they take about (?:1[3-9]|2[0-2]) MB. Raise the limit to (\d+) MB`).FindStringSubmatch(err.Error())
		if found == nil {
			t.Fatal(err)
		}
		if !maps.Equal(before, contentsOfFolder(t, dir)) {
			t.Error("the files have changed")
		}
		needed, _ := strconv.ParseInt(found[1], 10, 64)
		// Keys beyond maxmemory are loaded too, also into swap space. Only noeviction shows that.
		for _, room := range [][2]int64{{needed, 0}, {26, 0}, {12, 14}}[:testenv.Sizes(1, 3, 3)] {
			s := inContainer(room[0], room[1])
			s.config().MaxMemoryPolicy = "noeviction"
			serveLoaded(t, s)
			dial(t, s).expect("DBSIZE", fmt.Sprint(keys))
			stop(s)
		}
	}
}

func TestResyncThatDoesNotFit(t *testing.T) {
	if ranInOwnProcess(t) {
		return
	}
	master, log := startRealTimeServer(t, nil), filepath.Join(t.TempDir(), "log")
	keys := setLongKeys(dial(t, master))
	replica, container := newServerInContainer(t, 12<<20, func(c *Config) {
		c.LogFile, c.ReplicaOf = log, fmt.Sprint("127.0.0.1 ", master.config().Port)
	})
	container.holdNewKeys()
	serveLoaded(t, replica)
	eventually(t, "the replica gives up", func() bool {
		text, _ := os.ReadFile(log)
		return strings.Contains(string(text), "do not fit in the memory limit of 12 MB")
	})
	if len(replica.obstacles()) == 0 {
		t.Error("the replica is ready")
	}
	container.limit.Store(1 << 30)
	c := dial(t, replica)
	eventually(t, "it has all keys", func() bool { return c.run("DBSIZE") == fmt.Sprint(keys) })
}
