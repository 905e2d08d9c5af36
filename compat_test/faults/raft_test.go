//go:build linux

package faulttest

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cellserver/cellserver/internal/consensus/raftlog"
)

// This file finds the leader and the voters in the nodes' files, which works for every release.

const logTime = "02 Jan 2006 15:04:05.000"

var leadsLine = regexp.MustCompile(`(\d+ \w+ \d+ [\d:.]+) .*this node leads`)

// leader returns the node that was the last to log that it leads.
func (c *cluster) leader() (leader *node) {
	var latest time.Time
	for _, n := range c.nodes {
		for _, match := range leadsLine.FindAllStringSubmatch(n.log(), -1) {
			at, err := time.Parse(logTime, match[1])
			must(c.t, err)
			if at.After(latest) {
				leader, latest = n, at
			}
		}
	}
	if leader == nil {
		c.t.Fatal("no node has logged that it leads")
	}
	return leader
}

func (n *node) raftStore() string { return filepath.Join(n.dir, "nodes.conf.raft", "log.db") }

func (n *node) removeRaftDir() {
	n.c.step("%v loses its Raft directory", n)
	must(n.c.t, os.RemoveAll(filepath.Dir(n.raftStore())))
}

// raftServers returns the latest configuration in the node's Raft log. The node has locked the
// file, so this opens a copy.
func (n *node) raftServers() ([]raft.Server, error) {
	data, err := os.ReadFile(n.raftStore())
	if err != nil {
		return nil, err
	}
	if again, _ := os.ReadFile(n.raftStore()); !bytes.Equal(data, again) {
		return nil, errors.New("the Raft log is being written")
	}
	path := filepath.Join(n.c.dir, "copy.db")
	must(n.c.t, os.WriteFile(path, data, 0o600))
	store, err := raftlog.Open(path, time.Second)
	if err != nil {
		return nil, err
	}
	defer store.Close()
	index, err := store.LastIndex()
	for ; err == nil; index-- {
		var entry raft.Log
		if err = store.GetLog(index, &entry); entry.Type == raft.LogConfiguration {
			return raft.DecodeConfiguration(entry.Data).Servers, err
		}
	}
	return nil, err
}

// awaitVoters waits until the cluster has as many voters as its size allows, and returns them.
// Until then it tolerates fewer failures than documented.
func (c *cluster) awaitVoters() (voters []*node) {
	want := min(5, (len(c.nodes)-1)|1)
	eventually(c.t, "all voters", func() error {
		for _, n := range c.nodes {
			servers, err := n.raftServers()
			if err != nil {
				return err
			}
			voters = slices.DeleteFunc(slices.Clone(c.nodes), func(n *node) bool {
				return !slices.ContainsFunc(servers, func(s raft.Server) bool {
					return string(s.ID) == n.id && s.Suffrage == raft.Voter
				})
			})
			if len(voters) != want || len(servers) != len(c.nodes) {
				return fmt.Errorf("%v knows %d servers, and %v vote", n, len(servers), voters)
			}
		}
		return nil
	})
	return voters
}
