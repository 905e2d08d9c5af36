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
      - {series: 'cellserver_changes_refused{instance="bad"}', values: '1x60'}
      - {series: 'cellserver_snapshot_failed{instance="bad"}', values: '1x60'}
      - {series: 'cellserver_log_failed{instance="bad"}', values: '1x60'}
      - {series: 'cellserver_evicted_keys_total{instance="bad"}', values: '0+1x60'}
      - {series: 'cellserver_evicted_tickets_total{instance="bad"}', values: '0+1x60'}
      - {series: 'cellserver_memory_used_bytes{instance="bad"}', values: '95x60'}
      - {series: 'cellserver_memory_max_bytes{instance="bad"}', values: '100x60'}
      - {series: 'cellserver_connections{instance="bad"}', values: '95x60'}
      - {series: 'cellserver_max_connections{instance="bad"}', values: '100x60'}
      - {series: 'cellserver_pass_duration_seconds_bucket{instance="bad",le="0.01"}', values: '0+98x60'}
      - {series: 'cellserver_pass_duration_seconds_bucket{instance="bad",le="0.1"}', values: '0+100x60'}
      - {series: 'cellserver_pass_duration_seconds_bucket{instance="bad",le="+Inf"}', values: '0+100x60'}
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
      - {series: 'up{instance="good",job="cellserver"}', values: '1x60'}
      - {series: 'cellserver_ready{instance="good"}', values: '1x60'}
      - {series: 'cellserver_changes_refused{instance="good"}', values: '0x60'}
      - {series: 'cellserver_snapshot_failed{instance="good"}', values: '0x60'}
      - {series: 'cellserver_log_failed{instance="good"}', values: '0x60'}
      - {series: 'cellserver_evicted_keys_total{instance="good"}', values: '5x60'}
      - {series: 'cellserver_evicted_tickets_total{instance="good"}', values: '5x60'}
      - {series: 'cellserver_memory_used_bytes{instance="good"}', values: '89x60'}
      - {series: 'cellserver_memory_max_bytes{instance="good"}', values: '100x60'}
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
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="CellserverDown", instance="bad"}', value: 1}
          - {labels: '{alertname="CellserverNotReady", instance="bad"}', value: 1}
          - {labels: '{alertname="CellserverRefusesChanges", instance="bad"}', value: 1}
          - {labels: '{alertname="CellserverSnapshotFails", instance="bad"}', value: 1}
          - {labels: '{alertname="CellserverLogFails", instance="bad"}', value: 1}
          - {labels: '{alertname="CellserverEvictsKeys", instance="bad"}', value: 1}
          - {labels: '{alertname="CellserverEvictsTickets", instance="bad"}', value: 1}
          - {labels: '{alertname="CellserverMemoryIsNearlyFull", instance="bad"}', value: 1}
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
