package guest_test

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/respclient"
)

// floodAndRestartEach has a flood of logs take the place of an earlier one's buckets, which are in another
// table. It goes on through a restart of each node, and so through a failover. Long names fill the memory
// as soon as the emulator can.
func floodAndRestartEach(t *testing.T, s setup, mib int) {
	check(t, exec.Command("/bin/ip", "link", "set", "lo", "mtu", "65536").Run())
	var pods []*container
	for number := range 3 {
		pods = append(pods, startContainer(t, s, number, mib, "--cluster-node-timeout", "300000", "--repl-timeout", "300"))
	}
	master := func() *container {
		for _, pod := range pods {
			pod.ready()
		}
		return pods[slices.IndexFunc(pods, func(c *container) bool { return strings.Contains(c.do("ROLE"), "master") })]
	}
	const nameBytes = 8000
	percent, names := master().info("maxmemory")/100/(nameBytes+30), 0
	padding := strings.Repeat("0", nameBytes)
	key := func(prefix string, n int) string { return fmt.Sprintf("%s:{%d}%s", prefix, n, padding) }
	add := func(share int, prefix string, limit ...string) {
		conn, err := master().dialUnix()
		check(t, err)
		defer conn.Close()
		for end := names + share*percent; names < end; names += 20 {
			var commands []byte
			for i := range 20 {
				commands = respclient.Append(commands, append([]string{"CL.THROTTLE", key(prefix, names+i)}, limit...)...)
			}
			check(t, exchange(conn, commands, 20))
		}
		t.Logf("%d names were sent", names)
	}
	add(50, "customer", "99", "1", "864000")
	add(60, "first", "99", "1", "864000")
	add(35, "second", "LOG", "5", "3600")
	first := master()
	for i := range pods {
		pod := pods[(slices.Index(pods, first)+i)%len(pods)]
		t.Logf("%s uses %d MiB, and holds %d", pod.ip, pod.info("used_memory")>>20, pod.groupFigure("memory.stat", "anon")>>20)
		pod.stop()
		pod.start()
		if i == 0 && master() == first {
			t.Error("there was no failover")
		}
		add(5, "second", "LOG", "5", "3600")
	}
	for last, n := master(), 0; n < 50*percent; n += percent {
		if last.do("EXISTS", key("customer", n)) != ":1\r\n" {
			t.Fatalf("customer %d is lost", n)
		}
	}
}
