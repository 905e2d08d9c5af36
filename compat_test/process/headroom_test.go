package process_test

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/redis/rueidis"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/policy/plansync"
	"github.com/cellserver/cellserver/internal/restore"
)

// A fakeGroup is a file system with a control group. Its usage is asked for at each reading.
type fakeGroup struct {
	limitMiB, processes int
	usedMiB             func() int
}

func (g fakeGroup) Open(name string) (fs.File, error) {
	files := map[string]any{
		"proc/self/cgroup":    "0::/",
		"proc/self/mountinfo": "36 25 0:32 / /group rw - cgroup2 cgroup2 rw",
		"group/memory.max":    g.limitMiB << 20,
		"group/cgroup.procs":  strings.Repeat("1\n", g.processes),
	}
	if name == "group/memory.current" {
		files[name] = g.usedMiB() << 20
	}
	if files[name] == nil {
		return nil, fs.ErrNotExist
	}
	return fstest.MapFS{name: {Data: fmt.Append(nil, files[name])}}.Open(name)
}

func always(usedMiB int) func() int { return func() int { return usedMiB } }

// fullWithKeys returns a group that is full as soon as the node has a key.
func fullWithKeys(t *testing.T, n *harness.StoreNode) fakeGroup {
	return fakeGroup{64, 2, func() int {
		if n.Do(t, "DBSIZE") == "0" {
			return 10
		}
		return 63
	}}
}

func connectTo(n *harness.StoreNode) (rueidis.Client, error) {
	return rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{n.Address}, DisableCache: true})
}

// wantOutcome checks an error against a pattern, and the number of keys. It then empties the node.
func wantOutcome(t *testing.T, n *harness.StoreNode, err error, pattern, keys string) (groups []string) {
	t.Helper()
	groups = regexp.MustCompile(pattern).FindStringSubmatch(fmt.Sprint(err))
	if got := n.Do(t, "DBSIZE"); groups == nil || got != keys {
		t.Fatalf("%v with %s keys, want %s with %s", err, got, pattern, keys)
	}
	n.Do(t, "FLUSHALL")
	return groups
}

func TestSyncStaysWithinItsContainer(t *testing.T) {
	t.Parallel()
	n, file := harness.StartSingleStore(t, withPlans(t)...)[0], harness.ManyCustomers(2000, "pro")
	run := func(group fakeGroup, file string) error {
		connect := func() (rueidis.Client, error) { return connectTo(n) }
		return plansync.Sync{Root: group, Connect: connect, Out: io.Discard, Errors: io.Discard}.Run(strings.NewReader(file))
	}
	// The error counts the whole file, and its advice works.
	crowded := fakeGroup{64, 2, always(56)}
	advice := wantOutcome(t, n, run(crowded, file), `^nothing was changed: .* 64 MiB.* 2000 rows need about .* at least (\d+) MiB$`, "0")
	advised, _ := strconv.Atoi(advice[1])
	wantOutcome(t, n, run(fakeGroup{advised, 1, always(20)}, file), "<nil>", "2000")
	wantOutcome(t, n, run(crowded, harness.ManyCustomers(100, "pro")), "<nil>", "100")

	wantOutcome(t, n, run(crowded, "id,plan\n\"a"+strings.Repeat(file, 30)), "^nothing was changed: .* line 2 .* unclosed quote", "0")
	wantOutcome(t, n, run(crowded, strings.Repeat("a,", 1<<18)), "^nothing was changed: .* line 1 ", "0")

	after := func(readings, usedMiB int) func() int {
		return func() int {
			if readings--; readings >= 0 {
				return 10
			}
			return usedMiB
		}
	}
	// The group fills up while the sync reads, checks and compares the rows, each in four batches.
	for _, readings := range []int{2, 6, 10} {
		wantOutcome(t, n, run(fakeGroup{64, 2, after(readings, 63)}, file), "^nothing was changed: .* 2000 rows need .* MiB$", "0")
	}
	wantOutcome(t, n, run(fullWithKeys(t, n), file), "broke off with 500 of 4000 .* short of memory", "250")

	// Only a server in the same group needs room, and only for what is new.
	wantOutcome(t, n, run(fakeGroup{64, 2, after(1, 61)}, file), "^nothing was changed: .* a server in this container", "0")
	if err := run(fakeGroup{64, 1, after(1, 61)}, file); err != nil {
		t.Fatal(err)
	}
	wantOutcome(t, n, run(fakeGroup{64, 2, after(1, 61)}, file), "<nil>", "2000")
}

func TestRestoreStaysWithinItsContainer(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	n := harness.StartSingleStore(t, withPlans(t, "--dir", dir)...)[0]
	harness.SyncRun{URL: n.URL()}.Want(t, harness.ManyCustomers(2500, "pro"), 0)
	n.Do(t, "SAVE")
	backup := filepath.Join(dir, "backup.rdb")
	wantOutcome(t, n, os.Rename(filepath.Join(dir, "dump.rdb"), backup), "<nil>", "2500")
	run := func(group fakeGroup) error {
		file, err := os.Open(backup)
		if err != nil {
			return err
		}
		defer file.Close()
		return restore.Run(func(int) (rueidis.Client, error) { return connectTo(n) }, []*os.File{file}, io.Discard, group)
	}
	wantOutcome(t, n, run(fakeGroup{64, 2, always(54)}), "<nil>", "2500")
	wantOutcome(t, n, run(fakeGroup{64, 2, always(55)}), "^nothing was restored: .* 1 MiB short of memory", "0")
	wantOutcome(t, n, run(fullWithKeys(t, n)), "broke off after 1000 keys.* short of memory", "1000")
}
