package replication_test

import (
	"net"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// resyncTwice fills a master, and has the replica load its keys and then replace them by a second
// full resync. It returns the replica's RSS in between.
func resyncTwice(t testing.TB, replica *harness.Process, keys int) (resident int) {
	t.Helper()
	master := harness.Start(t, "--save", "")
	harness.FillWithKeys(t, master, keys)
	host, port, _ := net.SplitHostPort(master.Address)
	client := harness.GoRedis(t, replica, nil)
	for range 2 {
		resident = harness.ResidentBytes(t, replica.Command.Process.Pid)
		for _, target := range [][2]string{{"NO", "ONE"}, {host, port}} { // NO ONE begins another history
			if err := client.Do(t.Context(), "REPLICAOF", target[0], target[1]).Err(); err != nil {
				t.Fatal(err)
			}
		}
		harness.Eventually(t, "the link is up", 5*harness.Patience, func() bool {
			return client.InfoMap(t.Context(), "replication").Item("Replication", "master_link_status") == "up"
		})
	}
	if got, err := client.DBSize(t.Context()).Result(); got != int64(keys) {
		t.Fatalf("%d of %d keys, %v", got, keys, err)
	}
	return resident
}

// TestResyncWithinProcessLimit: the memory that the process may use counts even without maxmemory.
func TestResyncWithinProcessLimit(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	replica := harness.StartWithEnv(t, "GOMEMLIMIT=24MiB", "--save", "", "--maxmemory", "0", "--shards", "1")
	resyncTwice(t, replica, 300_000)
	replica.Logs("Flushing old data")
}

// BenchmarkResyncMemory reports a replica's peak RSS when its keys fit once but not twice.
func BenchmarkResyncMemory(b *testing.B) {
	for name, startReplica := range map[string]func(b *testing.B) *harness.Process{
		"unlimited": func(b *testing.B) *harness.Process { return harness.Start(b, "--save", "") },
		"maxmemory": func(b *testing.B) *harness.Process {
			return harness.Start(b, "--save", "", "--maxmemory", testenv.Size("24mb", "192mb"))
		},
		"process": func(b *testing.B) *harness.Process { // as in a container of 32 or 256 MiB
			return harness.StartWithEnv(b, "GOMEMLIMIT="+testenv.Size("28MiB", "224MiB"), "--save", "", "--maxmemory", "0")
		},
	} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				replica := startReplica(b)
				b.ReportMetric(harness.Mebibytes(resyncTwice(b, replica, testenv.Size(500_000, 4_000_000))), "MiB-before")
				b.ReportMetric(harness.Mebibytes(harness.PeakResidentBytes(b, replica.Command.Process.Pid)), "MiB-peak")
			}
		})
	}
}
