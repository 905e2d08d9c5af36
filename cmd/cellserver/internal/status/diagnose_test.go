package status

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/cmd/cellserver/internal/remote"
)

// threeNodes returns the master a and its replicas b and c. Nodes that are flagged do not answer.
func threeNodes(t *testing.T, flags [3]string) (g group) {
	view := func(flags [3]string) []remote.Member {
		members, err := remote.ParseMembers(fmt.Sprintf("a :1,a.pods.svc master,%s - 0 0 0 - 0-16383\n"+
			"b :1,b.pods.svc slave,%s a 0 0 0 -\nc :1,c.pods.svc slave,%s a 0 0 0 -", flags[0], flags[1], flags[2]), "")
		if err != nil {
			t.Fatal(err)
		}
		return members
	}
	for i, m := range view(flags) {
		var own [3]string
		own[i] = "myself"
		n := &node{name: m.Address, member: m, view: view(own), readAt: time.Unix(2, 0), beforeAt: time.Unix(0, 0), info: remote.Info{
			"cellserver_version": "9", "ready": "1", "role": "master", "leader_id": "b", "master_repl_offset": "50", "maxmemory": "1000",
		}}
		if i > 0 {
			maps.Copy(n.info, remote.Info{"role": "slave", "master_link_status": "up", "slave_repl_offset": "60"})
		}
		n.before = maps.Clone(n.info)
		if n.isFlagged() {
			n.err, n.info, n.before = errors.New("connection refused"), nil, nil
		}
		g = append(g, n)
	}
	shortenNames(g)
	return g
}

