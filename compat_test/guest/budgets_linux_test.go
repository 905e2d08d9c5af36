package guest_test

import (
	"bytes"
	"os"
	"os/exec"
	"sync"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/memledger"
	"github.com/cellserver/cellserver/internal/testutil/respclient"
)

// keepBudgets fills a server with monthly budgets in the month's last hour. Floods, slow readers, many
// connections and a restart then cost none of them.
func keepBudgets(t *testing.T, s setup, mib int) {
	check(t, exec.Command("/bin/date", "-u", "-s", "2040-01-31 23:01:00").Run()) // the guest's own clock
	check(t, os.WriteFile("/etc/policies.conf", []byte(readFile(t, "/etc/policies.conf")+memledger.Policies), 0o644))
	c := startContainer(t, s, 0, mib).ready()
	dial := func() *respclient.Conn {
		conn, err := c.dialUnix()
		check(t, err)
		return conn
	}
	nameBytes := 60 * mib // the emulator is slow, so few keys must fill the memory
	l := memledger.New(t, dial(), memledger.Options{Seed: 1, NameBytes: nameBytes, Now: time.Now()})
	keys := c.info("maxmemory") / nameBytes // more than fit
	after := func(step string) {
		t.Logf("%s, after %s: %d of %d KiB used, %d keys and %d clients evicted, %d calls refused; the group holds %d MiB, and %d MiB in sockets",
			time.Now().Format(time.TimeOnly), step, c.info("used_memory")>>10, c.info("maxmemory")>>10, c.info("evicted_keys"), c.info("evicted_clients"), l.Refused,
			c.groupFigure("memory.stat", "anon")>>20, c.groupFigure("memory.stat", "sock")>>20)
		if !c.isReady() {
			t.Error("the server is not ready after", step)
		}
	}
	c.do("CL.CHECK", "acme", "api", "1") // so that the slow readers are a known caller
	l.Open(2)
	l.Call(50)
	l.FloodShort(keys / 16)
	after("the first calls")
	l.Fill(2 * keys)
	after("the budgets")
	l.FloodShort(keys / 16)
	after("a flood")

	var slow []*respclient.Conn
	var sending sync.WaitGroup
	// The manual asks for 32 KB of free memory for each of them, and a quarter of the limit is free at most.
	for i := range 4 * mib {
		conn, err := c.dial(6379)
		check(t, err)
		slow = append(slow, conn)
		if i < 3 {
			_, _ = conn.Write(respclient.Append(nil, "KEYS", "*"))
		}
	}
	pipeline := bytes.Repeat(checkCall, 4000)
	for _, conn := range slow {
		sending.Go(func() { _, _ = conn.Write(pipeline) }) // it may be evicted
	}
	l.FloodShort(keys / 32)
	l.AddBudgets(keys / 50)
	l.Call(50)
	after("the slow readers")
	for _, conn := range slow {
		_ = conn.Close()
	}
	sending.Wait()

	c.stop()
	c.start()
	c.ready()
	l.Use(dial())
	l.FloodShort(keys / 16)
	l.Call(50)
	after("a restart")
	l.Verify()
}
