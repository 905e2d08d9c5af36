package server

import (
	"fmt"
	"strings"

	"github.com/cellserver/cellserver/cluster"
	"github.com/cellserver/cellserver/internal/slot"
	"github.com/cellserver/cellserver/resp"
	"github.com/cellserver/cellserver/server/internal/argv"
)

// This file has the commands that show a cluster, and those by which a client says what it knows of it. They answer from the latest map.

func readOnly(_ *loop, s *session, _ [][]byte, w *resp.Writer) {
	s.readOnly = true
	w.OK()
}

func readWrite(_ *loop, s *session, _ [][]byte, w *resp.Writer) {
	s.readOnly = false
	w.OK()
}

func asking(_ *loop, s *session, _ [][]byte, w *resp.Writer) {
	s.asking = true
	w.OK()
}

func clusterMyID(l *loop, _ *session, _ [][]byte, w *resp.Writer) {
	_, self := l.server.member.Map()
	w.BulkString(self)
}

func clusterNodes(l *loop, _ *session, _ [][]byte, w *resp.Writer) {
	var b strings.Builder
	l.server.shownView().AppendNodes(&b, l.server.isTLS(l.client))
	w.Verbatim("txt", b.String())
}

func clusterInfo(l *loop, _ *session, _ [][]byte, w *resp.Writer) {
	var b strings.Builder
	b.WriteString(l.server.shownView().Info())
	never(&b, "cluster_stats_messages_sent", "cluster_stats_messages_received", "total_cluster_links_buffer_limit_exceeded")
	w.Verbatim("txt", b.String())
}

func clusterSlots(l *loop, _ *session, _ [][]byte, w *resp.Writer) {
	l.server.shownView().WriteSlots(w, l.server.isTLS(l.client))
}

func clusterShards(l *loop, _ *session, _ [][]byte, w *resp.Writer) {
	l.server.shownView().WriteShards(w, l.server.stream.Offset())
}

// clusterLinks answers CLUSTER LINKS. What is sent goes to the network at once, so no buffer of a link ever has anything.
func clusterLinks(l *loop, _ *session, _ [][]byte, w *resp.Writer) {
	open := l.server.member.Connections()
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
func clusterReplicas(l *loop, _ *session, args [][]byte, w *resp.Writer) {
	view := l.server.shownView()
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
		w.BulkString(view.NodeLine(n, l.server.isTLS(l.client)))
	}
}

// clusterCountFailureReports answers whether the leader has found that a node has failed: there are no others to report it.
func clusterCountFailureReports(l *loop, _ *session, args [][]byte, w *resp.Writer) {
	switch n := l.server.shownView().Node(string(args[2])); {
	case n == nil:
		w.Error("ERR Unknown node " + argv.Printed(args[2]))
	case n.Failed:
		w.Int(1)
	default:
		w.Int(0)
	}
}

func clusterKeySlot(_ *loop, _ *session, args [][]byte, w *resp.Writer) {
	w.Int(int64(slot.Of(args[2])))
}

// clusterCountKeysInSlot answers CLUSTER COUNTKEYSINSLOT slot. The keys of a slot that is on its way here do not count yet. If they did,
// redis-cli --cluster fix would see two owners and end the move, so that the keys at one of them would be forgotten. So it completes the move.
func clusterCountKeysInSlot(l *loop, _ *session, args [][]byte, w *resp.Writer) {
	number, ok := resp.ParseRedisInt(args[2])
	current, self := l.server.member.Map()
	switch {
	case !ok:
		w.Error(argv.ErrNotInteger.Error())
	case !cluster.IsSlot(number):
		w.Error("ERR Invalid slot")
	case current.IsImported(int(number), self):
		w.Int(0)
	default:
		w.Int(int64(len(l.keysInSlot(int(number), -1))))
	}
}

func clusterGetKeysInSlot(l *loop, _ *session, args [][]byte, w *resp.Writer) {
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
	keys := l.keysInSlot(int(number), int(min(most, maxInt32)))
	w.Array(len(keys))
	for _, key := range keys {
		w.BulkString(key)
	}
}

const maxInt32 = 1<<31 - 1

// keysInSlot returns at most so many keys of a slot that are here, or all if most is negative.
func (l *loop) keysInSlot(slot, most int) (keys []string) {
	shards := l.server.shards
	l.exclusively([]int{shards.OfSlot(slot)}, func() {
		if most == 0 {
			return
		}
		shards.EachInSlot(slot, func(key []byte, _ int64) bool {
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
