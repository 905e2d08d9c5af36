package cluster

import (
	"encoding/json"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestRefusals: what can't be is refused in Redis's words, and changes nothing.
func TestRefusals(t *testing.T) {
	start := apply(t, threeMasters(t), Change{Action: DelSlots, By: idC, Slots: []Range{{16383, 16383}}})
	five := []Range{{5, 5}}
	for _, row := range []struct {
		change Change
		want   string
	}{
		{Change{Action: AddSlots, By: idA, Slots: []Range{{16383, 16383}, {1, 1}}}, "Slot 1 is already busy"},
		{Change{Action: AddSlots, By: idD, Slots: []Range{{16383, 16383}}}, "Only a master can have slots"},
		{Change{Action: DelSlots, By: idA, Slots: []Range{{16383, 16383}}}, "Slot 16383 is already unassigned"},
		{Change{Action: Import, By: idA, Node: idB, Slots: five}, "I'm already the owner of hash slot 5"},
		{Change{Action: Import, By: idB, Node: "x", Slots: five}, "I don't know about node x"},
		{Change{Action: Import, By: idD, Node: idA, Slots: five}, "Please use SETSLOT only with masters."},
		{Change{Action: Import, By: idB, Node: idD, Slots: five}, "Target node is not a master"},
		{Change{Action: Import, By: idB, Node: idC, Slots: five}, "Node " + idC + " is not the owner of hash slot 5"},
		{Change{Action: Migrate, By: idB, Node: idA, Slots: five}, "I'm not the owner of hash slot 5"},
		{Change{Action: Migrate, By: idA, Node: "x", Slots: five}, "I don't know about node x"},
		{Change{Action: Migrate, By: idA, Node: idD, Slots: five}, "Target node is not a master"},
		{Change{Action: Give, Node: "x", Slots: five}, "Unknown node x"},
		{Change{Action: Give, Node: idD, Slots: five}, "Target node is not a master"},
		{Change{Action: Forget, By: idB, Node: "x"}, "Unknown node x"},
		{Change{Action: Forget, By: idB, Node: idB}, "I tried hard but I can't forget myself..."},
		{Change{Action: Forget, By: idD, Node: idA}, "Can't forget my master!"},
		{Change{Action: Forget, By: idB, Node: idA}, "Node " + idA + " has replicas: have them follow another master first"},
		{Change{Action: Replicate, By: idD, Node: "x"}, "Unknown node x"},
		{Change{Action: Replicate, By: idD, Node: idD}, "Can't replicate myself"},
		{Change{Action: Replicate, By: idB, Node: idD}, "I can only replicate a master, not a replica."},
		{Change{Action: Replicate, By: idB, Node: idA}, "To set a master the node must be empty and without assigned slots."},
		{Change{Action: Promote, By: "x"}, "Unknown node x"},
		{Change{Action: SetEpoch, Epoch: 9}, "The user can assign a config epoch only when the node does not know any other node."},
		{Change{Action: Found, Map: New(nodeOf(idA))}, "The cluster exists"},
	} {
		after, err := start.Apply(&row.change, 99)
		if err == nil || err.Error() != "ERR "+row.want || after != start {
			t.Errorf("%s by %.1s: %v, want %s", row.change.Action, row.change.By, err, row.want)
		}
	}
	if _, err := start.Apply(&Change{Action: "dance"}, 99); err != ErrUnknownAction {
		t.Errorf("a later version's entry: %v", err)
	}
}

// TestSlotMoves follows a slot by the steps of redis-cli, as its owner and its target show it.
func TestSlotMoves(t *testing.T) {
	topology, slots := threeMasters(t), []Range{{5460, 5460}}
	for _, step := range []struct{ change, atA, atB string }{
		{"import", "0-5460", "5461-10922 [5460-<-<a>]"},
		{"migrate", "0-5460 [5460->-<b>]", "5461-10922 [5460-<-<a>]"},
		{"give", "0-5459", "5460-10922"},
		{"give", "0-5459", "5460-10922"}, // redis-cli tells everybody
	} {
		change := Change{Action: Action(step.change), By: idB, Node: idA, Slots: slots, Yielded: true}
		if step.change != "import" {
			change.By, change.Node = idA, idB
		}
		topology = apply(t, topology, change)
		for id, want := range map[string]string{idA: step.atA, idB: step.atB} {
			if lines := short(nodesOf(topology, id)); !strings.Contains(lines, "connected "+want+"\n") {
				t.Errorf("after %s %.1s shows\n%swant %s", step.change, id, lines, want)
			}
		}
	}
	if epoch := topology.Node(idB).Epoch; epoch != topology.Epoch {
		t.Errorf("b has a slot of a, and not the greatest epoch: %d", epoch)
	}
}

// TestTwoOwnersMeet: if a newcomer has slots of others, they go to the greater epoch, or else to the smaller ID.
func TestTwoOwnersMeet(t *testing.T) {
	for _, row := range []struct {
		epochA, epochB uint64
		want           string
	}{{1, 2, idB}, {2, 1, idA}, {0, 0, idA}} {
		a, b := nodeOf(idA), nodeOf(idB)
		a.Epoch, b.Epoch = row.epochA, row.epochB
		topology := apply(t, New(a), Change{Action: AddSlots, By: idA, Slots: everySlot}, Change{Action: Join, Joins: &b, Slots: everySlot})
		if got := topology.Owner(7).ID; got != row.want {
			t.Errorf("epochs %d and %d: slot 7 belongs to %.1s", row.epochA, row.epochB, got)
		}
		if topology.Node(idA).Epoch == topology.Node(idB).Epoch {
			t.Error("two masters have the same epoch")
		}
	}
}

// TestPromote: the replica gets all that its master had, the move of a slot to it included, and its master follows it.
func TestPromote(t *testing.T) {
	start := threeMasters(t)
	topology := apply(t, start, Change{Action: Migrate, By: idB, Node: idA, Slots: []Range{{6000, 6000}}}, Change{Action: Promote, By: idD, AsOf: start.Index})
	if slots := topology.Slots(idD); !slices.Equal(slots, []Range{{0, 5460}}) || topology.Node(idA).Master != idD || !topology.Node(idD).IsMaster() {
		t.Errorf("d has %v:\n%s", slots, short(nodesOf(topology, idB)))
	}
	if move, _ := topology.Move(6000); move != (Move{idD, true}) {
		t.Errorf("slot 6000 is on its way to %.1s", move.To)
	}
}

// TestPromoteIsOutdated: nobody takes over by a plan from before one of the two nodes has gone on. The master may decide again then, and the
// replica may have lost its keys.
func TestPromoteIsOutdated(t *testing.T) {
	topology := threeMasters(t)
	promote := Change{Action: Promote, By: idD, Yielded: true, AsOf: topology.Index}
	if after := apply(t, topology, Change{Action: Resume, By: idB}, promote); after.Owner(0).ID != idD || after.Node(idD).Since != after.Index {
		t.Errorf("d has not taken over:\n%s", short(nodesOf(after, idA)))
	}
	for _, c := range []Change{{Action: Resume, By: idA}, {Action: Resume, By: idD}, {Action: Replicate, By: idD, Node: idB}} {
		if _, err := apply(t, topology, c).Apply(&promote, 99); err == nil {
			t.Errorf("d takes over after %s by %s", c.Action, short(c.By))
		}
	}
	apply(t, topology, Change{Action: Resume, By: "x"}) // a newcomer, which is not in the map yet
}

// TestTarget: a slot can change its target before keys leave, and not afterwards.
func TestTarget(t *testing.T) {
	slots := []Range{{5, 5}}
	topology := apply(t, threeMasters(t), Change{Action: Import, By: idB, Node: idA, Slots: slots}, Change{Action: Import, By: idC, Node: idA, Slots: slots},
		Change{Action: Migrate, By: idA, Node: idB, Slots: slots}, Change{Action: Import, By: idB, Node: idA, Slots: slots})
	for _, c := range []Change{{Action: Import, By: idC, Node: idA, Slots: slots}, {Action: Migrate, By: idA, Node: idC, Slots: slots}} {
		if _, err := topology.Apply(&c, 99); err == nil || !strings.HasPrefix(err.Error(), "ERR Hash slot 5 is on its way to "+idB) {
			t.Errorf("%s: %v", c.Action, err)
		}
	}
}

// TestGiveFromOwnerThatIsBack: a slot of a failed master can be given away without asking that, but not once it is back.
func TestGiveFromOwnerThatIsBack(t *testing.T) {
	slots := []Range{{5, 5}}
	give, asked := Change{Action: Give, Node: idB, Slots: slots}, Change{Action: Give, Node: idB, Slots: slots, Yielded: true}
	failed := apply(t, threeMasters(t), Change{Action: Fail, Node: idA})
	if owner := apply(t, failed, give).Owner(5).ID; owner != idB {
		t.Errorf("the slot belongs to %s", short(owner))
	}
	back := apply(t, failed, Change{Action: Alive, Node: idA})
	moving := apply(t, back, Change{Action: Migrate, By: idA, Node: idB, Slots: slots})
	stable := apply(t, moving, Change{Action: Stable, By: idA, Slots: slots})
	for name, row := range map[string]struct {
		from   *Topology
		change Change
	}{
		"the owner is back":       {back, give},
		"it was not asked":        {moving, give},
		"keys may be born there":  {stable, asked},
		"keys are born elsewhere": {moving, Change{Action: Give, Node: idC, Slots: slots, Yielded: true}},
	} {
		if after, err := row.from.Apply(&row.change, 99); err == nil {
			t.Errorf("%s, and the slot belongs to %s", name, short(after.Owner(5).ID))
		}
	}
}

// TestDelSlots: a node can't take slots from another.
func TestDelSlots(t *testing.T) {
	topology := apply(t, threeMasters(t), Change{Action: DelSlots, By: idB, Slots: []Range{{5460, 5461}}})
	if topology.Owner(5460) == nil || topology.Owner(5461) != nil {
		t.Errorf("after b gives up slots 5460, which it does not have, and 5461:\n%s", short(nodesOf(topology, idA)))
	}
}

// TestForget: a node is gone with its slots, and to forget it again is no error, for tools tell every node.
func TestForget(t *testing.T) {
	forget := Change{Action: Forget, By: idA, Node: idC}
	topology := apply(t, threeMasters(t), Change{Action: Migrate, By: idB, Node: idC, Slots: []Range{{6000, 6000}}}, forget, forget)
	if _, isOpen := topology.Move(6000); isOpen || topology.Owner(16000) != nil || topology.Node(idC) != nil {
		t.Errorf("c is still there:\n%s", short(nodesOf(topology, idA)))
	}
	c := nodeOf(idC)
	if topology = apply(t, topology, Change{Action: Join, Joins: &c}); topology.Node(idC) == nil {
		t.Error("c can't come back")
	}
}

// check fails unless the map is sound: slots belong to masters, moves lead from one to another, masters' epochs differ.
func check(t *testing.T, topology *Topology) {
	t.Helper()
	epochs := map[uint64]bool{}
	for _, n := range topology.Nodes() {
		if master := topology.Node(n.Master); !n.IsMaster() && (master == nil || !master.IsMaster()) {
			t.Fatalf("%.1s follows %.1s, which is no master", n.ID, n.Master)
		}
		if n.IsMaster() && n.Epoch != 0 && epochs[n.Epoch] {
			t.Fatalf("two masters have epoch %d", n.Epoch)
		}
		epochs[n.Epoch] = n.IsMaster()
	}
	for i := range slot.Count {
		owner := topology.Owner(i)
		if owner != nil && !owner.IsMaster() {
			t.Fatalf("slot %d belongs to %.1s, which is no master", i, owner.ID)
		}
		if move, isOpen := topology.Move(i); isOpen {
			if to := topology.Node(move.To); owner == nil || to == nil || !to.IsMaster() || to == owner {
				t.Fatalf("slot %d of %.1s is on its way to %.1s", i, owner.ID, move.To)
			}
		}
	}
	for _, job := range topology.Jobs() {
		from, to := topology.Node(job.From), topology.Node(job.To)
		if job.State == Running && (from == nil || to == nil || from == to || !from.IsMaster() || !to.IsMaster()) {
			t.Fatalf("a job goes from %.1s to %.1s", job.From, job.To)
		}
	}
}

// TestApplyAtRandom applies changes at random. Each map is sound, survives its encoding, and a refused change leaves it as it was.
func TestApplyAtRandom(t *testing.T) {
	seeds := []uint64{123} // the first once had a slot on its way to a replica
	for i := range testenv.Size[uint64](2, 10) {
		seeds = append(seeds, testenv.Seed()+i)
	}
	all := []Action{Join, Forget, Address, AddSlots, DelSlots, Import, Migrate, Stable, Give, Begin, Open, Hand, End, Replicate, Promote, Resume, Fail, Alive, BumpEpoch}
	for _, seed := range seeds {
		t.Logf("seed %d", seed)
		random := rand.New(rand.NewPCG(seed, 0))
		id := func() string { return idOf(rune('a' + random.IntN(5))) }
		topology := threeMasters(t)
		for index := range uint64(200) {
			joins := nodeOf(id())
			joins.Epoch = uint64(random.IntN(5))
			first := random.IntN(slot.Count+10) - 5
			change := Change{Action: all[random.IntN(len(all))], By: id(), Node: id(), Joins: &joins, Slots: []Range{{first, first + random.IntN(3)}}}
			change.Yielded, change.AsOf = random.IntN(2) == 0, topology.Index
			change.Job = string(rune('0' + random.IntN(3)))
			change.Jobs = []Job{{ID: change.Job, From: change.By, To: change.Node, Slots: change.Slots}}
			if job := topology.Job(change.Job); job != nil {
				change.Since = job.Since
			}
			before := nodesOf(topology, idA)
			next, err := topology.Apply(&change, topology.Index+1+index)
			if after := nodesOf(topology, idA); after != before {
				t.Fatalf("%v has changed the map before it:\n%s%s", change, before, after)
			}
			check(t, next)
			topology = next
			if err != nil {
				continue
			}
			if again, err := next.Apply(&change, next.Index+1); change.IsRepeatable() && (err != nil || nodesOf(again, idA) != nodesOf(next, idA)) {
				t.Fatalf("%s by %.1s of %.1s again: %v\n%s%s", change.Action, change.By, change.Node, err, nodesOf(next, idA), nodesOf(again, idA))
			}
			encoded, err := json.Marshal(topology)
			var decoded Topology
			if err == nil {
				err = json.Unmarshal(encoded, &decoded)
			}
			if err != nil || nodesOf(&decoded, idB) != nodesOf(topology, idB) {
				t.Fatalf("%s: %v", encoded, err)
			}
		}
	}
}
