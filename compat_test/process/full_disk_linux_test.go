package process_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sys/unix"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// fullDiskBytes is the size to which the server's files are limited until the limit is lifted. To the server, that looks like a
// disk that fills up in the middle of a write.
const fullDiskBytes = 300_000

// TestFullDiskOutside makes the real binary run out of room for its log and then gives it room again. Every change that was
// answered survives a kill, and meanwhile the server answers what it can.
func TestFullDiskOutside(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	for _, policy := range []string{"always", "everysec", "no"} {
		t.Run(policy, func(t *testing.T) {
			t.Parallel()
			folder := t.TempDir()
			arguments := []string{"--appendonly", "yes", "--appendfsync", policy, "--dir", folder, "--auto-aof-rewrite-percentage", "0", "--shards", "1"}
			p := harness.Start(t, arguments...)
			client := harness.GoRedis(t, p, func(o *redis.Options) { o.MaxRetries = -1 })
			limitFiles(t, p, fullDiskBytes)
			answered := fillDisk(t, client)
			if policy == "always" {
				refusesChangesOnly(t, client)
			} else if err := throttled(client, "meanwhile"); err != nil {
				t.Error("while the disk is full:", err)
			}
			limitFiles(t, p, unix.RLIM_INFINITY)
			harness.WaitFor(t, "the log is written again", func() bool {
				info, err := client.Info(context.Background(), "persistence").Result()
				return err == nil && strings.Contains(info, "aof_last_write_status:ok")
			})
			harness.WaitFor(t, "changes are taken again", func() bool { return throttled(client, "after") == nil })
			harness.WaitFor(t, "the last change is in the AOF", func() bool { return aofHas(folder, "after") })
			p.Logs("AOF write error looks solved") // it follows a sync, which writes do not wait for
			p.Kill()
			for _, line := range []string{"Error writing to the AOF file: ", "AOF write error looks solved"} {
				if strings.Count(p.Stdout, line) != 1 {
					t.Errorf("%q is not once in the log: %s", line, p.Stdout)
				}
			}
			client = harness.GoRedis(t, harness.Start(t, arguments...), nil)
			missing, err := client.Exists(context.Background(), append(answered, "after")...).Result()
			if missing = int64(len(answered)+1) - missing; missing > 0 || err != nil {
				t.Errorf("%d of %d keys are missing after the restart, %v", missing, len(answered)+1, err)
			}
		})
	}
}

// limitFiles sets how large files of a running server may become.
func limitFiles(t *testing.T, p *harness.Process, bytes uint64) {
	t.Helper()
	if err := unix.Prlimit(p.Command.Process.Pid, unix.RLIMIT_FSIZE, &unix.Rlimit{Cur: bytes, Max: unix.RLIM_INFINITY}, nil); err != nil {
		t.Fatal(err)
	}
}

func throttled(client *redis.Client, key string) error {
	return client.Do(context.Background(), "CL.THROTTLE", key, 15, 30, 3600).Err()
}

// fillDisk makes keys until the log can't be written, and returns those that were answered.
func fillDisk(t *testing.T, client *redis.Client) (answered []string) {
	t.Helper()
	ctx := context.Background()
	for deadline := time.Now().Add(harness.Patience); time.Now().Before(deadline); {
		pipe := client.Pipeline()
		for range 500 {
			pipe.Do(ctx, "CL.THROTTLE", fmt.Sprint("key", len(answered)+pipe.Len()), 15, 30, 3600)
		}
		commands, _ := pipe.Exec(ctx) // each has its error
		for _, command := range commands {
			if command.Err() == nil {
				answered = append(answered, fmt.Sprint(command.Args()[1]))
			}
		}
		time.Sleep(20 * time.Millisecond) // the AOF may be written only once a second
		info, err := client.Info(ctx, "persistence").Result()
		if err != nil {
			t.Fatal("INFO while the disk is full: ", err)
		}
		if strings.Contains(info, "aof_last_write_status:err") {
			return answered
		}
	}
	t.Fatal("the disk does not run full")
	return nil
}

