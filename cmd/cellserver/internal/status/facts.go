package status

import (
	"github.com/cellserver/cellserver/cmd/cellserver/internal/remote"
	shared "github.com/cellserver/cellserver/internal/server/problem"
)

// facts reads from INFO what package problem judges, for a Redis or a node of 1.1.0. Later nodes judge themselves.
func (n *node) facts() *shared.Facts {
	f := &shared.Facts{
		Disk: n.disk(), IsLoading: n.info["loading"] == "1", NotReady: n.info.List("not_ready"), Memory: n.memory(),
		Clients: n.info.Int("connected_clients"), MaxClients: n.info.Int("maxclients"),
		PolicyFileFails: n.info["policy_last_load_status"] == "err", ClockOffsetMillis: n.info.Int("clock_offset_ms"),
		Now: counts(n.info), Before: counts(n.before),
	}
	if n.info["master_link_status"] == "down" {
		f.DownLink = &shared.DownLink{
			Master: n.info.Master(), IsCopying: n.info["master_sync_in_progress"] == "1",
			Error: n.info["master_link_error"], Cause: n.info["master_link_cause"], IsOfRedis: !n.tellsHealth(),
		}
	}
	return f
}

func counts(info remote.Info) shared.Counts {
	return shared.Counts{OOMCalls: info.Int("oom_calls"), EvictedKeys: info.Int("evicted_keys"), EvictedClients: info.Int("evicted_clients")}
}

func (n *node) disk() shared.Disk {
	return shared.Disk{
		HasAOF: n.info["aof_enabled"] == "1", AOFFails: n.info["aof_last_write_status"] == "err", AOFError: n.info["aof_error"],
		RewriteFails: n.info["aof_last_bgrewrite_status"] == "err", SnapshotFails: n.info["rdb_last_bgsave_status"] == "err",
	}
}

func (n *node) memory() shared.Memory {
	share := func(field string) shared.Share {
		return shared.Share{Name: n.info[field], Percent: int(n.info.Int(field + "_perc"))}
	}
	return shared.Memory{
		UsedBytes: n.info.Int("used_memory"), MaxBytes: n.info.Int("maxmemory"), IsFull: n.info["refuses_new_keys"] == "1",
		KeptBytes: n.info.Int("kept_memory"), KeptCapBytes: n.info.Int("kept_memory_cap"), LargestKept: share("kept_largest"),
		EvictedBudgets: n.info.Int("evicted_budgets"), EvictedTickets: n.info.Int("evicted_tickets"),
		LastEvictedBudget: share("last_evicted_budget"), LastEvictedOther: share("last_evicted_other"),
	}
}
