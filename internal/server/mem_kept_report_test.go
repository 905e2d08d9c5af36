package server

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// TestOperatorHearsOfKeptKeys follows a server from a flood of short keys, which is no problem, through the warning and the
// refusals, until it is given more memory.
func TestOperatorHearsOfKeptKeys(t *testing.T) {
	parallel(t)
	s, logged := startLogged(t, policyFileWith(t, "api month 100/month\nlogin tries 1/15m", withMetrics(t), func(c *Config) { c.Shards = 2 }))
	c := dial(t, s)
	expectState := func(kind string, infoLines ...string) {
		t.Helper()
		var kinds []string
		eventually(t, fmt.Sprintf("the problem is %q, and INFO has %q", kind, infoLines), func() bool {
			kinds = slices.DeleteFunc(s.health.Report().Kinds, func(kind string) bool { return kind == "errors" })
			text := c.run("INFO")
			isMissing := func(line string) bool { return !strings.Contains(text, line) }
			return strings.Join(kinds, " ") == kind && !slices.ContainsFunc(infoLines, isMissing)
		})
		get200(t, s, "/readyz")
	}
	setCap := func(bytes int64) { c.expect(fmt.Sprint("CONFIG SET maxmemory ", bytes/15*16), "OK") }
	const largest = `limit \"month\" of policy \"api\"`

	leaveRoom(t, s, c)
	setCap(s.maxmemory.KeptBytes() * 100 / 70)
	for n := 0; s.stats.Collect().Engine.Evicted == 0; n += 5000 {
		pipeline(t, s, "CL.CHECK mallory#"+strings.Repeat("x", 30)+" login 1", n, n+5000, 1)
	}
	expectState("", `kept_largest:\r`, `evicted_budgets:0\r`)

	c.expect("CONFIG SET maxmemory 0", "OK")
	c.expect("FLUSHALL", "OK")
	pipeline(t, s, "CL.CHECK alice# api 1", 0, 10_000, 1)
	setCap(s.maxmemory.KeptBytes() * 100 / 75)
	expectState("", `kept_largest:\r`, `oom_calls:0\r`)
	setCap(s.maxmemory.KeptBytes() * 100 / 85)
	expectState("memory", "kept_largest:"+largest, `kept_largest_perc:100\r`, `refuses_new_keys:0\r`)
	eventually(t, "the warning is logged", func() bool { return strings.Contains(logged(), "Memory is nearly full") })

	setCap(s.maxmemory.KeptBytes() * 100 / 101)
	for _, call := range []string{"CL.CHECK bob api 1", "CL.THROTTLE bob 1 1 86400", "SET bob 1"} {
		if reply := c.run(call); !strings.Contains(reply, "OOM") {
			t.Fatalf("%s: got %s, want OOM", call, reply)
		}
	}
	expectState("memory_full", "kept_largest:"+largest, `refuses_new_keys:1\r`, `oom_calls:3\r`)
	eventually(t, "the refusals are logged", func() bool { return strings.Contains(logged(), "get OOM") })
	metrics := get200(t, s, "/metrics")
	for _, line := range []string{`cellserver_memory_kept_largest_ratio{keys="` + largest + `"} 1`, "cellserver_oom_calls_total 3", `{kind="memory_full"} 1`} {
		if !strings.Contains(metrics, line+"\n") {
			t.Errorf("the metrics lack %s", line)
		}
	}

	setCap(s.maxmemory.KeptBytes() * 2)
	expectState("", `kept_largest:\r`, `refuses_new_keys:0\r`)
	eventually(t, "the end is logged", func() bool { return strings.Contains(logged(), "have room again") })
	if log := logged(); strings.Contains(log+metrics, "alice") || !strings.Contains(log, `is limit "month" of policy "api"`) {
		t.Errorf("the log must name the limit, and neither it nor the metrics a caller:\n%s", log)
	}
}

// TestRefusalIsNoFaultOfTheCall: however a call's OOM is spelled, the remedy is more memory.
func TestRefusalIsNoFaultOfTheCall(t *testing.T) {
	parallel(t)
	s := startServer(t, nil)
	c := dial(t, s)
	c.expect("CONFIG SET maxmemory 1kb", "OK")
	eventually(t, "the server is full", func() bool { return s.maxmemory.Kept().IsFull })
	for range 3 {
		for _, call := range []string{"CL.THROTTLE k 1 1 86400", "SET k 1", "EVAL redis.call('SET','k',1) 0", "MULTI", "INCR k", "EXEC"} {
			c.run(call)
		}
	}
	problems := s.health.Report().Problems
	if len(problems) != 4 {
		t.Errorf("got %+v, want a problem for each of four commands", problems)
	}
	for _, p := range problems {
		if !strings.Contains(p.Remedy, "more memory") {
			t.Errorf("got %+v, want more memory as its remedy", p)
		}
	}
}