// refusesChangesOnly: on a full disk, under always, changes are refused with a reason and everything else is answered.
func refusesChangesOnly(t *testing.T, client *redis.Client) {
	t.Helper()
	ctx := context.Background()
	for range 20 {
		var refusal redis.Error
		if err := throttled(client, "new"); !errors.As(err, &refusal) || !strings.HasPrefix(err.Error(), "MISCONF Errors writing to the AOF file: ") {
			t.Error("a change: ", err)
		}
		for _, command := range [][]any{{"PING"}, {"EXISTS", "key0"}, {"CL.PROBE", "key0", 15, 30, 3600}, {"DBSIZE"}} {
			if err := client.Do(ctx, command...).Err(); err != nil {
				t.Error(command, err)
			}
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// TestLittleRoom: status warns while everything still works, and the server rewrites so soon that no write fails.
func TestLittleRoom(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	p := harness.Start(t, "--appendonly", "yes", "--save", "", "--dir", t.TempDir())
	client := harness.GoRedis(t, p, nil)
	warns := func() bool {
		_, out, _ := harness.ExitCode(t, "status", "--url", "redis://"+p.Address)
		return strings.Contains(out, "of room in its dir")
	}
	limitFiles(t, p, 1536<<10)
	harness.WaitFor(t, "status warns", warns)
	for range 3 {
		before := harness.InfoNumber(t, client, "aof_rewrites")
		for range 50 { // just over three quarters of the least allowance
			if err := client.Set(t.Context(), "k", strings.Repeat("v", 16000), 0).Err(); err != nil {
				t.Fatal(err)
			}
		}
		harness.WaitFor(t, "the AOF is rewritten", func() bool { return harness.InfoNumber(t, client, "aof_rewrites") > before })
	}
	limitFiles(t, p, unix.RLIM_INFINITY)
	harness.WaitFor(t, "the warning ends", func() bool { return client.Ping(t.Context()).Err() == nil && !warns() })
	if p.Kill(); strings.Contains(p.Stdout, "Error writing") {
		t.Error(p.Stdout)
	}
}

// aofHas reports whether one of the AOF's files has a key's name. A record has that in full unless the key
// before it in the same write begins or ends alike.
func aofHas(folder, key string) bool {
	files, _ := filepath.Glob(filepath.Join(folder, "appendonlydir", "*")) // the pattern is valid
	return slices.ContainsFunc(files, func(path string) bool {
		content, _ := os.ReadFile(path) // a rewrite may have removed it
		return bytes.Contains(content, []byte(key))
	})
}

// TestSyncOnFullDisk: no sync succeeds while its changes are in memory only, and SIGTERM does not lose
// them. When there is room again, an idle server recovers by itself.
func TestSyncOnFullDisk(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	arguments := withPlans(t, "--appendonly", "yes", "--save", "", "--dir", t.TempDir())
	p := harness.Start(t, arguments...)
	client, run := harness.GoRedis(t, p, nil), harness.SyncRun{URL: "redis://" + p.Address}
	const file = "id,plan\nacme,pro\n"
	limitFiles(t, p, 1)
	run.Want(t, file, 1, "broke off with 0 of 1", "MISCONF", "repeat it")
	run.Want(t, file, 1, "1 unchanged", "sync again", "MISCONF")
	run.Want(t, file+"initech,pro\n", 1, "broke off with 0 of 1", "MISCONF")
	if err := p.Command.Process.Signal(unix.SIGTERM); err != nil {
		t.Fatal(err)
	}
	p.Logs("can't exit: the AOF, which the next start loads, lacks changes")
	if err := throttled(client, "meanwhile"); err != nil {
		t.Error("after SIGTERM:", err)
	}
	limitFiles(t, p, unix.RLIM_INFINITY)
	p.Logs("AOF write error looks solved")
	run.Want(t, file+"initech,pro\n", 0, "1 changed, 1 unchanged")
	p.Kill()
	if n, err := harness.GoRedis(t, harness.Start(t, arguments...), nil).Exists(t.Context(), "cl:{acme}", "cl:{initech}", "meanwhile").Result(); n != 3 {
		t.Errorf("%d of 3 keys are left, %v", n, err)
	}
}
