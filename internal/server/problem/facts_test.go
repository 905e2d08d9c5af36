package problem

import (
	"fmt"
	"strings"
	"testing"
)

func TestJudge(t *testing.T) {
	for _, row := range []struct {
		facts       Facts
		kinds, text string
		summaries   string // if they are not the kinds
	}{
		{},
		{facts: Facts{Disk: Disk{HasAOF: true, AOFFails: true, AOFError: "no space."}}, kinds: "disk", text: "cannot write its AOF: no space. Make"},
		{facts: Facts{Disk: Disk{HasAOF: true, AOFFails: true}}, kinds: "disk", text: "Do not kill"},
		{facts: Facts{Disk: Disk{HasAOF: true, RewriteFails: true}}, kinds: "disk", text: "within a minute.\n"},
		{facts: Facts{Disk: Disk{SnapshotFails: true}}, kinds: "disk", text: "snapshot, and its log says why."},
		{facts: Facts{Disk: Disk{SnapshotFails: true}}, kinds: "disk", text: "Do not kill"},
		{facts: Facts{Disk: Disk{FreeBytes: 9 << 20, NeededBytes: 9 << 20}}},
		{facts: Facts{Disk: Disk{FreeBytes: 9 << 20, NeededBytes: 9<<20 + 1}}, kinds: "disk_space", text: "has 9 MB of room in its dir, and may need 10 MB"},
		{facts: Facts{Disk: Disk{RewriteFails: true, NeededBytes: 1}}, kinds: "disk"},

		{facts: Facts{DownLink: &DownLink{Master: "m:1", Error: "EOF"}}, kinds: "link_down", text: "its master m:1: EOF. Check that"},
		{facts: Facts{DownLink: &DownLink{IsOfRedis: true}}, kinds: "link_down", text: "masterauth too."},
		{facts: Facts{DownLink: &DownLink{Cause: LinkAnswer}}, kinds: "link_down", text: "sends no copy"},
		{facts: Facts{DownLink: &DownLink{Error: "-NOMASTERLINK"}}, kinds: "link_down", text: "sends no copy"},
		{facts: Facts{DownLink: &DownLink{IsCopying: true}}, kinds: "resync", summaries: "link_down"},
		{facts: Facts{DownLink: &DownLink{Cause: LinkPassword}}, kinds: "masterauth", summaries: "link_down"},
		{facts: Facts{DownLink: &DownLink{Error: "NOAUTH"}, NotReady: []string{"WRONGPASS"}}, kinds: "masterauth", summaries: "link_down not_ready"},
		{facts: Facts{NotReady: []string{"stalled", "shutting down"}}, kinds: "not_ready", text: "stalled; shutting down."},
		{facts: Facts{NotReady: []string{"loading"}, IsLoading: true}, kinds: "loading", summaries: "not_ready"},

		{facts: Facts{Memory: Memory{UsedBytes: 900, MaxBytes: 1000}}},
		{facts: Facts{Memory: Memory{UsedBytes: 901}}},
		{facts: Facts{Memory: Memory{UsedBytes: 901, MaxBytes: 1000}}, kinds: "memory", text: "901B of its maxmemory of 1000B"},
		{facts: Facts{Memory: Memory{IsFull: true}}, kinds: "memory_full", text: "cannot evict enough"},
		{facts: Facts{Memory: Memory{KeptBytes: 720, KeptCapBytes: 900, UsedBytes: 1000, MaxBytes: 1000}, Now: Counts{EvictedKeys: 3}}},
		{facts: Facts{Memory: Memory{KeptBytes: 721, KeptCapBytes: 900, LargestKept: Share{"tickets", 62}}}, kinds: "memory", text: "62%, is tickets"},
		{facts: Facts{Memory: Memory{KeptBytes: 899, KeptCapBytes: 900}, Now: Counts{OOMCalls: 7}}, kinds: "memory_full", text: "7 calls"},
		{facts: Facts{Now: Counts{EvictedKeys: 3}}, kinds: "eviction", text: "evicted 3 keys"},
		{facts: Facts{Memory: Memory{UsedBytes: 901, MaxBytes: 1000}, Now: Counts{EvictedKeys: 3}, Before: Counts{EvictedKeys: 3}}, kinds: "eviction"},
		{facts: Facts{Now: Counts{EvictedClients: 1}}, kinds: "evicted_clients"},
		{facts: Facts{Now: Counts{1, 2, 3}, Before: Counts{1, 2, 3}}},
		{facts: Facts{Before: Counts{1, 2, 3}}}, // after CONFIG RESETSTAT

		{facts: Facts{Clients: 9, MaxClients: 10}},
		{facts: Facts{Clients: 10, MaxClients: 11}, kinds: "clients", text: "10 of at most 11"},
		{facts: Facts{PolicyFileFails: true}, kinds: "policy_file"},
		{facts: Facts{ClockOffsetMillis: 5000}},
		{facts: Facts{ClockOffsetMillis: -5001}, kinds: "clock"},
	} {
		found, summaries := row.facts.Judge(nil)
		var kinds []string
		var text strings.Builder
		for _, p := range found {
			kinds = append(kinds, p.Kind)
			fmt.Fprintln(&text, p.Text, p.Remedy)
		}
		if row.summaries == "" {
			row.summaries = row.kinds
		}
		if strings.Join(kinds, " ") != row.kinds || strings.Join(summaries, " ") != row.summaries || !strings.Contains(text.String(), row.text) {
			t.Errorf("%+v gives %+v, summarized as %q", row, found, summaries)
		}
		for _, kind := range summaries {
			if Summaries[kind] == "" {
				t.Errorf("the kind %s has no summary, and so no metric", kind)
			}
		}
	}
}

func TestJudgeLeavesOutKnownKinds(t *testing.T) {
	facts := Facts{PolicyFileFails: true, ClockOffsetMillis: 9000}
	found, kinds := facts.Judge([]Problem{{Kind: "policy_file"}})
	if len(found) != 1 || found[0].Kind != "clock" || len(kinds) != 2 {
		t.Errorf("got %+v and the kinds %q, want only the clock's problem, and both kinds", found, kinds)
	}
}

func TestProblemsQuoteNoPassword(t *testing.T) {
	const reply = "ERR unknown\r\ncommand\x7f 'AUTH', with args beginning with: 'hunter2'"
	facts := Facts{Disk: Disk{AOFFails: true, AOFError: reply}, DownLink: &DownLink{Error: reply}, NotReady: []string{reply, reply}}
	found, _ := facts.Judge(nil)
	if got := fmt.Sprint(found); strings.Contains(got, "hunter2") || strings.Count(got, "ERR unknown command 'AUTH'") != 4 {
		t.Errorf("got %q, want each of the four replies as one line, without its arguments", got)
	}
}
