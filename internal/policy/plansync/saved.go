package plansync

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/redis/rueidis"

	"github.com/cellserver/cellserver/internal/slot"
)

// confirmSaved returns an error if a node of these customers cannot save. What it shows of them may then
// be in memory only, from an earlier change that got MISCONF.
//
// A node answers a change, even one that it has already, only once all before it is saved. So a node that
// has taken one of the changes needs no more, and each other node is sent one customer's assignment
// again. That writes and logs nothing. The assignment is read just before, so that one which has changed
// during the sync is not set back.
func (s *server) confirmSaved(l list, changes iter.Seq[change]) error {
	nodeOf, err := s.nodes()
	if err != nil {
		return err
	}
	isAsked := map[string]bool{}
	for c := range changes {
		isAsked[nodeOf(c.customer.id)] = true
	}
	var samples []customer
	for c := range l.all() {
		if node := nodeOf(c.id); !isAsked[node] {
			isAsked[node], samples = true, append(samples, c)
		}
	}
	var repeats []change
	err = pipeline(s, slices.Values(samples), s.usage, func(c customer, reply rueidis.RedisResult) error {
		usage, err := reply.AsMap()
		// The cycle, if the file has one, is the less likely to change in the next instant.
		kind := l.kinds[len(l.kinds)-1]
		repeats = append(repeats, change{customer: c, kind: kind, to: lasting(assignmentsIn(usage), kind)})
		return err
	})
	if err != nil {
		return fmt.Errorf("cannot tell whether the server has saved what it shows, so sync again: %w", err)
	}
	return pipeline(s, slices.Values(repeats), s.assign, func(_ change, reply rueidis.RedisResult) error {
		switch refusal, isRefusal := rueidis.IsRedisErr(reply.Error()); {
		case !isRefusal:
			return reply.Error()
		case strings.HasPrefix(refusal.Error(), "MISCONF "):
			return fmt.Errorf("a restart may lose what the server shows, so sync again when its disk works: %w", refusal)
		case strings.HasPrefix(refusal.Error(), "OOM "): // which a server reports before a failing disk
			return fmt.Errorf("cannot tell whether the server has saved what it shows, so sync again when it has memory: %w", refusal)
		}
		return nil // a replica, or a user who may only read, can still find that nothing differs
	})
}

// nodes returns a function that names the master of a customer.
func (s *server) nodes() (nodeOf func(id string) string, err error) {
	owners := make([]string, slot.Count)
	nodeOf = func(id string) string { return owners[slot.Of([]byte(id))] }
	if s.client.Mode() != rueidis.ClientModeCluster {
		return nodeOf, nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), batchTimeout)
	defer cancel()
	ranges, err := s.client.Do(ctx, s.client.B().ClusterSlots().Build()).ToArray()
	if err != nil {
		return nil, fmt.Errorf("cannot tell whether all nodes have saved what they show: CLUSTER SLOTS: %w", err)
	}
	for _, reply := range ranges {
		// A range is its first slot, its last slot, and the master's host, port and ID.
		fields, _ := reply.ToArray()
		if len(fields) < 3 {
			continue
		}
		first, _ := fields[0].AsInt64()
		last, _ := fields[1].AsInt64()
		master, _ := fields[2].ToArray()
		for at := max(first, 0); at <= min(last, slot.Count-1) && len(master) > 2; at++ {
			owners[at] = text(master[2])
		}
	}
	return nodeOf, nil
}
