package guest_test

import (
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
)

func TestSystemd(t *testing.T) { onDebian(t, testSystemd) }

func testSystemd(s harness.Shell) {
	const (
		journal  = "systemctl status cellserver; journalctl -n 50 -u cellserver"
		policies = "/etc/cellserver/policies.conf"
		kill     = "kill -9 $(systemctl show --value -p MainPID cellserver)"
		restarts = "$(systemctl show --value -p NRestarts cellserver)"
	)
	s.Run("cp prebuilt/cellserver .") // as go build would
	s.Run(inHeader(s.T, "deploy/cellserver.service", 0))
	s.Want("redis-cli CL.CHECK acme api 1 | head -n 1", "0") // at once
	ledger := keepLedger(s.T, "the client", plainCaller(s.T, redis.Options{}))

	step(s, "sandbox", journal, func(s harness.Shell) {
		for _, command := range []string{"CONFIG REWRITE", "SAVE", "BGREWRITEAOF"} {
			s.Run("redis-cli -e " + command)
		}
		await(s, "redis-cli INFO persistence | grep aof_rewrite_in_progress:0")
		s.Run("redis-cli INFO persistence | grep aof_last_bgrewrite_status:ok")
	})
	step(s, "memory limit", journal, func(s harness.Shell) {
		s.Run("systemctl set-property cellserver MemoryMax=256M")
		await(s, hasMaxmemory("redis-cli", 176))
	})
	step(s, "reload", journal, func(s harness.Shell) {
		s.Run("sed -i /^search/d " + policies)
		s.WantRefused("systemctl reload cellserver", "failed")
		s.Run("redis-cli -e CL.CHECK acme search 1; redis-cli -e CL.POLICY LOAD; systemctl reload cellserver")
		await(s, "redis-cli CL.CHECK acme search 1 | grep -i 'unknown policy'")
	})
	step(s, "kill", journal, func(s harness.Shell) {
		s.Run(kill)
		await(s, "[ "+restarts+" = 1 ]")
		ledger.awaitAnswers(s.T)
	})
	step(s, "invalid file", journal, func(s harness.Shell) {
		s.Run("echo 'api day 5/fortnight' >>" + policies)
		s.WantRefused("systemctl reload cellserver", "failed")
		await(s, "journalctl -u cellserver | grep fortnight")
		s.Run("redis-cli -e CL.CHECK acme api 1; " + kill)
		await(s, "[ "+restarts+" = 2 ] && redis-cli -e CL.CHECK acme api 1")

		// Without its kept policies, the server cannot start.
		s.Run("rm /var/lib/cellserver/kept-policies.conf")
		// By default, systemd gives up after 5 starts in 10 s. Emulated starts are too slow for that, so they get more time.
		s.Run("echo DefaultStartLimitIntervalSec=1h >>/etc/systemd/system.conf; systemctl daemon-reload; " + kill)
		await(s, "[ "+restarts+" -gt 8 ] || systemctl is-failed cellserver")
		s.Run("sed -i s/fortnight/day/ " + policies)
		s.Run("! systemctl is-failed cellserver")
		ledger.awaitAnswers(s.T)
	})
	step(s, "stop", journal, func(s harness.Shell) {
		s.Want("systemctl stop cellserver; systemctl show --value -p Result -p ExecMainStatus cellserver | xargs", "success 0")
		s.Run("systemctl start cellserver; redis-cli -e CL.CHECK acme api 1")
		ledger.awaitAnswers(s.T)
	})
}