func TestProblems(t *testing.T) {
	for _, row := range []struct {
		flags       [3]string
		ofB         remote.Info
		kinds, text string
	}{
		{text: "Cluster of 3 nodes, leader b\n"},
		{ofB: remote.Info{"refused_calls": "5000"}, text: "0 allowed, 2,500 refused"},
		{flags: [3]string{2: "fail"}, kinds: "down", text: "#a-lost-node"},
		{flags: [3]string{"fail"}, kinds: "down", text: "16,384 slots"},
		{flags: [3]string{"fail?", "", "fail?"}, ofB: remote.Info{"leader_id": "", "not_ready0": "x"}, kinds: "no_leader down down", text: "(1 of 3)"},
		{ofB: remote.Info{"aof_last_write_status": "err", "aof_error": "no space"}, kinds: "disk", text: "b cannot write its AOF: no space."},
		{ofB: remote.Info{"rdb_last_bgsave_status": "err"}, kinds: "disk", text: "snapshot"},
		{ofB: remote.Info{"master_link_status": "down", "master_link_error": "WRONGPASS", "not_ready0": "WRONGPASS"}, kinds: "masterauth"},
		{ofB: remote.Info{"master_link_status": "down", "ready": ""}, kinds: "link_down", text: "masterauth too."},
		{ofB: remote.Info{"master_link_status": "down", "master_link_error": "reworded", "master_link_cause": "password"}, kinds: "masterauth"},
		{ofB: remote.Info{"master_link_status": "down", "master_link_error": "reworded", "master_link_cause": "answer"}, kinds: "link_down", text: "sends no copy"},
		{ofB: remote.Info{"master_link_status": "down", "master_link_error": "the master answers", "master_link_cause": "other"}, kinds: "link_down", text: "can reach it"},
		{ofB: remote.Info{"master_link_status": "down", "not_ready0": "no lease", "problem0": `{"kind":"old_node"}`}, kinds: "old_node"},
		{ofB: remote.Info{"slave_repl_offset": "8"}, kinds: "lag", text: "42B"},
		{ofB: remote.Info{"policy_digest": "12"}, kinds: "policies_differ", text: "none on a, c; 12 on b."},
		{ofB: remote.Info{"policy_last_load_status": "err"}, kinds: "policy_file"},
		{ofB: remote.Info{"listed_nodes": "x:1 y:1 z:1"}},
		{ofB: remote.Info{"listed_nodes": "a.pods.svc:1 b.pods.svc:1 c.pods.svc:1 d:1"}, kinds: "not_joined", text: "for d:1."},
		{ofB: remote.Info{"evicted_keys": "3"}, kinds: "eviction"},
		{ofB: remote.Info{"evicted_clients": "3"}, kinds: "evicted_clients"},
		{ofB: remote.Info{"used_memory": "900"}},
		{ofB: remote.Info{"used_memory": "901"}, kinds: "memory"},
		{ofB: remote.Info{"refuses_new_keys": "1"}, kinds: "memory_full", text: "OOM"},
		{ofB: remote.Info{"refuses_new_keys": "1"}, kinds: "memory_full", text: "cannot evict enough"},
		{ofB: remote.Info{"kept_memory_cap": "900", "kept_memory": "720", "used_memory": "1000", "evicted_keys": "3"}, text: "evicted 3 keys"},
		{ofB: remote.Info{"kept_memory_cap": "900", "kept_memory": "721", "kept_largest": "tickets", "kept_largest_perc": "62"}, kinds: "memory", text: "62%"},
		{ofB: remote.Info{"kept_memory_cap": "900", "kept_memory": "900", "kept_largest": "tickets", "refuses_new_keys": "1"}, kinds: "memory_full", text: "tickets"},
		{ofB: remote.Info{"kept_memory_cap": "900", "kept_memory": "899", "oom_calls": "7"}, kinds: "memory_full", text: "7 calls"},
		{ofB: remote.Info{"not_ready0": "stalled"}, kinds: "not_ready", text: "stalled"},
		{ofB: remote.Info{"clock_offset_ms": "-5001"}, kinds: "clock"},
		{ofB: remote.Info{"connected_clients": "10", "maxclients": "10"}, kinds: "clients"},
		{ofB: remote.Info{"whole_problems": "1", "refuses_new_keys": "1", "evicted_clients": "3"}},
		{ofB: remote.Info{"whole_problems": "1", "problem0": `{"kind":"disk","text":"is reworded."}`}, kinds: "disk", text: "b is reworded."},
		{ofB: remote.Info{"whole_problems": "1", "policy_digest": "12", "group_problem0": `{"kind":"policies_differ"}`}, kinds: "policies_differ"},
		{ofB: remote.Info{"problem0": `{"kind":"policy_file"}`, "policy_last_load_status": "err", "clock_offset_ms": "9000"}, kinds: "policy_file clock"},
		{ofB: remote.Info{"cellserver_version": ""}, kinds: "not_cellserver"},
	} {
		g := threeNodes(t, row.flags)
		maps.Copy(g[1].info, row.ofB)
		r := newReport(g, nil, nil)
		var kinds []string
		for _, p := range r.Problems {
			kinds = append(kinds, p.Kind)
		}
		var out strings.Builder
		r.WriteText(&out)
		if strings.Join(kinds, " ") != row.kinds || r.Well != (row.kinds == "") || !strings.Contains(out.String(), row.text) {
			t.Errorf("%+v: %s\n%s", row, kinds, &out)
		}
	}
}

