package server

import (
	"fmt"
	"net"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/resp"
	"github.com/cellserver/cellserver/server/internal/argv"
)

// This file has the commands that change a cluster. They are answered once this node has the change, so that whoever asked for it finds it
// in the next reply.

// changeMap has the map changed on behalf of this node, and answers OK or with the refusal.
func (l *loop) changeMap(args [][]byte, w *resp.Writer, change cluster.Change) {
	l.changeMapAs(args, w, change, (*resp.Writer).OK)
}

// changeMapAs is changeMap with another reply than OK.
func (l *loop) changeMapAs(args [][]byte, w *resp.Writer, change cluster.Change, done func(w *resp.Writer)) {
	s, inStep := l.server, l.holds != nil
	l.inBackground(args, w, func() func(w *resp.Writer) {
		_, change.By = s.member.Map()
		if err := s.member.Change(&change); err != nil {
			return func(w *resp.Writer) { w.Error(err.Error()) }
		}
		if !inStep { // within one, keepMap shows the loops the map later
			s.showMap()
		}
		return done
	})
}

// clusterBus answers CLUSTER BUS, with which another node begins.
func clusterBus(_ *loop, c *conn, _ [][]byte, w *resp.Writer) {
	c.isNode = true
	w.OK()
}

// clusterMeet answers CLUSTER MEET ip port [bus-port]. Nodes have no other port for each other, so the last word does not matter.
func clusterMeet(l *loop, _ *session, args [][]byte, w *resp.Writer) {
	port, ok := resp.ParseRedisInt(args[3])
	invalid := "ERR Invalid node address specified: " + argv.Printed(args[2]) + ":" + argv.Printed(args[3])
	switch {
	case l.refusesInStep(w):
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
	s, host := l.server, string(args[2])
	l.inBackground(args, w, func() func(w *resp.Writer) {
		if net.ParseIP(host) == nil { // Redis takes no names
			found, err := net.LookupHost(host)
			if err != nil {
				return func(w *resp.Writer) { w.Error(invalid) }
			}
			host = found[0]
		}
		if err := s.member.Meet(host, int(port)); err != nil {
			return func(w *resp.Writer) { w.Error(err.Error()) }
		}
		s.showMap()
		return (*resp.Writer).OK
	})
}

func clusterForget(l *loop, _ *session, args [][]byte, w *resp.Writer) {
	l.changeMap(args, w, cluster.Change{Action: cluster.Forget, Node: string(args[2])})
}

func clusterReplicate(l *loop, _ *session, args [][]byte, w *resp.Writer) {
	current, self := l.server.member.Map()
	master := current.Node(string(args[2]))
	if master != nil && master.ID != self && master.IsMaster() && !l.server.isReplica() && l.hasKeys() {
		w.Error("ERR To set a master the node must be empty and without assigned slots.")
		return
	}
	l.changeMap(args, w, cluster.Change{Action: cluster.Replicate, Node: string(args[2])})
}

// clusterFailover answers CLUSTER FAILOVER [FORCE|TAKEOVER], by which a replica takes over from its master. TAKEOVER also
// recovers a cluster that has lost its majority.
func clusterFailover(l *loop, _ *session, args [][]byte, w *resp.Writer) {
	force := len(args) == 3 && (argv.Is(args[2], "FORCE") || argv.Is(args[2], "TAKEOVER"))
	s := l.server
	switch link := s.master.link.Load(); {
	case len(args) > 3 || len(args) == 3 && !force:
		w.Error(resp.ErrTextSyntax)
		return
	case l.refusesInStep(w):
		return
	case !force && link != nil && !link.isUp():
		w.Error("ERR Master is down or failed, please use CLUSTER FAILOVER FORCE")
		return
	}
	takeOver := func() error { return s.member.TakeOver(force, s.catchUp, s.showMap) }
	if force && argv.Is(args[2], "TAKEOVER") {
		takeOver = func() error { return s.member.Recover(s.showMap) }
	}
	l.inBackground(args, w, func() func(w *resp.Writer) {
		if err := takeOver(); err != nil {
			return func(w *resp.Writer) { w.Error(err.Error()) }
		}
		return (*resp.Writer).OK
	})
}

// refusesInStep refuses a command within a transaction or a script if its work includes showing the loops another map: that waits for the
// shards, which the step may hold.
func (l *loop) refusesInStep(w *resp.Writer) bool {
	if l.holds == nil {
		return false
	}
	w.Error("ERR This command is not possible within a transaction or a script")
	return true
}

func clusterAddSlots(l *loop, _ *session, args [][]byte, w *resp.Writer) {
	l.changeSlots(args, w, cluster.AddSlots)
}

func clusterDelSlots(l *loop, _ *session, args [][]byte, w *resp.Writer) {
	l.changeSlots(args, w, cluster.DelSlots)
}

// changeSlots answers ADDSLOTS, DELSLOTS and their forms with ranges.
func (l *loop) changeSlots(args [][]byte, w *resp.Writer, action cluster.Action) {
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
	l.changeMap(args, w, cluster.Change{Action: action, Slots: slots})
}

func clusterFlushSlots(l *loop, _ *session, args [][]byte, w *resp.Writer) {
	if l.hasKeys() {
		w.Error("ERR DB must be empty to perform CLUSTER FLUSHSLOTS.")
		return
	}
	current, self := l.server.member.Map()
	l.changeMap(args, w, cluster.Change{Action: cluster.DelSlots, Slots: current.Slots(self)})
}

// hasKeys reports whether this node has any, dead ones included, as Redis counts.
func (l *loop) hasKeys() (has bool) {
	shards := l.server.shards
	l.exclusively(shards.All(), func() {
		for _, i := range shards.All() {
			has = has || shards.At(i).Engine().Len(0) > 0
		}
	})
	return has
}

const errSetSlot = "ERR Invalid CLUSTER SETSLOT action or number of arguments. Try CLUSTER HELP"

// clusterSetSlot answers CLUSTER SETSLOT slot STABLE, and with IMPORTING, MIGRATING or NODE and a node.
func clusterSetSlot(l *loop, _ *session, args [][]byte, w *resp.Writer) {
	slots, err := slotsOfWords(args[2:3], false)
	current, self := l.server.member.Map()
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
		l.giveSlot(args, w, slots[0].First, change.Node)
	default:
		l.changeMap(args, w, change)
	}
}

