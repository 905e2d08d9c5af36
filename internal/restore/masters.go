package restore

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"strings"

	"github.com/redis/rueidis"

	"github.com/cellserver/cellserver/resp"
)

// A master is a node with its answers to INFO and CLUSTER INFO at one time.
type master struct {
	node rueidis.Client
	resp.Info
}

func (m master) onlineReplicas() (count int64) {
	for name, value := range m.Fields {
		if strings.HasPrefix(name, "slave") && resp.InfoPairs(value)["state"] == "online" {
			count++
		}
	}
	return count
}

// masters has the masters by address.
type masters map[string]master

func ask(node rueidis.Client, command rueidis.Completed) rueidis.RedisResult {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return node.Do(ctx, command)
}

// findMasters fails unless all masters answer. A replica may be down.
func findMasters(client rueidis.Client) (masters, error) {
	all, wanted, isCluster := masters{}, int64(1), client.Mode() == rueidis.ClientModeCluster
	reason := errors.New("this is a replica, so give the URL of its master")
	if isCluster {
		reason = errors.New("the cluster is down, or this node is in none")
	}
	for address, node := range client.Nodes() {
		text, err := ask(node, node.B().Info().Build()).ToString()
		if err == nil && isCluster {
			var more string
			more, err = ask(node, node.B().ClusterInfo().Build()).ToString()
			text += more
		}
		if n := (master{node, resp.ParseInfo(text)}); err != nil {
			reason = fmt.Errorf("cannot ask %s for INFO: %w", address, err)
		} else if n.Fields["role"] == "master" {
			all[address], wanted = n, max(wanted, n.Int("cluster_size"))
		}
	}
	if int64(len(all)) < wanted {
		return nil, reason
	}
	return all, nil
}

func (m masters) earliestClock() (nanos int64) {
	nanos = math.MaxInt64
	for _, master := range m {
		nanos = min(nanos, master.Int("server_time_usec")*1000)
	}
	return nanos
}

// confirm waits until the replicas have all keys, and fails if any can have been lost since m was found.
func (m masters) confirm(client rueidis.Client) error {
	now, err := findMasters(client)
	if err != nil {
		return err
	}
	// A restart changes the first ID, and each promotion the second.
	if !maps.EqualFunc(m, now, func(a, b master) bool {
		return a.Fields["run_id"] == b.Fields["run_id"] && a.Fields["master_replid"] == b.Fields["master_replid"]
	}) {
		return errors.New("a master has changed or restarted meanwhile, so repeat the restore")
	}
	for address, master := range now {
		limit := master.Int("maxmemory")
		if master.Fields["evicted_keys"] != m[address].Fields["evicted_keys"] || 0 < limit && limit < master.Int("used_memory") {
			return fmt.Errorf("%s has reached maxmemory, so raise that and repeat the restore", address)
		}
		replicas := master.onlineReplicas()
		// The client sends WAIT on a new connection, but cellserver waits for the changes of all.
		wait := master.node.B().Wait().Numreplicas(replicas).Timeout(timeout.Milliseconds() / 2).Build()
		have, err := ask(master.node, wait).AsInt64()
		if err != nil {
			return fmt.Errorf("cannot wait for the replicas of %s: %w", address, err)
		} else if have < replicas {
			return fmt.Errorf("only %d of the %d replicas of %s have confirmed them, so repeat the restore", have, replicas, address)
		}
	}
	return nil
}
