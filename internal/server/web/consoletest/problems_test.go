package consoletest

import (
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

func TestHeaderShowsAnotherNodesProblem(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	nodes := startCluster(t, 1, 2, withMetrics(t))
	master, p := dial(t, nodes[0]), openConsole(t, nodes[1])
	master.expect("ACL SETUSER shop on >x", "OK")
	p.shows("problems", address(nodes[0])+" has users or passwords that other nodes lack", "cellserver status")
	p.await(`document.querySelector("#state.bad")?.textContent.startsWith("1 problem")`)
	p.lacks("shop")
	p.fitsWidths()
	master.run("ACL DELUSER shop")
	p.await(`document.querySelector("#state.good") !== null && document.querySelector("#problems").textContent === ""`)
}
