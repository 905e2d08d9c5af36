package deploy_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/respclient"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// mockRedisCell is an empty master. It hands over a replica's connection after the full resync, so
// that the test can send calls as redis-cell does.
func mockRedisCell(t *testing.T) (port int, links chan net.Conn) {
	links = make(chan net.Conn, 8)
	return testenv.ServeOnLoopback(t, func(conn net.Conn) {
		for in := bufio.NewReader(conn); ; {
			words, err := respclient.Read(in)
			if err != nil {
				return
			}
			if !strings.EqualFold(words.Elements[0].Text, "PSYNC") {
				fmt.Fprint(conn, "+OK\r\n")
				continue
			}
			snapshot := "REDIS0009\xff" + strings.Repeat("\x00", 8)
			fmt.Fprintf(conn, "+FULLRESYNC %s 0\r\n$%d\r\n%s", strings.Repeat("a", 40), len(snapshot), snapshot)
			links <- conn
			_, _ = io.Copy(io.Discard, in)
		}
	}).Port, links
}

// TestMigrationSteps: by the page's commands, cellserver counts the calls to both servers, and
// restarts as a master with that count.
func TestMigrationSteps(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	masterPort, links := mockRedisCell(t)
	port, file := testenv.FreePort(t), filepath.Join(t.TempDir(), "cell.conf")
	harness.WriteText(t, file, "limits-only yes\nappendonly yes\n")
	page := strings.NewReplacer("cell.conf", file, "DIR", t.TempDir(), "7379", fmt.Sprint(port), "REDIS 6379", fmt.Sprint("127.0.0.1 ", masterPort)).
		Replace(harness.DocSection(t, "how-to/migrating.md", "By replication"))
	steps := regexp.MustCompile(`(?m)^ {7}(cellserver|redis-cli -p) .*`).FindAllString(page, -1)
	if len(steps) != 5 {
		t.Fatalf("the page's commands are %q", steps)
	}
	cli := func(step string) string {
		out, _ := realredis.CLI(t, strings.Fields(step)[1:]...).CombinedOutput()
		return string(out)
	}
	p := harness.Launch(t, false, port, strings.Fields(steps[0])[1:])
	harness.WaitFor(t, "it has the keys", func() bool { return strings.Contains(cli(steps[1]), "master_link_status:up") })
	link, client := <-links, harness.GoRedis(t, p, nil)
	usage := func() int64 { return 100 - harness.Throttle(t, client, "k", 99, 1, 86400, 0)[2] }
	for range 10 {
		fmt.Fprint(link, harness.Encode("HSET", "h", "a", "b"), harness.Encode("CL.THROTTLE", "k", "99", "1", "86400", "3"))
		harness.Throttle(t, client, "k", 99, 1, 86400, 2)
	}
	harness.WaitFor(t, "it counts the calls to both servers", func() bool { return usage() == 50 })
	for _, step := range steps[2:] {
		if out := cli(step); out != "OK\n" {
			t.Fatal(step, out)
		}
	}
	harness.WaitFor(t, "the AOF is complete", func() bool {
		return harness.InfoNumber(t, client, "aof_rewrite_scheduled")+harness.InfoNumber(t, client, "aof_rewrite_in_progress") == 0
	})
	p.Kill()
	client = harness.GoRedis(t, harness.Launch(t, false, port, []string{file}), nil)
	if info := cli(steps[1]); usage() != 50 || !strings.Contains(info, "role:master") {
		t.Error(usage(), info)
	}
}