func TestWhatHoldsUpARestart(t *testing.T) {
	reporting := func(kind, text string) remote.Info {
		return remote.Info{"problem0": fmt.Sprintf(`{"kind":%q,"text":%q}`, kind, text)}
	}
	for _, row := range []struct {
		flags   [3]string
		ofB     remote.Info
		mayGoOn bool
	}{
		{ofB: reporting("errors", "has answered GET with MOVED"), mayGoOn: true},
		{ofB: reporting("login", "has refused a login"), mayGoOn: true},
		{ofB: reporting("users_differ", "has clients that another node would refuse"), mayGoOn: true},
		{ofB: remote.Info{"problem0": `{"kind":"no_failover","text":"is reworded.","allows_restart":true}`}, mayGoOn: true},
		{ofB: remote.Info{"evicted_keys": "3", "policy_digest": "12"}, mayGoOn: true},
		{ofB: remote.Info{"refuses_new_keys": "1"}, mayGoOn: true},
		{ofB: reporting("no_failover", "has only replicas with replica-priority 0")},
		{ofB: reporting("of_a_later_release", "has a problem")},
		{flags: [3]string{2: "fail"}},
		{ofB: remote.Info{"loading": "1"}},
		{ofB: remote.Info{"slave_repl_offset": "8"}},
		{ofB: remote.Info{"master_link_status": "down", "master_sync_in_progress": "1"}},
		{ofB: remote.Info{"aof_last_write_status": "err"}},
	} {
		g := threeNodes(t, row.flags)
		maps.Copy(g[1].info, row.ofB)
		r := newReport(g, nil, nil)
		lines := len(r.Problems) + len(r.Notes)
		r.keepProblemsOfNodes()
		if r.Well != row.mayGoOn || len(r.Problems)+len(r.Notes) != lines {
			t.Errorf("%+v gives %+v", row, r)
		}
	}
}

func TestOneSentinelWithAQuorumIsEnough(t *testing.T) {
	tooFew, down := &remote.ReplyError{Code: "NOQUORUM"}, errors.New("connection refused")
	for _, row := range []struct {
		answers         []error
		problems, notes int
	}{{nil, 0, 0}, {[]error{tooFew, down, nil}, 0, 0}, {[]error{down, tooFew, tooFew}, 1, 0}, {[]error{&remote.ReplyError{Code: "NOPERM"}}, 0, 1}} {
		if problems, notes := checkQuorum(row.answers); len(problems) != row.problems || len(notes) != row.notes {
			t.Errorf("%+v gives %v and %q", row, problems, notes)
		}
	}
}

func TestEvictedKeysAreNamed(t *testing.T) {
	got := evictionNote(&node{info: remote.Info{"evicted_keys": "10", "evicted_budgets": "2", "evicted_tickets": "3",
		"last_evicted_budget": `bans of policy "login"`, "last_evicted_budget_perc": "62", "last_evicted_other_perc": "0",
		"last_evicted_other": `keys named "otp:*"`}})
	const want = `10 keys (2 with a ban or a budget, lately bans of policy "login", with 62% of the evictable memory; 5 short-lived, lately keys named "otp:*"; 3 with a ticket)`
	if got != "has room now, but has evicted "+want+" since its start." {
		t.Error(got)
	}
}

func TestNodeThatHasLostItsDiskHasNoRole(t *testing.T) {
	empty, err := remote.ParseMembers("x :1 myself,master - 0 0 0 -", "")
	if err != nil {
		t.Fatal(err)
	}
	roles := func(g group) (all []string) {
		for _, row := range newReport(g, nil, nil).Nodes {
			all = append(all, row.Role)
		}
		return all
	}
	g := threeNodes(t, [3]string{})
	g[1].view, g[2].view = empty, empty
	if got := fmt.Sprint(roles(g)); got != "[master none none]" {
		t.Errorf("the survivor shows the roles %s", got)
	}
	g[1].member = empty[0]
	if got := fmt.Sprint(roles(g[1:2])); got != "[none]" {
		t.Errorf("an empty node shows its own role as %s", got)
	}
}

func TestPolicyFilesMayDifferDuringAReload(t *testing.T) {
	for _, row := range []struct {
		differFor, readings int
		isWell              bool
	}{{0, 1, true}, {1, 2, true}, {2, 3, true}, {3, 3, false}} {
		g, readings := threeNodes(t, [3]string{}), 0
		g.observe(func(group) {
			g[1].info["policy_digest"] = ""
			if readings++; readings <= row.differFor {
				g[1].info["policy_digest"] = "12"
			}
		})
		if r := newReport(g, nil, nil); r.Well != row.isWell || readings != row.readings {
			t.Errorf("%+v: %d readings find %v", row, readings, r.Problems)
		}
	}
}
