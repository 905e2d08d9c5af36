package server

import (
	"fmt"
	"testing"

	"github.com/cellserver/cellserver/internal/slot"
)

// Keys that change without a client's command are in the AOF before another node relies on that.
// Each case runs several times, because the AOF's timer may write them by chance.
func TestAcknowledgedKeysAreInAOF(t *testing.T) {
	parallel(t)
	for _, policy := range []string{"always", "everysec"} {
		t.Run(policy, func(t *testing.T) {
			inFakeTime(t, func(t *testing.T) {
				nodes := startCluster(t, 2, 1, func(c *Config) { c.AppendOnly, c.AppendFsync = true, policy })
				source, target, replica := nodes[0], nodes[1], nodes[2]
				from, to, ids := dial(t, source), dial(t, target), idsOf(nodes)
				status := dial(t, replica)
				from.run("CL.THROTTLE {bar}first 9 1 3600")
				eventually(t, "the replica's AOF is complete", func() bool {
					return countInAOF(replica, "{bar}first") > 0 &&
						fits("*aof_rewrite_in_progress:0*aof_rewrite_scheduled:0*", status.run("INFO persistence"))
				})
				for i, done := 0, 0; done < 4; i++ {
					key := fmt.Sprintf("moved-%d-key", i)
					number := slot.Of([]byte(key))
					owner := func(s *Server) string { return s.view.Load().Owner(number).ID }
					if owner(source) != ids[0] {
						continue
					}
					done++
					from.expect("CL.THROTTLE "+key+" 9 1 3600", "[0 10 9 -1 3600]")
					from.expect("WAIT 1 0", "1")
					if countInAOF(replica, key) == 0 {
						t.Errorf("the replica has acknowledged %s without writing it", key)
					}

					beginJob(t, source, target, fmt.Sprint(number, number))
					eventually(t, "the slot has moved", func() bool { return owner(source) == ids[1] && owner(target) == ids[1] })
					if countInAOF(target, key) == 0 {
						t.Errorf("the target owns %s without having written it", key)
					}

					from.expect(fmt.Sprintf("CLUSTER SETSLOT %d IMPORTING %s", number, ids[1]), "OK")
					to.expect(fmt.Sprintf("CLUSTER SETSLOT %d MIGRATING %s", number, ids[0]), "OK")
					to.expect(fmt.Sprintf("MIGRATE 127.0.0.1 %d %s 0 60000", source.config().Port, key), "OK")
					if countInAOF(target, key) < 2 {
						t.Errorf("MIGRATE has replied without writing the deletion of %s", key)
					}
				}
			})
		})
	}
}
