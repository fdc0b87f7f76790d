# What to record and when to alert. Each alert names its part of the manual, which says what to do.
# One cause gives one alert: "unless" leaves out what another alert already reports. So keep the order of the rules.
# Prometheus 3 stores the bound le="5" as "5.0", so the rules match both forms.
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
          sum by (job) (increase(mesarch_failover_duration_seconds_bucket{phase="loaded",le=~"1|1[.]0"}[7d]))
          / (sum by (job) (increase(mesarch_failover_duration_seconds_count{phase="loaded"}[7d])) > 0)

      # A collector repeats the last values of a killed master. A running one exports its uptime every 5 s.
      - record: instance:mesarch_master_stale:info
        expr: >-
          group by (job, instance) (mesarch_leader_available)
          and on (job, instance) (process_uptime_seconds == process_uptime_seconds offset 15s and idelta(process_uptime_seconds[3m]) == 0)
      # 1 while a leader serves calls. The first of these that has a value decides:
      #   1. the leader, which stays in office while etcd has no quorum;
      #   2. the standbys, if the leader's metrics are missing or stale;
      #   3. 0, if all masters are stale;
      #   4. a recent export, because a collector that has restarted is empty until the next one;
      #   5. 0 for an hour, so that the alert continues when the collector drops the masters.
      - record: job:mesarch_leader_available:max
        expr: >-
          max by (job) (
            mesarch_leader_available and mesarch_leader_status == 1
            unless on (job, instance) instance:mesarch_master_stale:info
          )
          or max by (job) (mesarch_leader_available unless on (job, instance) instance:mesarch_master_stale:info)
          or 0 * group by (job) (instance:mesarch_master_stale:info)
          or group by (job) (changes(process_uptime_seconds{job=~".+/mesarch-master"}[2m]) > 0)
          or 0 * group by (job) (last_over_time(instance:mesarch_master_stale:info[1h]))
      - alert: MesarchNoLeader
        expr: job:mesarch_leader_available:max == 0 or absent(job:mesarch_leader_available:max)
        for: 20s
        labels: { severity: critical }
        annotations:
          summary: No master leads; tasks run on, and none can be launched
          runbook_url: docs/recover/troubleshooting.md#no-leader
      - alert: MesarchAgentsDisconnected
        expr: >-
          max by (job) (mesarch_agents{state="disconnected"})
          > sum by (job) (mesarch_agents{state=~"confirmed|unconfirmed|disconnected"}) / 3
          unless on (job) ALERTS{alertname="MesarchNoLeader",alertstate="firing"}
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: More than a third of the agents are disconnected
          runbook_url: docs/recover/troubleshooting.md#lost-agents

      # A host that was silent stays here when its agent becomes unreachable, so that its alert continues.
      - record: subject:mesarch_host_silent:max
        expr: >-
          max by (job, subject) (
            mesarch_problems{kind="host"} > 0 and on (job) mesarch_hosts_silent > 0
            or mesarch_problems{kind="host"} > 0 and on (job, subject) last_over_time(subject:mesarch_host_silent:max[2m])
          )
      - alert: MesarchHostsSilent
        expr: >-
          (subject:mesarch_host_silent:max or on (job) max by (job) (mesarch_hosts_silent) > 0)
          unless on (job) ALERTS{alertname=~"MesarchNoLeader|MesarchAgentsDisconnected",alertstate="firing"}
        for: 30s
        labels: { severity: warning }
        annotations:
          summary: "{{ with $labels.subject }}{{ . }} is silent or has failed; services replace its{{ else }}{{ $value }} hosts are silent; services replace their{{ end }} instances"
          runbook_url: docs/recover/troubleshooting.md#lost-agents

      # The name of each scraped daemon's host, as in the list of problems. It is kept while the daemon is down.
      - record: instance:mesarch_daemon:info
        expr: >-
          group by (job, instance, service_name, subject) (
            label_replace(target_info{service_name=~"mesarch-.+"}, "subject", "$1", "mesarch_name", "(.+)")
            or label_replace(target_info{service_name=~"mesarch-.+"}, "subject", "$1", "mesarch_name", "([^.]+).*")
            or instance:mesarch_daemon:info and on (job, instance) up == 0
          )
      - alert: MesarchProcessDown
        expr: >-
          up{job=~".*mesarch.*"} == 0
          unless on (job) ALERTS{alertname="MesarchNoLeader",alertstate="firing"}
          unless on () ALERTS{alertname="MesarchNoLeader",alertstate="firing",job=""}
          unless on (job, instance) (instance:mesarch_daemon:info and on (job, subject) subject:mesarch_host_silent:max)
          unless on (job, instance) (
            instance:mesarch_daemon:info{service_name="mesarch-agent"} and on (job) ALERTS{alertname="MesarchAgentsDisconnected",alertstate="firing"}
          )
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          runbook_url: docs/recover/troubleshooting.md#process-down
      - alert: MesarchAgentsUnreachable
        expr: >-
          (max by (job, subject) (mesarch_problems{kind="host"}) > 0 or on (job) max by (job) (mesarch_agents{state="unreachable"}) > 0)
          unless on (job) ALERTS{alertname=~"MesarchNoLeader|MesarchAgentsDisconnected",alertstate="firing"}
          unless on (job, subject) subject:mesarch_host_silent:max
          unless on (job, subject) (
            instance:mesarch_daemon:info{service_name="mesarch-agent"} and on (job, instance) ALERTS{alertname="MesarchProcessDown",alertstate="firing"}
          )
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ with $labels.subject }}The agent on {{ . }} is unreachable, or cannot start tasks{{ else }}{{ $value }} agents are unreachable; their tasks may be replaced{{ end }}"
          runbook_url: docs/recover/troubleshooting.md#lost-agents
      - alert: MesarchNoStandby
        expr: >-
          count by (job) (mesarch_leader_status) == 1
          unless on (job) ALERTS{alertname="MesarchNoLeader",alertstate="firing"}
          unless on (job) mesarch_problems{kind="master"} > 0
          unless on (job) mesarch_problems{kind="cluster",subject="spare masters"} > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: There is one master only, and nobody to take over from it
          runbook_url: docs/recover/troubleshooting.md#process-down

      # Drills count in neither of the next two alerts.
      - alert: MesarchLeadershipUnstable
        expr: sum by (job) (increase(mesarch_outage_duration_seconds_count{kind=~"failover|cold_start"}[1h])) > 2.5
        labels: { severity: warning }
        annotations:
          summary: "{{ $value | humanize }} failovers in an hour"
          runbook_url: docs/recover/troubleshooting.md#frequent-or-slow-failovers
      - record: instance:mesarch_slow_failovers:total
        expr: >-
          mesarch_outage_duration_seconds_count{kind!~"drill|cold_start"}
          - ignoring (le) group_right mesarch_outage_duration_seconds_bucket{le=~"5|5[.]0"}
      # 1 in the evaluation that first sees a slow failover, unless that has just ended MesarchNoLeader.
      - record: job:mesarch_slow_failovers:new
        expr: >-
          group by (job) (instance:mesarch_slow_failovers:total > last_over_time(instance:mesarch_slow_failovers:total[1h] offset 1ms))
          unless on (job) last_over_time(ALERTS{alertname="MesarchNoLeader",alertstate="firing"}[40s])
      - alert: MesarchFailoverSlow
        expr: max_over_time(job:mesarch_slow_failovers:new[1h])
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
      # Absent until a drill's report is stored. The range bridges a failover, and topk drops what a former leader reported.
      - record: job:mesarch_drill_timestamp_seconds:latest
        expr: topk by (job) (1, max by (job, verdict) (max_over_time(mesarch_drill_timestamp_seconds[15m])))
      - alert: MesarchDrillNotHeld
        expr: job:mesarch_drill_timestamp_seconds:latest{verdict!="held"}
        labels: { severity: warning }
        annotations:
          summary: "The verdict of the latest drill is {{ $labels.verdict }}"
          runbook_url: docs/cluster/drills.md#drill-every-night
      # 36 hours suit a nightly drill.
      - alert: MesarchDrillOverdue
        expr: time() - max by (job) (job:mesarch_drill_timestamp_seconds:latest) > 36 * 3600
        labels: { severity: warning }
        annotations:
          summary: The latest drill is more than 36 hours old
          runbook_url: docs/cluster/drills.md#drill-every-night
      # The list of problems, as in mesarch status. The kinds that are left out have alerts of their own.
      - alert: MesarchProblem
        expr: >-
          max by (job, kind, subject) (mesarch_problems{kind!~"host|service|rollout|degraded|job|backup|copy|diverged"}) > 0
          unless on (job, kind, subject) (
            mesarch_problems{kind=~"master|etcd|cluster"} and on (job) ALERTS{alertname="MesarchNoLeader",alertstate="firing"}
            or mesarch_problems{kind="master"} and on (job, subject) subject:mesarch_host_silent:max
            or mesarch_problems{kind="master"} and on (job, subject) (
              instance:mesarch_daemon:info{service_name="mesarch-master"} and on (job, instance) ALERTS{alertname="MesarchProcessDown",alertstate="firing"}
            )
            or mesarch_problems{kind="cluster",subject="agents"} and on (job) mesarch_agents{state=~"disconnected|unreachable"} > 0
            or mesarch_problems{kind="telemetry",subject!="masters"} and on (job) mesarch_problems{kind="telemetry",subject="masters"} > 0
          )
        # Longer than one export interval, for which a collector shows even the briefest problem.
        for: 90s
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.subject }} has a problem of the kind {{ $labels.kind }}; mesarch status shows its cause and the next step"
          runbook_url: docs/reference/conditions.md#kinds
      - alert: MesarchProcessBusy
        expr: nodejs_eventloop_delay_max_seconds{job=~".*mesarch.*"} > 0.5
        # Through a collector, a single pause is visible for up to three minutes.
        for: 4m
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
            or max by (job, service) (label_replace(mesarch_problems{kind="service"} > 0, "service", "$1", "subject", "(.*)"))
          )
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.service }} has no ready instance"
          runbook_url: docs/recover/troubleshooting.md#unhealthy-workloads
      - alert: MesarchServiceUnhealthy
        expr: >-
          max by (job, service) (mesarch_service_health{state=~"down|failing|degraded|waiting"}) > 0
          unless on (job, service) ALERTS{alertname="MesarchServiceDown",alertstate="firing"}
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.service }} has been unhealthy for five minutes"
          runbook_url: docs/recover/troubleshooting.md#unhealthy-workloads
      - alert: MesarchServiceRestarting
        expr: >-
          sum by (job, service) (increase(mesarch_service_restarts_total[1h]))
          / (max by (job, service) (mesarch_service_instances_desired) > 0) > 2.5
          unless on (job, service) ALERTS{alertname=~"MesarchServiceDown|MesarchServiceUnhealthy",alertstate="firing"}
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The instances of {{ $labels.service }} have restarted repeatedly within an hour"
          runbook_url: docs/recover/troubleshooting.md#unhealthy-workloads
      - alert: MesarchRolloutFailed
        expr: max by (job, service) (mesarch_service_rollout{state=~"failed|rolling_back|rolled_back"}) > 0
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
        expr: max by (job, cron_job) (mesarch_job_health{state=~"down|failing"}) > 0
        labels: { severity: warning }
        annotations:
          summary: "The job {{ $labels.cron_job }} has failed, or cannot run"
          runbook_url: docs/recover/troubleshooting.md#unhealthy-workloads
      - alert: MesarchJobLate
        expr: max by (job, cron_job) (mesarch_job_health{state=~"degraded|waiting"}) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "A run of {{ $labels.cron_job }} is delayed, or was missed"
          runbook_url: docs/recover/troubleshooting.md#unhealthy-workloads
      # Through a collector, the masters' job is CLUSTER/mesarch-master. A framework's lacks that prefix in a cluster from a release up to 0.7.0.
      - alert: MesarchWorkloadsUnknown
        expr: >-
          max by (job, kind) (last_over_time(mesarch_workloads[1d]))
          unless max by (job, kind) (mesarch_workloads)
          unless on (job) label_replace(ALERTS{alertname="MesarchNoLeader",alertstate="firing"}, "job", "mesarch-services", "job", ".+/mesarch-master")
          unless on (job) label_replace(ALERTS{alertname="MesarchNoLeader",alertstate="firing"}, "job", "mesarch-cron", "job", ".+/mesarch-master")
          unless on (job) label_replace(ALERTS{alertname="MesarchNoLeader",alertstate="firing"}, "job", "$1-services", "job", "(.+/mesarch)-master")
          unless on (job) label_replace(ALERTS{alertname="MesarchNoLeader",alertstate="firing"}, "job", "$1-cron", "job", "(.+/mesarch)-master")
          unless on () ALERTS{alertname="MesarchNoLeader",alertstate="firing",job=""}
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "No active framework reports the health of {{ $labels.kind }}s"
          runbook_url: docs/recover/troubleshooting.md#unhealthy-workloads
