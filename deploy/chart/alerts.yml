# Alerts for cellserver and cellgate. Each says why it matters and what to do. They are tested: alerts_test.yml has, for each, when it fires.
#
#     rule_files: [/etc/prometheus/cellserver/alerts.yml]
groups:
  - name: cellserver
    rules:
      # Under another job name, a target is ours if it had our metrics in the last day: at this address, or as a pod of
      # this name. The last line keeps the alert firing after that day. A pod's old address is no target, so it never alerts.
      - alert: CellserverDown
        expr: |
          up{job=~"(.*/)?cellserver"} == 0
            or up == 0 and on (job, namespace, pod, instance) last_over_time(cellserver_build_info[1d])
            or up == 0 and on (job, namespace, pod) last_over_time(cellserver_build_info{pod!=""}[1d])
            or up == 0 and on (job, namespace, pod, instance) ALERTS{alertname="CellserverDown"}
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          why: Callers that can't ask a limiter either let everything pass or nothing.
          todo: Look at the last lines of its log, which say why it ended.

      # A target that discovery drops has no "up". This fires when none is left, so a rollout or a scale-down does not.
      # If only some are gone, the others report a missing replica, master or slots.
      - alert: CellserverGone
        expr: |
          group by (job, namespace, app_kubernetes_io_instance) (last_over_time(cellserver_build_info[1d]))
            unless on (job, namespace, app_kubernetes_io_instance) (cellserver_build_info or ALERTS{alertname="CellserverDown"})
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus no longer finds any cellserver in the job {{ $labels.job }}"
          why: Callers that can't ask a limiter either let everything pass or nothing.
          todo: Look for pods that were deleted or can't be scheduled. If you have removed the servers or renamed the job, silence this for a day.

      - alert: CellserverNotReady
        expr: cellserver_ready == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} runs, and does not answer calls as configured"
          why: It is still loading, can't save, lacks replicas, has not synced with its master or is cut off from its master or cluster.
          todo: The path /readyz on the metrics port names the reason.

      # A script that caused a failover ends seconds later, so the counter catches what a scrape would miss.
      - alert: CellserverStalled
        expr: cellserver_stalled == 1 or increase(cellserver_stalls_total[5m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has stalled: its disk hangs, or a script does not end"
          why: It answers no calls meanwhile. In a cluster a replica takes over, and the next failure can stop the cluster.
          todo: The log and the path /readyz name the cause. Repair the volume, or send SCRIPT KILL. The server then recovers by itself.

      - alert: CellserverClockDiffers
        expr: abs(cellserver_clock_offset_seconds) > 5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} differs from the server's time by {{ $value | humanizeDuration }}"
          why: If the server's time is wrong, windows end at the wrong moment. If the machine's is, a restart can refill limits unless other nodes outvote it.
          todo: Correct the machine's clock. If the alert stays, follow "Clock faults" in docs/operate/persistence.md.

      - alert: CellserverRelayRefuses
        expr: rate(cellserver_relay_refused_total{reason!="denied"}[2m]) > 0
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} refuses clients of standalone-port: {{ $labels.reason }}"
          why: These clients get no decisions, even if the master is healthy.
          todo: The node's log has the error, and docs/operate/high-availability.md says what to do about each.

      - alert: CellserverCallsFail
        expr: cellserver_problems{kind=~"login|paused|errors"} == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Clients of {{ $labels.instance }} keep getting no decision: {{ $labels.kind }}"
          why: A caller without a decision has no limit, or no service.
          todo: Run cellserver status, which names the error, the client and the remedy.

      # Nodes differ for some minutes during a rolling restart.
      - alert: CellserverFailoverAtRisk
        expr: cellserver_problems{kind=~"masterauth|no_failover|not_joined|settings_differ|users_differ"} == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Calls to {{ $labels.instance }} would not survive a failover: {{ $labels.kind }}"
          why: No replica would take over, or the new master would refuse clients or other nodes.
          todo: Run cellserver status, which names the difference and the remedy.

      # One refused SELECT counts, since that client may go on in database 0. Others have to recur, unlike a typing error.
      # increase() misses what was counted before the first scrape, so here and below, all that a new server has counted is recent.
      - alert: CellserverRefusesClients
        expr: |
          increase(cellserver_commands_refused_total{reason="database"}[30m]) > 0 or increase(cellserver_commands_refused_total{reason="login"}[4m]) > 0
            or cellserver_commands_refused_total{reason="database"} > 0 unless cellserver_commands_refused_total{reason="database"} offset 30m
            or cellserver_commands_refused_total{reason="database"} > 0 and on (job, instance) time() - process_start_time_seconds < 1800
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refuses a client's commands: {{ $labels.reason }}"
          why: Many limiters swallow the error, and then let every request pass.
          todo: Search the log for "Refused the client". Each line names the client and the remedy.

      # Monitors and the handshakes of client libraries send such commands too. For a limiting command, CellserverCallsFail fires.
      - alert: CellserverRefusesClients
        expr: increase(cellserver_commands_refused_total{reason=~"permission|unknown_command"}[4m]) > 0
        for: 5m
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.instance }} refuses a client's commands: {{ $labels.reason }}"
          why: That is harmless for a monitor. If a limiter depends on the command, CellserverCallsFail fires too.
          todo: Search the log for "Refused the client". Each line names the client and the remedy.

      - alert: CellserverRefusesChanges
        expr: cellserver_changes_refused == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} answers every CL.THROTTLE with MISCONF"
          why: It can't write to its disk, and appendfsync always or stop-writes-on-bgsave-error yes forbids decisions that can't be saved.
          todo: Make room on the disk, or in a cluster send CLUSTER FAILOVER to a replica whose disk works. To decide without saving, CONFIG SET stop-writes-on-bgsave-error no appendfsync everysec.

      - alert: CellserverSnapshotFails
        expr: cellserver_snapshot_failed == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} can't save snapshots"
          why: Without the AOF, changes to callers are refused, and a crash loses all usage and assignments since the last good snapshot.
          todo: The log says why; mostly the disk is full or the folder belongs to somebody else. For a master in a cluster, send CLUSTER FAILOVER to a replica whose disk works.

      - alert: CellserverLogFails
        expr: cellserver_log_failed == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} can't write its AOF"
          why: What happens now is forgotten in a crash, and changes to callers are refused.
          todo: The log says why. The server keeps trying, so it is enough to remove the cause. For a master in a cluster, send CLUSTER FAILOVER to a replica whose disk works.

      - alert: CellserverBudgetsAtRisk
        expr: cellserver_budgets_at_risk == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has plans or budgets, and no AOF"
          why: A crash loses all changes to callers and all usage since the last snapshot.
          todo: Send CONFIG SET appendonly yes, and add appendonly yes to the end of its configuration.

      # By default only the keys of short limits are evicted, which is how a server gets through a flood. Where maxmemory-policy
      # allows more, CellserverEvictsBudgets and CellserverEvictsTickets fire too.
      - alert: CellserverEvictsKeys
        expr: rate(cellserver_evicted_keys_total[5m]) > 0
        for: 10m
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.instance }} forgets keys that are in use"
          why: A caller whose key is evicted has a full limit again, so more passes than the limits allow.
          todo: Run cellserver status, which names the limit. Unless it is being flooded with made-up names, give the server more memory.

      - alert: CellserverEvictsBudgets
        expr: |
          increase(cellserver_evicted_budgets_total[15m]) > 0
            or cellserver_evicted_budgets_total > 0 and on (job, instance) time() - process_start_time_seconds < 900
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} forgets bans or budgets"
          why: Their callers start with a full limit, and get no error.
          todo: Run cellserver status, which names the limit and its share of the memory. Raise maxmemory if that limit needs more.

      - alert: CellserverEvictsTickets
        expr: |
          increase(cellserver_evicted_tickets_total[15m]) > 0
            or cellserver_evicted_tickets_total > 0 and on (job, instance) time() - process_start_time_seconds < 900
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} forgets reservations"
          why: Their settlements charge the whole cost on top of the estimate, or of an earlier settlement.
          todo: Raise maxmemory, or find the application that reserves and does not settle.

      - alert: CellserverEvictsClients
        expr: |
          sum without (reason) (increase(cellserver_connections_closed_total{reason="maxmemory-clients"}[15m])) > 0
            or sum without (reason) (cellserver_connections_closed_total{reason="maxmemory-clients"}) > 0 and on (job, instance) time() - process_start_time_seconds < 900
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} closes clients for lack of memory"
          why: The calls that they had sent get no decision.
          todo: Look for clients that do not read their replies, or give the server more memory.

      # Under the default maxmemory-policy only the keys that are never evicted count, since the others make room for each other.
      - alert: CellserverMemoryIsNearlyFull
        expr: |
          cellserver_memory_kept_bytes / (cellserver_memory_kept_max_bytes > 0) > 0.8
            or (cellserver_memory_used_bytes / (cellserver_memory_max_bytes > 0) > 0.9 unless cellserver_memory_kept_max_bytes > 0)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }} is {{ $value | humanizePercentage }} full
            {{- range printf "cellserver_memory_kept_largest_ratio{job=%q,instance=%q}" $labels.job $labels.instance | query }},
            and about {{ .Value | humanizePercentage }} of what it keeps is {{ .Labels.keys }}{{ end }}
          why: At 100%, calls that need a new key of over an hour get OOM. Another maxmemory-policy evicts such keys, or refuses all new keys.
          todo: Give the server more memory, or find out who makes up so many names. See docs/operate/memory.md#when-the-server-is-full

      - alert: CellserverMemoryIsFull
        expr: max without (kind) (cellserver_problems{kind="memory_full"}) == 1 or increase(cellserver_oom_calls_total[5m]) > 0
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ $labels.instance }} refuses new keys because it is full
            {{- range printf "cellserver_memory_kept_largest_ratio{job=%q,instance=%q}" $labels.job $labels.instance | query }},
            and about {{ .Value | humanizePercentage }} of what it keeps is {{ .Labels.keys }}{{ end }}
          why: New callers of a budget get OOM and no decision, so they have no limit, or no service. When a period ends, that is everyone without an assignment.
          todo: Give the server more memory, or find out who makes up so many names. See docs/operate/memory.md#when-the-server-is-full

      - alert: CellserverConnectionsNearLimit
        expr: cellserver_connections / cellserver_max_connections > 0.9 or rate(cellserver_connections_refused_total{reason="maxclients"}[5m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has hardly any connections left, or none"
          why: Beyond maxclients new clients are turned away, and decide without a limiter.
          todo: Look for clients that open connections and never close them (CLIENT LIST). Else raise maxclients and the limit on open files.

      - alert: CellserverSlow
        expr: histogram_quantile(0.99, rate(cellserver_pass_duration_seconds_bucket[5m])) > 0.01
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: a pass of an event loop takes {{ $value | humanizeDuration }}"
          why: A call may have to wait for one pass before it is read. Clients with a short deadline give up, and many then let the call pass.
          todo: SLOWLOG GET shows long commands and scripts. Without any, the processors are busy with something else.

      - alert: CellserverErrors
        expr: |
          sum without (outcome) (rate(cellserver_decisions_total{outcome="error"}[5m]))
            / sum without (outcome) (rate(cellserver_decisions_total[5m])) > 0.01
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} answers {{ $value | humanizePercentage }} of the calls with an error"
          why: A caller that gets an error instead of a decision has no limit, or no service.
          todo: INFO errorstats counts the errors by their first word, INFO commandstats by command.

      - alert: CellserverRefusesMost
        expr: |
          sum without (outcome) (rate(cellserver_calls_total{outcome="refused"}[5m]))
            / sum without (outcome) (rate(cellserver_calls_total[5m])) > 0.5
        for: 15m
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.instance }} refuses {{ $value | humanizePercentage }} of all calls"
          why: This is an attack that is being held off, a client that ignores refusals, or a limit that is too low.
          todo: CL.TOP or the console shows whose keys they are.

      - alert: CellserverMasterLinkDown
        expr: cellserver_master_link_up == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not hear its master {{ $labels.master }}"
          why: If it has to take over now, it gives all callers the tokens again that they took since.
          todo: See whether the master runs, and whether masterauth is its password.

      # In a cluster, a master with slots needs a replica, and all that the map gives it. Any other master is compared
      # with the most that it had in the last day, so one that never had a replica does not alert.
      - alert: CellserverReplicaMissing
        expr: |
          (cellserver_replicas_in_step == 0 or cellserver_replicas_in_step < cellserver_cluster_replicas)
            and ignoring (served_by) cellserver_cluster_slots{served_by="this"} > 0
          or
          (cellserver_replicas_in_step < max_over_time(cellserver_replicas_in_step[1d]) unless cellserver_cluster_ok)
            and ignoring (role) cellserver_role{role="master"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} lacks a replica: it has {{ $value }} in step"
          why: Without a replica, nobody can take over from this master, and its plans and budgets are lost with its disk.
          todo: Start the replica, or add one. If you have removed it, send CLUSTER FORGET in a cluster, and elsewhere silence this for a day.

      - alert: CellserverReplicaLags
        expr: cellserver_replica_lag_seconds > 10
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Replica {{ $labels.replica }} of {{ $labels.instance }} was last heard {{ $value | humanizeDuration }} ago"
          why: With min-replicas-to-write or sync-replicas the master refuses changes without it. A failover to it forgets what came since.
          todo: See whether the replica runs, and how busy the network is.

      - alert: CellserverClusterDown
        expr: cellserver_cluster_ok == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} answers every call with CLUSTERDOWN"
          why: Either a majority of the nodes can't confirm that it may decide, or slots have no owner and its configuration asks for all.
          todo: If /readyz gives a reason, see to the network and the other nodes. Else CLUSTER NODES shows which master has failed. Start it again.

      - alert: CellserverSlotsNotServed
        expr: cellserver_cluster_slots{served_by="nobody"} > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: nobody decides on the keys of {{ $value }} of the 16384 slots"
          why: Callers with these keys have no limiter. A master has failed, and no replica could take over.
          todo: Start the master again. The log of each node says why no replica takes over, and which command makes one.

      - alert: CellserverClusterWithoutLeader
        expr: cellserver_cluster_leader_known == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} knows no leader of its cluster"
          why: Nobody takes over from a node that fails. With cluster-lease loose, nodes on both sides of a cut network may decide on the same keys.
          todo: See how many nodes run and reach each other. A majority of those that vote is needed.

      - alert: CellserverSlotsStuck
        expr: cellserver_cluster_moving_slots > 0
        for: 20m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: {{ $value }} slots have been on their way to another node for 20 minutes"
          why: A slot takes less than a second. If a move was interrupted, calls on its keys take a detour, and those on several keys get TRYAGAIN.
          todo: If nobody is moving slots now, redis-cli --cluster fix ends the move.

      - alert: CellserverPolicyFileFaulty
        expr: cellserver_policy_last_load_ok == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has not applied its policy file"
          why: The file is invalid, or it removes a policy, a plan or a limit. So the old policies are still in force.
          todo: The log says which. Fix the file, or apply a removal that you mean with CL.POLICY LOAD.

      - alert: CellserverPoliciesDiffer
        expr: cellserver_policy_differing_nodes > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses other policies than its master, a replica or a node of its cluster"
          why: A caller's limits depend on which server answers, and change with a failover.
          todo: Give all servers the same policy file. The log and CL.POLICY LIST name those that differ.

      - alert: CellserverUnknownPlans
        expr: rate(cellserver_policy_unknown_plans_total[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} gets calls for plans or overrides that its policy file lacks"
          why: Those callers get the policy's own limits instead of the ones that they were sold.
          todo: Check that all nodes have the same digest in cellserver_policy_info, and that callers spell their plans as the file does.

  - name: cellgate
    rules:
      - alert: CellgateStoreDegraded
        expr: cellgate_store_degraded > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} decides calls without its store"
          why: Those calls are decided as in an outage. Each cellgate counts by itself, or lets everything pass, or nothing.
          todo: Its log names the cause, such as a failed master, a short timeout, a missing permission or an unknown policy.

      - alert: CellgateMisconfigured
        expr: increase(cellgate_misconfigured_requests_total[15m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} gets requests that a rule can't limit: {{ $labels.reason }}"
          why: These requests are refused, pass without their limit, or share one with other callers.
          todo: Its log has the first request of each kind, and docs/operate/troubleshooting.md the remedy for each reason.

      - alert: CellgateRulesStale
        expr: cellgate_rules_stale == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has rejected its latest rules"
          why: The rules are invalid, so a restart would fail. Or they leave a domain without limits, which a restart would apply. Or they name a policy that the store lacks.
          todo: Its log says which. Fix the rules, or apply a removal that you mean with SIGHUP.
