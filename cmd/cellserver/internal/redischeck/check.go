package redischeck

import (
	"crypto/tls"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/redis/rueidis"

	"github.com/cellserver/cellserver/internal/storeconn"
)

// Options say which Redis to check, and how.
type Options struct {
	Target     storeconn.Target // its database is ignored: all are checked
	TLS        *tls.Config      // as for [storeconn.Target.Dial]
	Timeout    time.Duration    // for a connection, and for each reply
	SampleKeys int64            // the most keys to read in each database of each master
}

// A check gathers evidence from the servers of one deployment.
type check struct {
	report   Report
	commands commandStats
	keys     keyStats
	visited  map[string]bool // by ID, since a server can have several addresses
}

// Run checks the server, and all masters and replicas that belong with it. Whatever fails is a
// finding of the report.
func Run(o Options) *Report {
	c := check{commands: newCommandStats(), keys: newKeyStats(), visited: map[string]bool{}}
	r := &c.report
	first, err := o.openFirst()
	if err != nil {
		r.add(unseen, "%v", err)
		return r
	}
	defer first.client.Close()
	if first.isCellserver() {
		r.add(unseen, "a Redis: %s is a cellserver already", first.address)
		return r
	}
	if first.inCluster() {
		c.visitCluster(first)
	} else {
		c.visitReplication(first)
	}
	c.commands.conclude(r)
	c.keys.conclude(r)
	r.add(byHand, "%s", neverSeen)
	product, version := first.product()
	r.product, r.throttles = product, c.commands.throttles
	servers := product + " " + version + " at " + first.address
	if others := int64(len(c.visited) - 1); others > 0 {
		servers += " and " + count(others, "other server")
	}
	r.summary = fmt.Sprintf("%s: %s; %s.", servers, c.commands.summary(), c.keys.summary())
	return r
}

// visit reads one server. A replica has its master's keys, but its own readers and settings.
func (c *check) visit(n *node) {
	c.visited[n.id()] = true
	if n.isCellserver() {
		if n.isMaster() {
			c.report.add(unseen, "a Redis master: %s is a cellserver already", n.address)
		}
		return
	}
	c.commands.add(n.info)
	checkFeatures(n.info, &c.report)
	if n.isDragonfly() { // its modules are built in
		c.report.add(advice, "cellserver cannot be a replica of Dragonfly, and runs scripts in Lua 5.1, not 5.4")
		c.report.add(byHand, "the settings, since cellserver takes Redis's directives and not Dragonfly's flags")
	} else {
		checkModules(n, &c.report)
		checkSettings(n, &c.report)
	}
	checkUsers(n, &c.report)
	if n.isMaster() {
		c.keys.add(n, &c.report)
	}
}

// visitReplication visits a server, its master and its replicas, and theirs in turn.
func (c *check) visitReplication(n *node) {
	c.visit(n)
	var addresses []string
	if !n.isMaster() {
		addresses = append(addresses, net.JoinHostPort(n.Fields["master_host"], n.Fields["master_port"]))
	}
	for _, replica := range n.numbered("slave") {
		if replica["port"] != "0" { // a tool such as redis-cli --rdb serves no clients
			addresses = append(addresses, net.JoinHostPort(replica["ip"], replica["port"]))
		}
	}
	slices.Sort(addresses)
	for _, address := range addresses {
		other, err := n.options.open(address)
		if err != nil {
			c.missPeer(n, address, err.Error())
			continue
		}
		// Behind a tunnel or a published port, an announced address can lead to an unrelated server,
		// or back to this one.
		if other.Fields["master_replid"] != n.Fields["master_replid"] || other.id() == n.id() {
			c.missPeer(n, address, "it is not in sync, or another server answers there")
		} else if !c.visited[other.id()] {
			c.visitReplication(other)
		}
		other.client.Close()
	}
}

// missPeer records a master or a replica of n that cannot be visited. A managed service's replicas
// announce addresses in its own network, and have no keys that their master lacks.
func (c *check) missPeer(n *node, address, why string) {
	if n.isMaster() && n.hidesSettings {
		c.report.add(byHand, "what your applications read from the replica %s (%s)", address, why)
	} else {
		c.report.add(unseen, "%s, which replicates with %s (%s)", address, n.address, why)
	}
}

func (c *check) visitCluster(first *node) {
	c.report.add(advice, "this is a cluster: move it to a cellserver cluster, by backup and restore")
	c.visit(first)
	nodes, err := ask(first, (*rueidis.RedisMessage).ToString, "CLUSTER", "NODES")
	if err != nil {
		c.report.add(unseen, "the cluster's other nodes (%v)", err)
	}
	for _, line := range slices.Sorted(strings.Lines(strings.TrimPrefix(nodes, "txt:"))) {
		words := strings.Fields(line) // ID, ip:port@bus-port, flags, ...
		if len(words) < 3 || strings.Contains(words[2], "myself") || strings.Contains(words[2], "handshake") {
			continue
		}
		address, _, _ := strings.Cut(words[1], "@")
		colon := strings.LastIndex(address, ":") // an IPv6 address has no brackets here
		if colon <= 0 {
			c.report.add(unseen, "the node %s, which has no address", words[0])
			continue
		}
		address = net.JoinHostPort(address[:colon], address[colon+1:])
		n, err := first.options.open(address)
		if err != nil {
			c.report.add(unseen, "the node %s (%v)", address, err)
			continue
		}
		if !n.inCluster() || c.visited[n.id()] {
			c.report.add(unseen, "the node %s (another server answers there)", address)
		} else {
			c.visit(n)
		}
		n.client.Close()
	}
}
