package clustercmd

import (
	"context"
	"fmt"
	"net"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/resp"
)

// This file has the commands that change a cluster. They are answered once this node has the change, so that whoever asked for it finds it
// in the next reply.

// changeMap has the map changed on behalf of this node, and answers OK or with the refusal.
func (c Call) changeMap(args [][]byte, w *resp.Writer, change cluster.Change) {
	c.changeMapAs(args, w, change, (*resp.Writer).OK)
}

// changeMapAs is changeMap with another reply than OK.
func (c Call) changeMapAs(args [][]byte, w *resp.Writer, change cluster.Change, done func(w *resp.Writer)) {
	inStep := c.Caller.InStep()
	c.Caller.InBackground(args, w, func() func(w *resp.Writer) {
		_, change.By = c.Node.Member.Map()
		if err := c.Node.Member.Change(&change); err != nil {
			return func(w *resp.Writer) { w.Error(err.Error()) }
		}
		if !inStep { // within one, keepMap shows the loops the map later
			c.Node.ShowMap()
		}
		return done
	})
}

// clusterMeet answers CLUSTER MEET ip port [bus-port]. Nodes have no other port for each other, so the last word does not matter.
func clusterMeet(c Call, args [][]byte, w *resp.Writer) {
	port, ok := resp.ParseRedisInt(args[3])
	invalid := "ERR Invalid node address specified: " + argv.Printed(args[2]) + ":" + argv.Printed(args[3])
	switch {
	case c.Caller.RefusesInStep(w):
		return
	case len(args) > 5:
		w.Error(resp.WrongArity("cluster|meet"))
		return
	case !ok:
		w.Error("ERR Invalid TCP base port specified: " + argv.Printed(args[3]))
		return
	case port < 1 || port > 65535:
		w.Error(invalid)
		return
	}
	host := string(args[2])
	c.Caller.InBackground(args, w, func() func(w *resp.Writer) {
		if net.ParseIP(host) == nil { // Redis takes no names
			found, err := c.Node.Network.LookUp(context.Background(), host)
			if err != nil {
				return func(w *resp.Writer) { w.Error(invalid) }
			}
			host = found[0].Unmap().String()
		}
		if err := c.Node.Member.Meet(host, int(port)); err != nil {
			return func(w *resp.Writer) { w.Error(err.Error()) }
		}
		c.Node.ShowMap()
		return (*resp.Writer).OK
	})
}

func clusterForget(c Call, args [][]byte, w *resp.Writer) {
	c.changeMap(args, w, cluster.Change{Action: cluster.Forget, Node: string(args[2])})
}

func clusterReplicate(c Call, args [][]byte, w *resp.Writer) {
	current, self := c.Node.Member.Map()
	master := current.Node(string(args[2]))
	if master != nil && master.ID != self && master.IsMaster() && !c.isReplica() && c.hasKeys() {
		w.Error("ERR To set a master the node must be empty and without assigned slots.")
		return
	}
	c.changeMap(args, w, cluster.Change{Action: cluster.Replicate, Node: string(args[2])})
}

// clusterFailover answers CLUSTER FAILOVER [FORCE|TAKEOVER], by which a replica takes over from its master. TAKEOVER also
// recovers a cluster that has lost its majority.
func clusterFailover(c Call, args [][]byte, w *resp.Writer) {
	force := len(args) == 3 && (argv.Is(args[2], "FORCE") || argv.Is(args[2], "TAKEOVER"))
	switch isReplica, linkIsUp := c.Node.LinkState(); {
	case len(args) > 3 || len(args) == 3 && !force:
		w.Error(resp.ErrTextSyntax)
		return
	case c.Caller.RefusesInStep(w):
		return
	case !force && isReplica && !linkIsUp:
		w.Error("ERR Master is down or failed, please use CLUSTER FAILOVER FORCE")
		return
	}
	takeOver := func() error { return c.Node.Member.TakeOver(force, c.Node.CatchUp, c.Node.ShowMap) }
	if force && argv.Is(args[2], "TAKEOVER") {
		takeOver = func() error { return c.Node.Member.Recover(c.Node.ShowMap) }
	}
	c.Caller.InBackground(args, w, func() func(w *resp.Writer) {
		if err := takeOver(); err != nil {
			return func(w *resp.Writer) { w.Error(err.Error()) }
		}
		return (*resp.Writer).OK
	})
}

func clusterAddSlots(c Call, args [][]byte, w *resp.Writer) {
	c.changeSlots(args, w, cluster.AddSlots)
}

func clusterDelSlots(c Call, args [][]byte, w *resp.Writer) {
	if err := c.Node.CheckOtherDatabases(); err != nil {
		w.Error("ERR Slots cannot be given up: " + err.Error())
		return
	}
	c.changeSlots(args, w, cluster.DelSlots)
}

// changeSlots answers ADDSLOTS, DELSLOTS and their forms with ranges.
func (c Call) changeSlots(args [][]byte, w *resp.Writer, action cluster.Action) {
	isRange := argv.Is(args[1], "ADDSLOTSRANGE") || argv.Is(args[1], "DELSLOTSRANGE")
	if isRange && len(args)%2 != 0 {
		w.Error(resp.WrongArity("cluster|" + string(action) + "range"))
		return
	}
	slots, err := slotsOfWords(args[2:], isRange)
	if err != nil {
		w.Error(err.Error())
		return
	}
	c.changeMap(args, w, cluster.Change{Action: action, Slots: slots})
}

