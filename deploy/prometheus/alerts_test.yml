# Each alert fires for the server "bad", and none for "good", which is near the limits and not past them.
#
#     promtool test rules alerts_test.yml
rule_files: [alerts.yml]
evaluation_interval: 30s
tests:
  - interval: 30s
    input_series:
      - {series: 'up{instance="bad",job="cellserver"}', values: '0x60'}
      - {series: 'cellserver_ready{instance="bad"}', values: '0x60'}
      - {series: 'cellserver_clock_offset_seconds{instance="bad"}', values: '-86400x60'}
      - {series: 'cellserver_stalls_total{instance="bad"}', values: '0x45 1x15'}
      - {series: 'cellserver_relay_refused_total{instance="bad",reason="full"}', values: '0+1x60'}
      - {series: 'cellserver_commands_refused_total{instance="bad",reason="database"}', values: '0x20 1x40'}
      - {series: 'cellserver_commands_refused_total{instance="bad",reason="permission"}', values: '0+1x60'}
      - {series: 'cellserver_problems{instance="bad",kind="login"}', values: '1x60'}
      - {series: 'cellserver_problems{instance="bad",kind="users_differ"}', values: '1x60'}
      - {series: 'cellserver_problems{instance="good",kind="errors"}', values: '0x47 1x2 0x10'}
      - {series: 'cellserver_problems{instance="bad",kind="errors"}', values: '1x60'}
      - {series: 'cellserver_build_info{instance="bad",version="1.0.0"}', values: '1x60'}
      - {series: 'cellserver_changes_refused{instance="bad"}', values: '1x60'}
      - {series: 'cellserver_snapshot_failed{instance="bad"}', values: '1x60'}
      - {series: 'cellserver_log_failed{instance="bad"}', values: '1x60'}
      - {series: 'cellserver_evicted_keys_total{instance="bad"}', values: '0+1x60'}
      - {series: 'cellserver_evicted_tickets_total{instance="bad"}', values: '0+1x60'}
      - {series: 'cellserver_connections_closed_total{instance="bad", reason="maxmemory-clients"}', values: '0+1x60'}
      - {series: 'cellserver_evicted_budgets_total{instance="bad"}', values: '0+1x60'}
      - {series: 'cellserver_memory_used_bytes{instance="bad"}', values: '95x60'}
      - {series: 'cellserver_memory_max_bytes{instance="bad"}', values: '100x60'}
      - {series: 'cellserver_memory_kept_max_bytes{instance="bad"}', values: '0x60'}
      - {series: 'cellserver_oom_calls_total{instance="bad"}', values: '0+1x60'}
      - {series: 'cellserver_connections{instance="bad"}', values: '95x60'}
      - {series: 'cellserver_max_connections{instance="bad"}', values: '100x60'}
      - {series: 'cellserver_pass_duration_seconds_bucket{instance="bad",le="0.01"}', values: '0+98x60'}
      - {series: 'cellserver_pass_duration_seconds_bucket{instance="bad",le="0.1"}', values: '0+100x60'}
      - {series: 'cellserver_pass_duration_seconds_bucket{instance="bad",le="+Inf"}', values: '0+100x60'}
      - {series: 'cellserver_calls_total{instance="bad",outcome="allowed"}', values: '0+10x60'}
      - {series: 'cellserver_calls_total{instance="bad",outcome="refused"}', values: '0+80x60'}
      - {series: 'cellserver_decisions_total{instance="bad",outcome="allowed"}', values: '0+10x60'}
      - {series: 'cellserver_decisions_total{instance="bad",outcome="refused"}', values: '0+80x60'}
      - {series: 'cellserver_decisions_total{instance="bad",outcome="error"}', values: '0+10x60'}
      - {series: 'cellserver_master_link_up{instance="bad",master="m"}', values: '0x60'}
      - {series: 'cellserver_replica_lag_seconds{instance="bad",replica="r"}', values: '20x60'}
      - {series: 'cellserver_cluster_ok{instance="bad"}', values: '0x60'}
      - {series: 'cellserver_cluster_slots{instance="bad",served_by="nobody"}', values: '100x60'}
      - {series: 'cellserver_cluster_leader_known{instance="bad"}', values: '0x60'}
      - {series: 'cellserver_cluster_moving_slots{instance="bad"}', values: '1x60'}
      - {series: 'cellserver_policy_last_load_ok{instance="bad"}', values: '0x60'}
      - {series: 'cellserver_policy_differing_nodes{instance="bad"}', values: '1x60'}
      - {series: 'cellserver_policy_unknown_plans_total{instance="bad"}', values: '0+60x60'}
      - {series: 'cellserver_budgets_at_risk{instance="bad"}', values: '1x60'}
      - {series: 'cellgate_store_degraded{instance="bad"}', values: '1x60'}
      - {series: 'cellgate_misconfigured_requests_total{instance="bad",reason="bad_cost"}', values: '0+1x60'}
      - {series: 'cellgate_rules_stale{instance="bad"}', values: '1x60'}
      - {series: 'up{instance="good",job="cellserver"}', values: '1x60'}
      - {series: 'cellserver_ready{instance="good"}', values: '1x60'}
      - {series: 'cellserver_stalled{instance="good"}', values: '0x60'}
      - {series: 'cellserver_clock_offset_seconds{instance="good"}', values: '0.3x60'}
      - {series: 'cellserver_stalls_total{instance="good"}', values: '1x60'}
      - {series: 'cellserver_relay_refused_total{instance="good",reason="full"}', values: '3x60'}
      - {series: 'cellserver_commands_refused_total{instance="good",reason="unknown_command"}', values: '0x38 1x22'}
      - {series: 'cellserver_changes_refused{instance="good"}', values: '0x60'}
      - {series: 'cellserver_snapshot_failed{instance="good"}', values: '0x60'}
      - {series: 'cellserver_log_failed{instance="good"}', values: '0x60'}
      - {series: 'cellserver_evicted_keys_total{instance="good"}', values: '5x60'}
      - {series: 'cellserver_evicted_tickets_total{instance="good"}', values: '5x60'}
      - {series: 'cellserver_connections_closed_total{instance="good", reason="maxmemory-clients"}', values: '5x60'}
      - {series: 'cellserver_evicted_budgets_total{instance="good"}', values: '5x60'}
      - {series: 'cellserver_memory_used_bytes{instance="good"}', values: '89x60'}
      - {series: 'cellserver_memory_max_bytes{instance="good"}', values: '100x60'}
      - {series: 'cellserver_oom_calls_total{instance="good"}', values: '5x60'}
      - {series: 'cellserver_connections{instance="good"}', values: '89x60'}
      - {series: 'cellserver_max_connections{instance="good"}', values: '100x60'}
      - {series: 'cellserver_pass_duration_seconds_bucket{instance="good",le="0.01"}', values: '0+100x60'}
      - {series: 'cellserver_pass_duration_seconds_bucket{instance="good",le="0.1"}', values: '0+100x60'}
      - {series: 'cellserver_pass_duration_seconds_bucket{instance="good",le="+Inf"}', values: '0+100x60'}
      - {series: 'cellserver_decisions_total{instance="good",outcome="allowed"}', values: '0+60x60'}
      - {series: 'cellserver_decisions_total{instance="good",outcome="refused"}', values: '0+40x60'}
      - {series: 'cellserver_decisions_total{instance="good",outcome="error"}', values: '0x60'}
      - {series: 'cellserver_master_link_up{instance="good",master="m"}', values: '1x60'}
      - {series: 'cellserver_replica_lag_seconds{instance="good",replica="r"}', values: '1x60'}
      - {series: 'cellserver_cluster_ok{instance="good"}', values: '1x60'}
      - {series: 'cellserver_cluster_slots{instance="good",served_by="nobody"}', values: '0x60'}
      - {series: 'cellserver_cluster_leader_known{instance="good"}', values: '1x60'}
      - {series: 'cellserver_cluster_moving_slots{instance="good"}', values: '0x60'}
      - {series: 'cellserver_policy_last_load_ok{instance="good"}', values: '1x60'}
      - {series: 'cellserver_policy_differing_nodes{instance="good"}', values: '0x60'}
      - {series: 'cellserver_policy_unknown_plans_total{instance="good"}', values: '3x60'}
      - {series: 'cellserver_budgets_at_risk{instance="good"}', values: '0x60'}
      - {series: 'cellgate_store_degraded{instance="good"}', values: '0x60'}
      - {series: 'cellgate_misconfigured_requests_total{instance="good",reason="bad_cost"}', values: '3x60'}
      - {series: 'cellgate_rules_stale{instance="good"}', values: '0x60'}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="CellserverDown", instance="bad"}', value: 1}
          - {labels: '{alertname="CellserverNotReady", instance="bad"}', value: 1}
          - {labels: '{alertname="CellserverStalled", instance="bad"}', value: 1}
          - {labels: '{alertname="CellserverClockDiffers", instance="bad"}', value: 1}
          - {labels: '{alertname="CellserverRelayRefuses", instance="bad"}', value: 1}
          - {labels: '{alertname="CellserverRefusesClients", instance="bad"}', value: 2}
          - {labels: '{alertname="CellserverCallsFail", instance="bad"}', value: 2}
          - {labels: '{alertname="CellserverFailoverAtRisk", instance="bad"}', value: 1}
          - {labels: '{alertname="CellserverRefusesChanges", instance="bad"}', value: 1}
          - {labels: '{alertname="CellserverSnapshotFails", instance="bad"}', value: 1}
          - {labels: '{alertname="CellserverLogFails", instance="bad"}', value: 1}
          - {labels: '{alertname="CellserverEvictsKeys", instance="bad"}', value: 1}
          - {labels: '{alertname="CellserverEvictsTickets", instance="bad"}', value: 1}
          - {labels: '{alertname="CellserverEvictsClients", instance="bad"}', value: 1}
          - {labels: '{alertname="CellserverEvictsBudgets", instance="bad"}', value: 1}
          - {labels: '{alertname="CellserverMemoryIsNearlyFull", instance="bad"}', value: 1}
          - {labels: '{alertname="CellserverMemoryIsFull", instance="bad"}', value: 1}
          - {labels: '{alertname="CellserverConnectionsNearLimit", instance="bad"}', value: 1}
          - {labels: '{alertname="CellserverSlow", instance="bad"}', value: 1}
          - {labels: '{alertname="CellserverErrors", instance="bad"}', value: 1}
          - {labels: '{alertname="CellserverRefusesMost", instance="bad"}', value: 1}
          - {labels: '{alertname="CellserverMasterLinkDown", instance="bad"}', value: 1}
          - {labels: '{alertname="CellserverReplicaLags", instance="bad"}', value: 1}
          - {labels: '{alertname="CellserverClusterDown", instance="bad"}', value: 1}
          - {labels: '{alertname="CellserverSlotsNotServed", instance="bad"}', value: 1}
          - {labels: '{alertname="CellserverClusterWithoutLeader", instance="bad"}', value: 1}
          - {labels: '{alertname="CellserverSlotsStuck", instance="bad"}', value: 1}
          - {labels: '{alertname="CellserverPolicyFileFaulty", instance="bad"}', value: 1}
          - {labels: '{alertname="CellserverPoliciesDiffer", instance="bad"}', value: 1}
          - {labels: '{alertname="CellserverUnknownPlans", instance="bad"}', value: 1}
          - {labels: '{alertname="CellserverBudgetsAtRisk", instance="bad"}', value: 1}
          - {labels: '{alertname="CellgateStoreDegraded", instance="bad"}', value: 1}
          - {labels: '{alertname="CellgateMisconfigured", instance="bad"}', value: 1}
          - {labels: '{alertname="CellgateRulesStale", instance="bad"}', value: 1}

  - name: servers that are down or gone, under any job name
    interval: 1m
    input_series:
      - {series: 'up{job="limits",instance="static"}', values: '1x4 0x25'}
      - {series: 'cellserver_build_info{job="limits",instance="static",version="1"}', values: '1x4 stale'}
      - {series: 'up{job="prod/cellserver",instance="never-started"}', values: '0x30'}
      - {series: 'up{job="kubernetes-pods",namespace="a",pod="s-0",instance="crashed"}', values: '1x4 0x25'}
      - {series: 'cellserver_build_info{job="kubernetes-pods",namespace="a",pod="s-0",instance="crashed",version="1"}', values: '1x4 stale'}
      # A pod fails at its new address.
      - {series: 'up{job="kubernetes-pods",namespace="a",pod="s-1",instance="old"}', values: '1x4 stale'}
      - {series: 'cellserver_build_info{job="kubernetes-pods",namespace="a",pod="s-1",instance="old",version="1"}', values: '1x4 stale'}
      - {series: 'up{job="kubernetes-pods",namespace="a",pod="s-1",instance="new"}', values: '_x6 0x24'}
      # Another program, which is down, has got the old one.
      - {series: 'up{job="kubernetes-pods",namespace="a",pod="web-0",instance="old"}', values: '_x8 0x22'}
      # The only pod is deleted, and its successor gets no address.
      - {series: 'up{job="kubernetes-pods",namespace="pending",pod="s-0",instance="vanished"}', values: '1x4 stale'}
      - {series: 'cellserver_build_info{job="kubernetes-pods",namespace="pending",pod="s-0",instance="vanished",version="1"}', values: '1x4 stale'}
      - {series: 'up{job="kubernetes-pods",namespace="pending",pod="web-0",instance="other"}', values: '0x30'}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertname="CellserverDown", alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="CellserverDown", instance="static"}', value: 1}
          - {labels: '{alertname="CellserverDown", instance="never-started"}', value: 1}
          - {labels: '{alertname="CellserverDown", instance="crashed"}', value: 1}
          - {labels: '{alertname="CellserverDown", instance="new"}', value: 1}
      - expr: count by (namespace) (ALERTS{alertname="CellserverGone", alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{namespace="pending"}', value: 1}

  - name: a rollout with new addresses, and a scale-down, never alert
    interval: 30s
    input_series:
      - {series: 'up{job="kubernetes-pods",namespace="single",pod="s-0",instance="1"}', values: '1x4 0 stale'}
      - {series: 'cellserver_build_info{job="kubernetes-pods",namespace="single",pod="s-0",instance="1",version="1"}', values: '1x4 stale'}
      - {series: 'up{job="kubernetes-pods",namespace="single",pod="s-0",instance="2"}', values: '_x9 0 1x50'}
      - {series: 'cellserver_build_info{job="kubernetes-pods",namespace="single",pod="s-0",instance="2",version="1"}', values: '_x10 1x50'}
      - {series: 'up{job="kubernetes-pods",namespace="scaled",pod="s-0",instance="3"}', values: '1x60'}
      - {series: 'cellserver_build_info{job="kubernetes-pods",namespace="scaled",pod="s-0",instance="3",version="1"}', values: '1x60'}
      - {series: 'up{job="kubernetes-pods",namespace="scaled",pod="s-1",instance="4"}', values: '1x4 stale'}
      - {series: 'cellserver_build_info{job="kubernetes-pods",namespace="scaled",pod="s-1",instance="4",version="1"}', values: '1x4 stale'}
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertstate="firing"}[30m])
        eval_time: 30m
        exp_samples: []

  - name: the alert goes on firing when the server's last metrics are more than a day old
    interval: 1m
    input_series:
      - {series: 'up{job="limits",instance="static"}', values: '0x30'}
      - {series: 'ALERTS{alertname="CellserverDown",job="limits",instance="static"}', values: '1 stale'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="CellserverDown"}', value: 1}

  - name: missing replicas
    interval: 1m
    input_series:
      - {series: 'cellserver_replicas_in_step{instance="single"}', values: '0x30'}
      - {series: 'cellserver_role{instance="single",role="master"}', values: '1x30'}
      - {series: 'cellserver_replicas_in_step{instance="lost-one"}', values: '2x4 1x25'}
      - {series: 'cellserver_role{instance="lost-one",role="master"}', values: '1x30'}
      - {series: 'cellserver_replicas_in_step{instance="lost-all"}', values: '1x4 0x25'}
      - {series: 'cellserver_role{instance="lost-all",role="master"}', values: '1x30'}
      - {series: 'cellserver_replicas_in_step{instance="restarted"}', values: '1x15 0 0 0 1x11'}
      - {series: 'cellserver_role{instance="restarted",role="master"}', values: '1x30'}
      - {series: 'cellserver_replicas_in_step{instance="demoted"}', values: '1x4 0x25'}
      - {series: 'cellserver_role{instance="demoted",role="master"}', values: '1x4 0x25'}
      - {series: 'cellserver_replicas_in_step{instance="cluster-none"}', values: '0x30'}
      - {series: 'cellserver_role{instance="cluster-none",role="master"}', values: '1x30'}
      - {series: 'cellserver_cluster_ok{instance="cluster-none"}', values: '1x30'}
      - {series: 'cellserver_cluster_slots{instance="cluster-none",served_by="this"}', values: '9x30'}
      - {series: 'cellserver_cluster_replicas{instance="cluster-none"}', values: '0x30'}
      - {series: 'cellserver_replicas_in_step{instance="cluster-fewer"}', values: '1x30'}
      - {series: 'cellserver_role{instance="cluster-fewer",role="master"}', values: '1x30'}
      - {series: 'cellserver_cluster_ok{instance="cluster-fewer"}', values: '1x30'}
      - {series: 'cellserver_cluster_slots{instance="cluster-fewer",served_by="this"}', values: '9x30'}
      - {series: 'cellserver_cluster_replicas{instance="cluster-fewer"}', values: '2x30'}
      - {series: 'cellserver_replicas_in_step{instance="cluster-scaled-down"}', values: '2x4 1x25'}
      - {series: 'cellserver_role{instance="cluster-scaled-down",role="master"}', values: '1x30'}
      - {series: 'cellserver_cluster_ok{instance="cluster-scaled-down"}', values: '1x30'}
      - {series: 'cellserver_cluster_slots{instance="cluster-scaled-down",served_by="this"}', values: '9x30'}
      - {series: 'cellserver_cluster_replicas{instance="cluster-scaled-down"}', values: '2x4 1x25'}
      - {series: 'cellserver_replicas_in_step{instance="cluster-no-slots"}', values: '0x30'}
      - {series: 'cellserver_role{instance="cluster-no-slots",role="master"}', values: '1x30'}
      - {series: 'cellserver_cluster_ok{instance="cluster-no-slots"}', values: '1x30'}
      - {series: 'cellserver_cluster_slots{instance="cluster-no-slots",served_by="this"}', values: '0x30'}
      - {series: 'cellserver_cluster_replicas{instance="cluster-no-slots"}', values: '0x30'}
      - {series: 'cellserver_replicas_in_step{instance="cluster-replica"}', values: '0x30'}
      - {series: 'cellserver_role{instance="cluster-replica",role="master"}', values: '0x30'}
      - {series: 'cellserver_cluster_ok{instance="cluster-replica"}', values: '1x30'}
      - {series: 'cellserver_cluster_slots{instance="cluster-replica",served_by="this"}', values: '0x30'}
      - {series: 'cellserver_cluster_replicas{instance="cluster-replica"}', values: '0x30'}
    promql_expr_test:
      - expr: group by (alertname, instance) (count_over_time(ALERTS{alertstate="firing"}[30m]))
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="CellserverReplicaMissing", instance="lost-one"}', value: 1}
          - {labels: '{alertname="CellserverReplicaMissing", instance="lost-all"}', value: 1}
          - {labels: '{alertname="CellserverReplicaMissing", instance="cluster-none"}', value: 1}
          - {labels: '{alertname="CellserverReplicaMissing", instance="cluster-fewer"}', value: 1}

  # A server that is full of short keys is well. One whose kept keys grow is warned of by name, and then again, until it has room.
  - interval: 1m
    input_series:
      - {series: 'cellserver_memory_used_bytes{job="j",instance="short"}', values: '100x60'}
      - {series: 'cellserver_memory_max_bytes{job="j",instance="short"}', values: '100x60'}
      - {series: 'cellserver_memory_kept_bytes{job="j",instance="short"}', values: '72x60'}
      - {series: 'cellserver_memory_kept_max_bytes{job="j",instance="short"}', values: '90x60'}
      - {series: 'cellserver_memory_kept_bytes{job="j",instance="long"}', values: '81x19 90x19 45x20'}
      - {series: 'cellserver_memory_kept_max_bytes{job="j",instance="long"}', values: '90x60'}
      - {series: 'cellserver_memory_kept_largest_ratio{job="j",instance="long",keys="tickets"}', values: '0.62x39 stale'}
      - {series: 'cellserver_problems{job="j",instance="long",kind="memory_full"}', values: '0x19 1x19 0x20'}
      - {series: 'cellserver_oom_calls_total{job="j",instance="long"}', values: '0x24 1+1x14 15x20'}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 19m
        exp_samples:
          - {labels: '{alertname="CellserverMemoryIsNearlyFull", instance="long"}', value: 1}
      - expr: count by (alertname, instance) (ALERTS{alertname="CellserverMemoryIsFull", alertstate="firing"})
        eval_time: 21m
        exp_samples:
          - {labels: '{alertname="CellserverMemoryIsFull", instance="long"}', value: 1}
      - expr: ALERTS
        eval_time: 46m
        exp_samples: []
    alert_rule_test:
      - alertname: CellserverMemoryIsFull
        eval_time: 30m
        exp_alerts:
          - exp_labels: {job: j, instance: long, severity: critical}
            exp_annotations:
              summary: long refuses new keys because it is full, and about 62% of what it keeps is tickets
              why: New callers of a budget get OOM and no decision, so they have no limit, or no service. When a period ends, that is everyone without an assignment.
              todo: Give the server more memory, or find out who makes up so many names. See docs/operate/memory.md#when-the-server-is-full

  # What was counted before the first scrape alerts too, and shares go by calls.
  - interval: 1m
    input_series:
      - {series: 'cellserver_commands_refused_total{instance="new",reason="database"}', values: '_x50 8x10'}
      - {series: 'cellserver_commands_refused_total{instance="old",reason="database"}', values: '8x60'}
      - {series: 'cellserver_commands_refused_total{instance="restarted",reason="database"}', values: '8x60'}
      - {series: 'cellserver_evicted_budgets_total{instance="restarted"}', values: '_x50 8x10'}
      - {series: 'process_start_time_seconds{instance="restarted"}', values: '0x49 3000x10'}
      - {series: 'process_start_time_seconds{instance="old"}', values: '0x60'}
      - {series: 'cellserver_calls_total{instance="two-limits",outcome="allowed"}', values: '0+20x60'}
      - {series: 'cellserver_calls_total{instance="two-limits",outcome="refused"}', values: '0+30x60'}
      - {series: 'cellserver_decisions_total{instance="two-limits",outcome="allowed"}', values: '0+40x60'}
      - {series: 'cellserver_decisions_total{instance="two-limits",outcome="refused"}', values: '0+30x60'}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 59m
        exp_samples:
          - {labels: '{alertname="CellserverRefusesClients", instance="new"}', value: 1}
          - {labels: '{alertname="CellserverRefusesClients", instance="restarted"}', value: 1}
          - {labels: '{alertname="CellserverEvictsBudgets", instance="restarted"}', value: 1}
          - {labels: '{alertname="CellserverRefusesMost", instance="two-limits"}', value: 1}
