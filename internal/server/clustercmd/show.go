package clustercmd

import (
	"fmt"
	"strings"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/server/argv"
	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/resp"
)

// This file has the commands that show a cluster. They answer from the latest map.

func clusterMyID(c Call, _ [][]byte, w *resp.Writer) {
	_, self := c.Node.Member.Map()
	w.BulkString(self)
}

func clusterNodes(c Call, _ [][]byte, w *resp.Writer) {
	var b strings.Builder
	c.Node.ShownView().AppendNodes(&b, c.Caller.IsTLS())
	w.Verbatim("txt", b.String())
}

func clusterInfo(c Call, _ [][]byte, w *resp.Writer) {
	var b strings.Builder
	b.WriteString(c.Node.ShownView().Info())
	b.WriteString("cluster_stats_messages_sent:0\r\ncluster_stats_messages_received:0\r\ntotal_cluster_links_buffer_limit_exceeded:0\r\n")
	w.Verbatim("txt", b.String())
}

func clusterSlots(c Call, _ [][]byte, w *resp.Writer) {
	c.Node.ShownView().WriteSlots(w, c.Caller.IsTLS())
}

func clusterShards(c Call, _ [][]byte, w *resp.Writer) {
	c.Node.ShownView().WriteShards(w, c.Node.Stream.Offset())
}

// clusterLinks answers CLUSTER LINKS. What is sent goes to the network at once, so no buffer of a link ever has anything.
func clusterLinks(c Call, _ [][]byte, w *resp.Writer) {
	open := c.Node.Member.Connections()
	w.Array(len(open))
	for _, each := range open {
		direction := "to"
		if each.IsInbound {
			direction = "from"
		}
		w.Map(6)
		writeFields(w, "direction", direction, "node", each.Node, "create-time", each.Opened.UnixMilli(), "events", "r",
			"send-buffer-allocated", int64(0), "send-buffer-used", int64(0))
	}
}

// clusterReplicas answers CLUSTER REPLICAS id with the lines that CLUSTER NODES has for them.
func clusterReplicas(c Call, args [][]byte, w *resp.Writer) {
	view := c.Node.ShownView()
	master := view.Node(string(args[2]))
	switch {
	case master == nil:
		w.Error("ERR Unknown node " + argv.Printed(args[2]))
		return
	case !master.IsMaster():
		w.Error("ERR The specified node is not a master")
		return
	}
	replicas := view.Replicas(master.ID)
	w.Array(len(replicas))
	for _, n := range replicas {
		w.BulkString(view.NodeLine(n, c.Caller.IsTLS()))
	}
}

// clusterCountFailureReports answers whether the leader has found that a node has failed: there are no others to report it.
func clusterCountFailureReports(c Call, args [][]byte, w *resp.Writer) {
	switch n := c.Node.ShownView().Node(string(args[2])); {
	case n == nil:
		w.Error("ERR Unknown node " + argv.Printed(args[2]))
	case n.Failed:
		w.Int(1)
	default:
		w.Int(0)
	}
}

func clusterKeySlot(_ Call, args [][]byte, w *resp.Writer) {
	w.Int(int64(slot.Of(args[2])))
}

// clusterCountKeysInSlot answers CLUSTER COUNTKEYSINSLOT slot. The keys of a slot that is on its way here do not count yet. If they did,
// redis-cli --cluster fix would see two owners and end the move, so that the keys at one of them would be forgotten. So it completes the move.
func clusterCountKeysInSlot(c Call, args [][]byte, w *resp.Writer) {
	number, ok := resp.ParseRedisInt(args[2])
	current, self := c.Node.Member.Map()
	switch {
	case !ok:
		w.Error(argv.ErrNotInteger.Error())
	case !cluster.IsSlot(number):
		w.Error("ERR Invalid slot")
	case current.IsImported(int(number), self):
		w.Int(0)
	default:
		w.Int(int64(len(c.keysInSlot(int(number), -1))))
	}
}

func clusterGetKeysInSlot(c Call, args [][]byte, w *resp.Writer) {
	number, isNumber := resp.ParseRedisInt(args[2])
	most, isCount := resp.ParseRedisInt(args[3])
	switch {
	case !isNumber || !isCount:
		w.Error(argv.ErrNotInteger.Error())
		return
	case !cluster.IsSlot(number) || most < 0:
		w.Error("ERR Invalid slot or number of keys")
		return
	}
	keys := c.keysInSlot(int(number), int(min(most, maxInt32)))
	w.Array(len(keys))
	for _, key := range keys {
		w.BulkString(key)
	}
}

const maxInt32 = 1<<31 - 1

// keysInSlot returns at most so many keys of a slot that are here, or all if most is negative.
func (c Call) keysInSlot(slot, most int) (keys []string) {
	shards := c.Node.Shards
	c.Caller.Exclusively([]int{shards.OfSlot(slot)}, func() {
		if most == 0 {
			return
		}
		shards.EachInSlot(slot, func(key []byte, _ engine.Value) bool {
			keys = append(keys, string(key))
			return len(keys) != most
		})
	})
	return keys
}

// slotsOfWords reads the slots of ADDSLOTS and DELSLOTS, or with isRange the pairs of ADDSLOTSRANGE and DELSLOTSRANGE.
func slotsOfWords(words [][]byte, isRange bool) ([]cluster.Range, error) {
	var numbers []int
	for _, word := range words {
		number, ok := resp.ParseRedisInt(word)
		if !ok || !cluster.IsSlot(number) {
			return nil, errInvalidSlot
		}
		numbers = append(numbers, int(number))
	}
	each := numbers
	if isRange {
		each = nil
		for i := 0; i < len(numbers); i += 2 {
			first, last := numbers[i], numbers[i+1]
			if first > last {
				return nil, argv.ReplyError(fmt.Sprintf("ERR start slot number %d is greater than end slot number %d", first, last))
			}
			for slot := first; slot <= last; slot++ {
				each = append(each, slot)
			}
		}
	}
	var seen [slot.Count]bool
	for _, slot := range each {
		if seen[slot] {
			return nil, argv.ReplyError(fmt.Sprintf("ERR Slot %d specified multiple times", slot))
		}
		seen[slot] = true
	}
	return cluster.RangesOf(each), nil
}

const errInvalidSlot = argv.ReplyError("ERR Invalid or out of range slot")