func clusterFlushSlots(c Call, args [][]byte, w *resp.Writer) {
	if c.hasKeys() {
		w.Error("ERR DB must be empty to perform CLUSTER FLUSHSLOTS.")
		return
	}
	current, self := c.Node.Member.Map()
	c.changeMap(args, w, cluster.Change{Action: cluster.DelSlots, Slots: current.Slots(self)})
}

// hasKeys reports whether this node has any, dead ones included, as Redis counts.
func (c Call) hasKeys() (has bool) {
	shards := c.Node.Shards
	c.Caller.Exclusively(shards.All(), func() {
		for db := range engine.Databases {
			has = has || shards.Len(db) > 0
		}
	})
	return has
}

const errSetSlot = "ERR Invalid CLUSTER SETSLOT action or number of arguments. Try CLUSTER HELP"

// clusterSetSlot answers CLUSTER SETSLOT slot STABLE, and with IMPORTING, MIGRATING or NODE and a node.
func clusterSetSlot(c Call, args [][]byte, w *resp.Writer) {
	slots, err := slotsOfWords(args[2:3], false)
	current, self := c.Node.Member.Map()
	if n := current.Node(self); n != nil && !n.IsMaster() {
		w.Error("ERR Please use SETSLOT only with masters.")
		return
	}
	if err != nil {
		w.Error(err.Error())
		return
	}
	change := cluster.Change{Slots: slots}
	switch action := args[3]; {
	case argv.Is(action, "STABLE") && len(args) == 4:
		change.Action = cluster.Stable
	case len(args) != 5:
	case argv.Is(action, "IMPORTING"):
		change.Action, change.Node = cluster.Import, string(args[4])
	case argv.Is(action, "MIGRATING"):
		change.Action, change.Node = cluster.Migrate, string(args[4])
	case argv.Is(action, "NODE"):
		change.Action, change.Node = cluster.Give, string(args[4])
	}
	switch {
	case change.Action == "":
		w.Error(errSetSlot)
	case change.Action == cluster.Give:
		c.giveSlot(args, w, slots[0].First, change.Node)
	default:
		c.changeMap(args, w, change)
	}
}

// giveSlot answers CLUSTER SETSLOT slot NODE id.
func (c Call) giveSlot(args [][]byte, w *resp.Writer, slot int, to string) {
	if c.Caller.RefusesInStep(w) {
		return
	}
	c.Caller.InBackground(args, w, func() func(w *resp.Writer) {
		if err := c.Node.Member.Give(slot, to); err != nil {
			return func(w *resp.Writer) { w.Error(err.Error()) }
		}
		c.Node.ShowMap()
		return (*resp.Writer).OK
	})
}

func clusterSetConfigEpoch(c Call, args [][]byte, w *resp.Writer) {
	epoch, ok := resp.ParseRedisInt(args[2])
	switch {
	case !ok:
		w.Error(argv.ErrNotInteger.Error())
	case epoch < 0:
		w.Error(fmt.Sprintf("ERR Invalid config epoch specified: %d", epoch))
	default:
		c.changeMap(args, w, cluster.Change{Action: cluster.SetEpoch, Epoch: uint64(epoch)})
	}
}

// clusterBumpEpoch answers CLUSTER BUMPEPOCH with the epoch, and whether the node had it before.
func clusterBumpEpoch(c Call, args [][]byte, w *resp.Writer) {
	epoch := func() uint64 {
		current, self := c.Node.Member.Map()
		if n := current.Node(self); n != nil {
			return n.Epoch
		}
		return 0
	}
	before := epoch()
	c.changeMapAs(args, w, cluster.Change{Action: cluster.BumpEpoch}, func(w *resp.Writer) {
		now, word := epoch(), "BUMPED"
		if now == before {
			word = "STILL"
		}
		w.Simple(fmt.Sprintf("%s %d", word, now))
	})
}

// clusterReset answers CLUSTER RESET [HARD|SOFT].
func clusterReset(c Call, args [][]byte, w *resp.Writer) {
	hard := len(args) == 3 && argv.Is(args[2], "HARD")
	switch {
	case c.Caller.RefusesInStep(w):
		return
	case len(args) > 3 || len(args) == 3 && !hard && !argv.Is(args[2], "SOFT"):
		w.Error(resp.ErrTextSyntax)
		return
	case !c.isReplica() && c.hasKeys():
		w.Error("ERR CLUSTER RESET can't be called with master nodes containing keys")
		return
	}
	wasReplica := c.isReplica()
	c.Caller.InBackground(args, w, func() func(w *resp.Writer) {
		if err := c.Node.Member.Reset(hard); err != nil {
			return func(w *resp.Writer) { w.Error(err.Error()) }
		}
		c.Node.ShowMap()
		if wasReplica { // its keys were copies
			c.Node.Flush()
		}
		return (*resp.Writer).OK
	})
}

func clusterSaveConfig(_ Call, _ [][]byte, w *resp.Writer) { w.OK() }
