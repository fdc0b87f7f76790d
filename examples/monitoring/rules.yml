# What to record and when to alert. Each alert names its part of the manual, which says what to do.
groups:
  - name: mesarch
    rules:
      - record: job:mesarch_launches:rate5m
        expr: sum by (job) (rate(mesarch_launches_total[5m]))
      - record: job:mesarch_registry_commit_duration_seconds:p99_5m
        expr: histogram_quantile(0.99, sum by (job, le) (rate(mesarch_registry_commit_duration_seconds_bucket{outcome="committed"}[5m])))
      - record: job:mesarch_task_start_duration_seconds:p99_5m
        expr: histogram_quantile(0.99, sum by (job, le) (rate(mesarch_agent_task_start_duration_seconds_bucket[5m])))
      # Failovers after which the next leader had the whole state within a second, of all in a week.
      - record: job:mesarch_failovers_within_1s:ratio7d
        expr: >-
          sum by (job) (increase(mesarch_failover_duration_seconds_bucket{phase="loaded",le="1"}[7d]))
          / (sum by (job) (increase(mesarch_failover_duration_seconds_count{phase="loaded"}[7d])) > 0)

      - alert: MesarchNoLeader
        expr: max by (job) (mesarch_leader_status) == 0 or absent(mesarch_leader_status)
        for: 20s
        labels: { severity: critical }
        annotations:
          summary: No master leads; tasks run on, and none can be launched
          runbook_url: docs/recover/troubleshooting.md#no-leader
      - alert: MesarchProcessDown
        expr: up{job=~".*mesarch.*"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          runbook_url: docs/recover/troubleshooting.md#process-down
      - alert: MesarchNoStandby
        expr: count by (job) (mesarch_leader_status) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: There is one master only, and nobody to take over from it
          runbook_url: docs/recover/troubleshooting.md#process-down
      - alert: MesarchLeadershipUnstable
        expr: sum by (job) (increase(mesarch_failover_total{cause!~"bootstrap|handover"}[1h])) > 2.5
        labels: { severity: warning }
        annotations:
          summary: "{{ $value | humanize }} failovers in an hour"
          runbook_url: docs/recover/troubleshooting.md#frequent-or-slow-failovers
      - alert: MesarchFailoverSlow
        expr: >-
          sum by (job) (increase(mesarch_failover_duration_seconds_count{phase="loaded"}[1h]))
          - sum by (job) (increase(mesarch_failover_duration_seconds_bucket{phase="loaded",le="5"}[1h])) > 0.5
        labels: { severity: warning }
        annotations:
          summary: A failover in the last hour took longer than 5 s
          runbook_url: docs/recover/troubleshooting.md#frequent-or-slow-failovers
      - alert: MesarchEtcdSlow
        expr: job:mesarch_registry_commit_duration_seconds:p99_5m > 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "etcd takes {{ $value | humanizeDuration }} for one write in a hundred"
          runbook_url: docs/recover/troubleshooting.md#slow-etcd
      - alert: MesarchNoBackups
        expr: mesarch_backup_status{state="unconfigured"} == 1
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has no scheduled backups"
          runbook_url: docs/recover/cluster-state.md#automatic-backups
      - alert: MesarchBackupFailing
        expr: mesarch_backup_status{state="failing"} == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The backup of {{ $labels.instance }} is overdue, or was not copied"
          runbook_url: docs/recover/cluster-state.md#automatic-backups
      - alert: MesarchHostsSilent
        expr: max by (job) (mesarch_hosts_silent) > 0
        for: 30s
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} hosts are silent; services replace their instances"
          runbook_url: docs/recover/troubleshooting.md#lost-agents
      - alert: MesarchAgentsUnreachable
        expr: max by (job) (mesarch_agents{state="unreachable"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} agents are unreachable; their tasks may be replaced"
          runbook_url: docs/recover/troubleshooting.md#lost-agents
      - alert: MesarchAgentsDisconnected
        expr: >-
          max by (job) (mesarch_agents{state="disconnected"})
          > sum by (job) (mesarch_agents{state=~"confirmed|unconfirmed|disconnected"}) / 3
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: More than a third of the agents are disconnected
          runbook_url: docs/recover/troubleshooting.md#lost-agents
      # The list of problems, as in mesarch status. The kinds that are left out have alerts of their own.
      - alert: MesarchProblem
        expr: max by (job, kind, subject) (mesarch_problems{kind!~"host|service|rollout|degraded|job|backup|copy|diverged"})
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.subject }} has a problem of the kind {{ $labels.kind }}; mesarch status shows its cause and the next step"
          runbook_url: docs/monitor/problems.md#kinds
      - alert: MesarchProcessBusy
        expr: nodejs_eventloop_delay_max_seconds{job=~".*mesarch.*"} > 0.5
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} stands still for {{ $value | humanizeDuration }} at a time"
          runbook_url: docs/recover/troubleshooting.md#busy-process
      - alert: MesarchHeapFull
        expr: sum by (job, instance) (v8js_memory_heap_used_bytes) / on (job, instance) mesarch_heap_limit_bytes > 0.85
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its heap, and ends when that is full"
          runbook_url: docs/recover/troubleshooting.md#busy-process

  - name: mesarch-workloads
    rules:
      - alert: MesarchServiceDown
        expr: >-
          max by (job, service) (mesarch_service_instances_ready) == 0
          and (
            max by (job, service) (mesarch_service_instances_desired) > 0
            or max by (job, service) (label_replace(mesarch_problems{kind="service"}, "service", "$1", "subject", "(.*)"))
          )
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.service }} has no ready instance"
          runbook_url: docs/recover/troubleshooting.md#unhealthy-workloads
      - alert: MesarchServiceUnhealthy
        expr: max by (job, service) (mesarch_service_health{state=~"down|failing|degraded|waiting"})
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.service }} has been unhealthy for five minutes"
          runbook_url: docs/recover/troubleshooting.md#unhealthy-workloads
      - alert: MesarchServiceRestarting
        expr: >-
          sum by (job, service) (increase(mesarch_service_restarts_total[1h]))
          / (max by (job, service) (mesarch_service_instances_desired) > 0) > 2.5
        labels: { severity: warning }
        annotations:
          summary: "The instances of {{ $labels.service }} have restarted repeatedly within an hour"
          runbook_url: docs/recover/troubleshooting.md#unhealthy-workloads
      - alert: MesarchRolloutFailed
        expr: max by (job, service) (mesarch_service_rollout{state=~"failed|rolling_back|rolled_back"})
        labels: { severity: warning }
        annotations:
          summary: "The latest rollout of {{ $labels.service }} has failed"
          runbook_url: docs/recover/troubleshooting.md#unhealthy-workloads
      - alert: MesarchVolumeCopyLate
        expr: sum by (job, service) (max by (job, service, reason) (mesarch_service_volume_warnings{reason=~"copy_missing|copy_old|copy_unreachable"})) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The standby copy of {{ $labels.service }} is missing or old"
          runbook_url: docs/data/copies.md#monitoring
      - alert: MesarchVolumeBackupLate
        expr: sum by (job, service) (max by (job, service, reason) (mesarch_service_volume_warnings{reason=~"backup_failed|backup_old"})) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The backup of the volumes of {{ $labels.service }} is missing, old or failing"
          runbook_url: docs/data/copies.md#monitoring
      - alert: MesarchVolumeDiverged
        expr: max by (job, service) (mesarch_service_volume_warnings{reason="diverged"}) > 0
        labels: { severity: warning }
        annotations:
          summary: "Writes that the recovery of {{ $labels.service }} lacks are kept until they are purged"
          runbook_url: docs/data/copies.md#monitoring
      - alert: MesarchJobFailing
        expr: max by (job, cron_job) (mesarch_job_health{state=~"down|failing"})
        labels: { severity: warning }
        annotations:
          summary: "The job {{ $labels.cron_job }} has failed, or cannot run"
          runbook_url: docs/recover/troubleshooting.md#unhealthy-workloads
      - alert: MesarchJobLate
        expr: max by (job, cron_job) (mesarch_job_health{state=~"degraded|waiting"})
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "A run of {{ $labels.cron_job }} is delayed, or was missed"
          runbook_url: docs/recover/troubleshooting.md#unhealthy-workloads
      - alert: MesarchWorkloadsUnknown
        expr: >-
          max by (job, kind) (last_over_time(mesarch_workloads[1d]))
          unless max by (job, kind) (mesarch_workloads)
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "No active framework reports the health of {{ $labels.kind }}s"
          runbook_url: docs/recover/troubleshooting.md#unhealthy-workloads