// giveSlot answers CLUSTER SETSLOT slot NODE id.
func (l *loop) giveSlot(args [][]byte, w *resp.Writer, slot int, to string) {
	if l.refusesInStep(w) {
		return
	}
	s := l.server
	l.inBackground(args, w, func() func(w *resp.Writer) {
		if err := s.member.Give(slot, to); err != nil {
			return func(w *resp.Writer) { w.Error(err.Error()) }
		}
		s.showMap()
		return (*resp.Writer).OK
	})
}

func clusterSetConfigEpoch(l *loop, _ *session, args [][]byte, w *resp.Writer) {
	epoch, ok := resp.ParseRedisInt(args[2])
	switch {
	case !ok:
		w.Error(argv.ErrNotInteger.Error())
	case epoch < 0:
		w.Error(fmt.Sprintf("ERR Invalid config epoch specified: %d", epoch))
	default:
		l.changeMap(args, w, cluster.Change{Action: cluster.SetEpoch, Epoch: uint64(epoch)})
	}
}

// clusterBumpEpoch answers CLUSTER BUMPEPOCH with the epoch, and whether the node had it before.
func clusterBumpEpoch(l *loop, _ *session, args [][]byte, w *resp.Writer) {
	epoch := func() uint64 {
		current, self := l.server.member.Map()
		if n := current.Node(self); n != nil {
			return n.Epoch
		}
		return 0
	}
	before := epoch()
	l.changeMapAs(args, w, cluster.Change{Action: cluster.BumpEpoch}, func(w *resp.Writer) {
		now, word := epoch(), "BUMPED"
		if now == before {
			word = "STILL"
		}
		w.Simple(fmt.Sprintf("%s %d", word, now))
	})
}

// clusterReset answers CLUSTER RESET [HARD|SOFT].
func clusterReset(l *loop, _ *session, args [][]byte, w *resp.Writer) {
	s := l.server
	hard := len(args) == 3 && argv.Is(args[2], "HARD")
	switch {
	case l.refusesInStep(w):
		return
	case len(args) > 3 || len(args) == 3 && !hard && !argv.Is(args[2], "SOFT"):
		w.Error(resp.ErrTextSyntax)
		return
	case !s.isReplica() && l.hasKeys():
		w.Error("ERR CLUSTER RESET can't be called with master nodes containing keys")
		return
	}
	wasReplica := s.isReplica()
	l.inBackground(args, w, func() func(w *resp.Writer) {
		if err := s.member.Reset(hard); err != nil {
			return func(w *resp.Writer) { w.Error(err.Error()) }
		}
		s.showMap()
		if wasReplica { // its keys were copies
			s.shards.ExclusivelyAll(waitForShard, func() {
				s.shards.Flush(0)
				s.shards.HandOver(s.clock.Now())
			})
		}
		return (*resp.Writer).OK
	})
}

func clusterSaveConfig(_ *loop, _ *session, _ [][]byte, w *resp.Writer) { w.OK() }
