package health

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/acl"
	"github.com/cellserver/cellserver/internal/config"
)

// watchOf returns that of a server with these arguments, in which the password "old" has been retired.
func watchOf(t *testing.T, arguments string, state State) *Watch {
	c, users := config.Default(), acl.NewStore(acl.NewCatalogue(nil))
	if err := c.Load(strings.Fields(arguments), nil); err != nil {
		t.Fatal(err)
	}
	users.SetDefaultPassword(c.RequirePass)
	for _, line := range c.Users {
		if err := users.SetUser(line.Words[1], line.Words[2:]); err != nil {
			t.Fatal(err)
		}
	}
	state.RetiredPasswords = []string{fmt.Sprintf("a %x", sha256.Sum256([]byte("old")))}
	w := &Watch{Options: Options{Config: func() *config.Config { return &c }, Users: users,
		Uptime: func() time.Duration { return time.Hour }, State: func() State { return state }, Exchange: func(string) {}}}
	w.Run(func(time.Duration, time.Duration) bool { return false })
	return w
}

func TestFailover(t *testing.T) {
	for _, row := range []struct {
		failover        Failover
		replicas        int
		master, replica string
		kinds, text     string
	}{
		{Manual, 0, "", "", "", "{[] [] [] [] []}"},
		{BySentinel, 0, "", "", "no_failover", "no replica"},
		{ByCluster, 0, "", "", "", "no replica"},
		{ByCluster, 1, "", "", "no_failover", "third node"},
		{ByCluster, 2, "--port 1 --user a on >x >y ~a ~b", "--port 2 --user a on >y >x ~b ~a sanitize-payload", "", "{[] [] [] [] []}"},
		{ByCluster, 2, "--user a on >old >x", "--user a on >x", "", "{[] [] [] [] []}"},
		{ByCluster, 2, "--user a on >x", "--user a on >x >y", "", "further password on r0, r1"},
		{ByCluster, 2, "--user a on >x >y", "--user a on >x", "users_differ", "another password"},
		{ByCluster, 2, "--user a on nopass", "--user a on >x", "users_differ", "another password"},
		{ByCluster, 2, "--user a on >x (~a)", "--user a on >x (~b)", "users_differ", "other permissions"},
		{ByCluster, 2, "--user a off >x", "", "", "{[] [] [] [] []}"},
		{ByCluster, 2, "", "--databases 2", "settings_differ", "databases"},
		{ByCluster, 2, "--databases 2", "", "", "databases"},
		{ByCluster, 2, "--appendonly yes", "", "settings_differ", "appendonly"},
		{ByCluster, 2, "--maxmemory 3200mb", "--maxmemory 3100mb", "", "{[] [] [] [] []}"},
		{ByCluster, 2, "--maxmemory 3200mb", "--maxmemory 3099mb", "", "maxmemory is"},
		{ByCluster, 2, "--maxmemory 1gb --maxmemory-policy volatile-ttl", "--maxmemory 1gb --maxmemory-policy noeviction", "settings_differ", "noeviction"},
		{ByCluster, 2, "--maxmemory 1gb --maxmemory-policy volatile-ttl", "--maxmemory 0 --maxmemory-policy noeviction", "", "maxmemory is"},
		{ByCluster, 2, "", "--maxclients 49", "settings_differ", "maxclients"},
		{ByCluster, 2, "", "--rename-command EVAL hunter2", "settings_differ", `"eval"`},
		{ByCluster, 2, "", "--sync-replicas 1", "", "sync-replicas"},
		{BySentinel, 1, "", "--sync-replicas 1", "no_failover", "NOREPLICAS"},
		{BySentinel, 1, "", "--replica-priority 0", "no_failover", "replica-priority"},
		{Manual, 1, "--user a on >x", "--replica-priority 0", "", "replica-priority"},
		{BySentinel, 1, "--requirepass hunter2", "--requirepass hunter2", "", ""},
		{BySentinel, 1, "--requirepass hunter2 --masterauth old", "--requirepass hunter2", "masterauth", "cannot log in"},
		{BySentinel, 1, "--user default on >hunter2", "--user default on >hunter2", "masterauth", "cannot log in"},
		{Manual, 1, "--user default on >hunter2", "--user default on >hunter2", "", "cannot log in"},
		{Manual, 1, "--masterauth hunter2", "", "masterauth", "cannot log in"},
		{Manual, 1, "--masteruser a --masterauth old", "--user a on >old", "", "exists only"},
	} {
		state := State{IsMaster: true, Failover: row.failover, Clients: 50}
		for i := range row.replicas {
			state.Peers = append(state.Peers, Peer{Name: fmt.Sprint("r", i), Role: OwnReplica})
		}
		master := watchOf(t, row.master, state)
		for _, p := range state.Peers {
			master.Hear(p.Name, watchOf(t, row.replica, State{}).Profile())
			master.Hear(p.Name, "{ no profile")
		}
		r := master.Report()
		if text := fmt.Sprint(r); strings.Join(r.Kinds, " ") != row.kinds || !strings.Contains(text, row.text) || strings.Contains(text, "hunter2") {
			t.Errorf("%+v: %s", row, text)
		}
		for _, p := range r.Problems {
			if isPair := row.text == "third node"; p.AllowsRestart != isPair {
				t.Errorf("%+v: %+v, but only a cluster of two nodes may be restarted in spite of its problem", row, p)
			}
		}
		if sent := master.ProfileForReplica(); strings.Contains(sent, "Password") {
			t.Error(sent)
		}
	}
}
