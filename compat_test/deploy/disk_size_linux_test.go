package deploy_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// numbersIn returns the numbers that the groups of a pattern match in a text.
func numbersIn(t *testing.T, text, pattern string) (numbers []int) {
	t.Helper()
	match := regexp.MustCompile(pattern).FindStringSubmatch(text)
	if match == nil {
		t.Fatalf("nothing matches %s", pattern)
	}
	for _, digits := range match[1:] {
		n, _ := strconv.Atoi(digits) // the groups match only digits
		numbers = append(numbers, n)
	}
	return numbers
}

// diskMiB returns the size of the disk that the manual gives a server with the AOF.
func diskMiB(t *testing.T, maxMemoryMiB int) int {
	t.Helper()
	page, err := os.ReadFile("../../docs/operate/persistence.md")
	if err != nil {
		t.Fatal(err)
	}
	factors := numbersIn(t, string(page), "(\\d+) times the server's `used_memory`, plus (\\d+) MB")
	return factors[0]*maxMemoryMiB + factors[1]
}

// TestVolumesFollowTheManual: the chart's volume holds what its pod can write.
func TestVolumesFollowTheManual(t *testing.T) {
	values := deployed(t, "chart/values.yaml")
	podMiB := numbersIn(t, values, `\nmemory: (\d+)Mi`)[0]
	got, want := 1024*numbersIn(t, values, `\nstorage: (\d+)Gi`)[0], diskMiB(t, podMiB*3/4)
	if got < want {
		t.Errorf("the volume has %d MiB, and needs %d", got, want)
	}
}

// folderMiB adds up the files below a folder, except those that vanish meanwhile.
func folderMiB(dir string) int {
	var bytes int64
	_ = filepath.Walk(dir, func(_ string, file os.FileInfo, err error) error {
		if err == nil {
			bytes += file.Size()
		}
		return nil
	})
	return int(bytes >> 20)
}

// TestFullServerFitsItsDisk floods a server with new keys, on a file system of the size that the manual
// gives, while rewrites and snapshots follow one another.
func TestFullServerFitsItsDisk(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	benchmark := realredis.Tool(t, "redis-benchmark")
	maxMemoryMiB := testenv.Size(8, 176)
	dir, capMiB := t.TempDir(), diskMiB(t, maxMemoryMiB)
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, fmt.Sprintf("size=%dm", capMiB)); err != nil {
		t.Log("only the sizes of the files are checked, since no tmpfs can be mounted:", err)
	} else {
		t.Cleanup(func() {
			if err := unix.Unmount(dir, unix.MNT_DETACH); err != nil {
				t.Error(err)
			}
		})
	}
	p := harness.Start(t, "--dir", dir, "--appendonly", "yes", "--shards", "1", "--save", "1 1", "--maxmemory-policy", "volatile-ttl",
		"--maxmemory", fmt.Sprint(maxMemoryMiB, "mb"))
	const recordBytes = 40 // with the eviction that it causes, so the calls append about as much as the disk holds
	flood := testenv.Command(benchmark, "-p", p.Address[len("127.0.0.1:"):], "-q", "-c", "20", "-P", "200", "-r", "1000000000",
		"-n", fmt.Sprint(capMiB<<20/recordBytes), "CL.THROTTLE", "usr:__rand_int__", "15", "1", "3600")
	flooded := make(chan error, 1)
	go func() { flooded <- flood.Run() }()
	peakMiB := 0
	for len(flooded) == 0 {
		peakMiB = max(peakMiB, folderMiB(dir))
		time.Sleep(10 * time.Millisecond)
	}
	if err := <-flooded; err != nil {
		t.Error("redis-benchmark:", err)
	}
	client := harness.GoRedis(t, p, nil)
	rewrites, baseMiB := harness.InfoNumber(t, client, "aof_rewrites"), harness.InfoNumber(t, client, "aof_base_size")>>20
	t.Logf("%d of %d MiB were used, with %d rewrites and a base of %d MiB", peakMiB, capMiB, rewrites, baseMiB)
	if harness.InfoNumber(t, client, "evicted_keys") == 0 {
		t.Error("the server was never full")
	}
	p.Stop(unix.SIGTERM)
	if peakMiB > capMiB || strings.Contains(p.Stdout, unix.ENOSPC.Error()) {
		t.Errorf("the disk was full:\n%s", p.Stdout)
	}
}
