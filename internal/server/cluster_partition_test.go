package server

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestMasterIsCutOff: whichever direction fails, the master stops deciding before a replica begins,
// and it follows that replica once the network is back.
func TestMasterIsCutOff(t *testing.T) {
	parallel(t)
	testenv.DefaultCases(t, "in and out")
	for _, direction := range []string{"in", "out", "in and out"} {
		testenv.Run(t, direction, func(t *testing.T) {
			inFakeTime(t, func(t *testing.T) { testMasterIsCutOff(t, direction) })
		})
	}
}

func testMasterIsCutOff(t *testing.T, direction string) {
	started := 0
	nodes := startCluster(t, 1, 2, func(c *Config) {
		started++
		c.Bind = []string{fmt.Sprint("127.0.1.", started)}
		quickFailover(c)
	})
	old := nodes[0]
	onRoutes := func(change func(from, to string)) {
		for _, other := range nodes[1:] {
			if strings.Contains(direction, "in") {
				change(ipOf(other.config()), ipOf(old.config()))
			}
			if strings.Contains(direction, "out") {
				change(ipOf(old.config()), ipOf(other.config()))
			}
		}
	}
	const call = "CL.THROTTLE k 9 1 3600"
	dialogue{{call, "[0 10 9 *"}, {"WAIT 2 0", "2"}}.run(t, dial(t, old))

	onRoutes(fakeNetworkOf(t).Cut)
	var master *Server
	eventually(t, "a replica takes over", func() bool {
		for _, s := range nodes[1:] {
			if !s.isReplica() && s.mayDecide() {
				master = s
			}
		}
		return master != nil
	})
	if got := dial(t, old).run(call); got != "-"+cluster.ErrDown && !strings.HasPrefix(got, "-MOVED") {
		t.Errorf("the old master answers %s", got)
	}
	dialogue{{call, "[0 10 8 *"}}.run(t, dial(t, master))

	time.Sleep(10 * time.Second)
	onRoutes(fakeNetworkOf(t).Heal)
	eventually(t, "the old master follows", func() bool { return old.isReplica() && digest(old) == digest(master) })
}
