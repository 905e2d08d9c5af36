package guest_test

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/respclient"
)

// floodAndRestartEach has a flood of logs take the place of an earlier one's buckets, which are in another
// table. It goes on through a failover and a restart of each node. Long names fill the memory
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
	const customers = 40 // percent
	add(customers, "customer", "99", "1", "864000")
	add(108-customers, "first", "0", "1", "3600")
	add(25, "second", "LOG", "5", "3600")
	// A stopping master would not wait for its replicas as long as the emulator needs.
	next, offset := pods[(slices.Index(pods, master())+1)%len(pods)], master().info("master_repl_offset")
	next.waitFor("it has caught up", func() bool { return next.info("master_repl_offset") >= offset })
	next.waitFor("it has taken over", func() bool {
		conn, err := next.dialUnix()
		check(t, err)
		defer conn.Close()
		_, _ = conn.Do("CLUSTER", "FAILOVER") // it may time out, or be under way
		return strings.Contains(next.do("ROLE"), "master")
	})
	for _, pod := range pods {
		t.Logf("%s uses %d MiB, and holds %d", pod.ip, pod.info("used_memory")>>20, pod.groupFigure("memory.stat", "anon")>>20)
		pod.stop()
		pod.start()
		add(3, "second", "LOG", "5", "3600")
	}
	for last, n := master(), 0; n < customers*percent; n += percent {
		if last.do("EXISTS", key("customer", n)) != ":1\r\n" {
			t.Fatalf("customer %d is lost", n)
		}
	}
}
