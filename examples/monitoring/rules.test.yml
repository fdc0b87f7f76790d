# promtool test rules rules.test.yml
rule_files: [rules.yml]
evaluation_interval: 10s
tests:
  - name: a listed problem raises an alert, unless its kind has one of its own
    interval: 10s
    input_series:
      - { series: 'mesarch_problems{job="mesarch",kind="disk",subject="h1:/"}', values: "1x20" }
      - { series: 'mesarch_problems{job="mesarch",kind="copy",subject="/db"}', values: "1x20" }
    alert_rule_test:
      - { eval_time: 30s, alertname: MesarchProblem }
      - eval_time: 2m
        alertname: MesarchProblem
        exp_alerts:
          - exp_labels: { job: mesarch, kind: disk, subject: "h1:/", severity: warning }
            exp_annotations:
              summary: "h1:/ has a problem of the kind disk; mesarch status shows its cause and the next step"
              runbook_url: "docs/reference/conditions.md#kinds"
  - name: missing and failing backups are reported, unless they were turned off
    interval: 1m
    input_series:
      - { series: 'mesarch_backup_status{instance="m1",state="unconfigured"}', values: "1x70" }
      - { series: 'mesarch_backup_status{instance="m2",state="failing"}', values: "1x70" }
      - { series: 'mesarch_backup_status{instance="m3",state="disabled"}', values: "1x70" }
    alert_rule_test:
      - { eval_time: 10m, alertname: MesarchBackupFailing }
      - eval_time: 16m
        alertname: MesarchBackupFailing
        exp_alerts:
          - exp_labels: { instance: m2, state: failing, severity: warning }
            exp_annotations:
              summary: The backup of m2 is overdue, or was not copied
              runbook_url: "docs/recover/cluster-state.md#automatic-backups"
      - eval_time: 61m
        alertname: MesarchNoBackups
        exp_alerts:
          - exp_labels: { instance: m1, state: unconfigured, severity: warning }
            exp_annotations:
              summary: m1 has no scheduled backups
              runbook_url: "docs/recover/cluster-state.md#automatic-backups"
  - name: a bad drill is reported through a failover, until a later drill holds
    interval: 10s
    input_series:
      - {
          series: 'mesarch_drill_timestamp_seconds{job="mesarch",instance="m1",verdict="held"}',
          values: "1x5 0x5 stale",
        }
      - {
          series: 'mesarch_drill_timestamp_seconds{job="mesarch",instance="m1",verdict="failed"}',
          values: "0x5 50x5 stale",
        }
      - {
          series: 'mesarch_drill_timestamp_seconds{job="mesarch",instance="m2",verdict="held"}',
          values: "_x15 0x4 190x5",
        }
      - {
          series: 'mesarch_drill_timestamp_seconds{job="mesarch",instance="m2",verdict="failed"}',
          values: "_x15 50x4 0x5",
        }
    alert_rule_test:
      - { eval_time: 30s, alertname: MesarchDrillNotHeld }
      - eval_time: 130s
        alertname: MesarchDrillNotHeld
        exp_alerts:
          - exp_labels: { job: mesarch, verdict: failed, severity: warning }
            exp_annotations:
              summary: The verdict of the latest drill is failed
              runbook_url: "docs/cluster/drills.md#drill-every-night"
      - { eval_time: 210s, alertname: MesarchDrillNotHeld }
  - name: an old drill is reported, but a cluster without drills is not
    interval: 10s
    input_series:
      # The test's clock starts at 0, so this drill is 36 hours old after a minute.
      - {
          series: 'mesarch_drill_timestamp_seconds{job="mesarch",verdict="held"}',
          values: "-129540x20",
        }
      - { series: 'mesarch_leader_status{job="other"}', values: "1x20" }
      - { series: 'mesarch_leader_available{job="other"}', values: "1x20" }
    alert_rule_test:
      - { eval_time: 50s, alertname: MesarchDrillOverdue }
      - eval_time: 70s
        alertname: MesarchDrillOverdue
        exp_alerts:
          - exp_labels: { job: mesarch, severity: warning }
            exp_annotations:
              summary: The latest drill is more than 36 hours old
              runbook_url: "docs/cluster/drills.md#drill-every-night"
  - name: a failover within the patience of the alert is none of its business; three are
    interval: 10s
    input_series:
      - { series: 'mesarch_leader_status{job="mesarch",instance="m1"}', values: "1x30 _x400" }
      - { series: 'mesarch_leader_available{job="mesarch",instance="m1"}', values: "1x30 _x400" }
      - { series: 'mesarch_leader_status{job="mesarch",instance="m2"}', values: "0x31 1x400" }
      - { series: 'mesarch_leader_available{job="mesarch",instance="m2"}', values: "1x430" }
      - {
          series: 'mesarch_outage_duration_seconds_count{job="mesarch",instance="m2",kind="failover"}',
          values: "0x30 1x100 2x100 3x200",
        }
      - {
          series: 'mesarch_outage_duration_seconds_count{job="mesarch",instance="m2",kind="drill"}',
          values: "0x30 9x400",
        }
    alert_rule_test:
      - { eval_time: 5m20s, alertname: MesarchNoLeader }
      - { eval_time: 6m, alertname: MesarchNoLeader }
      - { eval_time: 10m, alertname: MesarchLeadershipUnstable }
      - eval_time: 55m
        alertname: MesarchLeadershipUnstable
        exp_alerts:
          - exp_labels: { job: mesarch, severity: warning }
            exp_annotations:
              {
                summary: 3 failovers in an hour,
                runbook_url: "docs/recover/troubleshooting.md#frequent-or-slow-failovers",
              }
      - eval_time: 30m
        alertname: MesarchNoStandby
        exp_alerts:
          - exp_labels: { job: mesarch, severity: warning }
            exp_annotations:
              {
                summary: "There is one master only, and nobody to take over from it",
                runbook_url: "docs/recover/troubleshooting.md#process-down",
              }
  - name: cold starts count as failovers
    interval: 10s
    input_series:
      - series: 'mesarch_outage_duration_seconds_count{job="mesarch",instance="m2",kind="cold_start"}'
        values: "0x30 1x100 2x100 3x200"
    alert_rule_test:
      - eval_time: 55m
        alertname: MesarchLeadershipUnstable
        exp_alerts:
          - exp_labels: { job: mesarch, severity: warning }
            exp_annotations:
              summary: 3 failovers in an hour
              runbook_url: docs/recover/troubleshooting.md#frequent-or-slow-failovers
  - name: no leader
    interval: 10s
    input_series:
      - { series: 'mesarch_leader_status{job="mesarch",instance="m1"}', values: "0x30" }
      - { series: 'mesarch_leader_available{job="mesarch",instance="m1"}', values: "0x30" }
      - { series: 'mesarch_leader_status{job="mesarch",instance="m2"}', values: "0x30" }
      - { series: 'mesarch_leader_available{job="mesarch",instance="m2"}', values: "0x30" }
    alert_rule_test:
      - { eval_time: 10s, alertname: MesarchNoLeader }
      - eval_time: 1m
        alertname: MesarchNoLeader
        exp_alerts:
          - exp_labels: { job: mesarch, severity: critical }
            exp_annotations:
              {
                summary: "No master leads; tasks run on, and none can be launched",
                runbook_url: "docs/recover/troubleshooting.md#no-leader",
              }
  - name: no master at all, and nobody to say so
    interval: 10s
    input_series:
      - { series: 'up{job="mesarch",instance="m1"}', values: "0x30" }
      - { series: 'up{job="other",instance="x"}', values: "0x30" }
    alert_rule_test:
      - eval_time: 2m
        alertname: MesarchNoLeader
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              {
                summary: "No master leads; tasks run on, and none can be launched",
                runbook_url: "docs/recover/troubleshooting.md#no-leader",
              }
      - { eval_time: 2m, alertname: MesarchProcessDown }
  - name: a process is down while another leads
    interval: 10s
    input_series:
      - { series: 'mesarch_leader_status{job="mesarch",instance="m2"}', values: "1x30" }
      - { series: 'mesarch_leader_available{job="mesarch",instance="m2"}', values: "1x30" }
      - { series: 'up{job="mesarch",instance="m1"}', values: "0x30" }
      - { series: 'up{job="other",instance="x"}', values: "0x30" }
    alert_rule_test:
      - eval_time: 2m
        alertname: MesarchProcessDown
        exp_alerts:
          - exp_labels: { job: mesarch, instance: m1, severity: warning }
            exp_annotations:
              {
                summary: m1 does not answer,
                runbook_url: "docs/recover/troubleshooting.md#process-down",
              }
  - name: a slow failover and a slow etcd
    interval: 10s
    input_series:
      - series: 'mesarch_outage_duration_seconds_count{job="mesarch",kind="failover"}'
        values: "0x30 1x60"
      - series: 'mesarch_outage_duration_seconds_bucket{job="mesarch",kind="failover",le="5"}'
        values: "0x90"
      - {
          series: 'mesarch_failover_duration_seconds_count{job="mesarch",phase="loaded"}',
          values: "0x30 1x60",
        }
      - {
          series: 'mesarch_failover_duration_seconds_bucket{job="mesarch",phase="loaded",le="1"}',
          values: "0x90",
        }
      - {
          series: 'mesarch_failover_duration_seconds_bucket{job="mesarch",phase="loaded",le="5"}',
          values: "0x90",
        }
      - {
          series: 'mesarch_registry_commit_duration_seconds_bucket{job="mesarch",outcome="committed",le="0.1"}',
          values: "0x90",
        }
      - {
          series: 'mesarch_registry_commit_duration_seconds_bucket{job="mesarch",outcome="committed",le="0.25"}',
          values: "0+10x90",
        }
      - {
          series: 'mesarch_registry_commit_duration_seconds_bucket{job="mesarch",outcome="committed",le="+Inf"}',
          values: "0+10x90",
        }
    alert_rule_test:
      - { eval_time: 5m, alertname: MesarchFailoverSlow }
      - eval_time: 14m
        alertname: MesarchFailoverSlow
        exp_alerts:
          - exp_labels: { job: mesarch, severity: warning }
            exp_annotations:
              {
                summary: A failover in the last hour took longer than 5 s,
                runbook_url: "docs/recover/troubleshooting.md#frequent-or-slow-failovers",
              }
      - eval_time: 14m
        alertname: MesarchEtcdSlow
        exp_alerts:
          - exp_labels: { job: mesarch, severity: warning }
            exp_annotations:
              {
                summary: etcd takes 248.5ms for one write in a hundred,
                runbook_url: "docs/recover/troubleshooting.md#slow-etcd",
              }
    promql_expr_test:
      - expr: job:mesarch_failovers_within_1s:ratio7d
        eval_time: 14m
        exp_samples:
          [{ labels: 'job:mesarch_failovers_within_1s:ratio7d{job="mesarch"}', value: 0 }]
  - name: agents that are lost, and processes in trouble
    interval: 10s
    input_series:
      - { series: 'mesarch_agents{job="mesarch",state="confirmed"}', values: "10x60" }
      - { series: 'mesarch_agents{job="mesarch",state="disconnected"}', values: "0x30 6x30" }
      - { series: 'mesarch_agents{job="mesarch",state="unreachable"}', values: "2x60" }
      - {
          series: 'nodejs_eventloop_delay_max_seconds{job="mesarch",instance="m1"}',
          values: "0.75x60",
        }
      - {
          series: 'v8js_memory_heap_used_bytes{job="mesarch",instance="m1",v8js_heap_space_name="old_space"}',
          values: "900x60",
        }
      - {
          series: 'v8js_memory_heap_used_bytes{job="mesarch",instance="m1",v8js_heap_space_name="new_space"}',
          values: "50x60",
        }
      - { series: 'mesarch_heap_limit_bytes{job="mesarch",instance="m1"}', values: "1000x60" }
      - { series: 'mesarch_hosts_silent{job="mesarch",instance="m1"}', values: "3x60" }
    alert_rule_test:
      - { eval_time: 0m, alertname: MesarchHostsSilent }
      - eval_time: 2m
        alertname: MesarchHostsSilent
        exp_alerts:
          - exp_labels: { job: mesarch, severity: warning }
            exp_annotations:
              summary: 3 hosts are silent; services replace their instances
              runbook_url: "docs/recover/troubleshooting.md#lost-agents"
      - eval_time: 6m
        alertname: MesarchAgentsUnreachable
        exp_alerts:
          - exp_labels: { job: mesarch, severity: warning }
            exp_annotations:
              {
                summary: 2 agents are unreachable; their tasks may be replaced,
                runbook_url: "docs/recover/troubleshooting.md#lost-agents",
              }
      - { eval_time: 9m, alertname: MesarchAgentsUnreachable }
      - { eval_time: 1m, alertname: MesarchAgentsDisconnected }
      - eval_time: 9m
        alertname: MesarchAgentsDisconnected
        exp_alerts:
          - exp_labels: { job: mesarch, severity: critical }
            exp_annotations:
              {
                summary: More than a third of the agents are disconnected,
                runbook_url: "docs/recover/troubleshooting.md#lost-agents",
              }
      - eval_time: 9m
        alertname: MesarchProcessBusy
        exp_alerts:
          - exp_labels: { job: mesarch, instance: m1, severity: warning }
            exp_annotations:
              {
                summary: m1 stands still for 750ms at a time,
                runbook_url: "docs/recover/troubleshooting.md#busy-process",
              }
      - eval_time: 9m
        alertname: MesarchHeapFull
        exp_alerts:
          - exp_labels: { job: mesarch, instance: m1, severity: warning }
            exp_annotations:
              {
                summary: "m1 uses 95% of its heap, and ends when that is full",
                runbook_url: "docs/recover/troubleshooting.md#busy-process",
              }

  - name: workloads alert through a takeover and changes of state, but not when suspended or briefly down
    interval: 1m
    input_series:
      - series: 'mesarch_leader_status{job="mesarch"}'
        values: 1x20
      - series: 'mesarch_leader_available{job="mesarch"}'
        values: 1x20
      - series: 'mesarch_service_instances_desired{job="mesarch",service="/worker"}'
        values: 2x20
      - series: 'mesarch_service_instances_ready{job="mesarch",service="/web"}'
        values: 0x20
      - series: 'mesarch_service_instances_desired{job="mesarch",service="/web"}'
        values: 2x20
      - series: 'mesarch_service_instances_ready{job="mesarch",service="/api"}'
        values: 9 9 0 0 9x16
      - series: 'mesarch_service_instances_desired{job="mesarch",service="/api"}'
        values: 9x20
      - series: 'mesarch_service_instances_ready{job="mesarch",service="/idle"}'
        values: 0x20
      - series: 'mesarch_service_instances_desired{job="mesarch",service="/idle"}'
        values: 0x20
      - series: 'mesarch_service_health{job="mesarch",service="/api",state="down",instance="a"}'
        values: 1x2 stale
      - series: 'mesarch_service_health{job="mesarch",service="/api",state="failing",instance="b"}'
        values: _x3 1x3 0x13
      - series: 'mesarch_service_health{job="mesarch",service="/idle",state="suspended"}'
        values: 1x20
      - series: 'mesarch_service_restarts_total{job="mesarch",service="/worker"}'
        values: 0+1x20
      - series: 'mesarch_service_restarts_total{job="mesarch",service="/api"}'
        values: 0 0 9x18
      - series: 'mesarch_service_rollout{job="mesarch",service="/web",state="rolled_back"}'
        values: _x3 1x17
      - series: 'mesarch_service_rollout{job="mesarch",service="/api",state="rolling"}'
        values: 1x20
      - series: 'mesarch_job_health{job="mesarch",cron_job="backup",state="failing"}'
        values: _x3 1x17
      - series: 'mesarch_job_health{job="mesarch",cron_job="report",state="waiting"}'
        values: 1x20
      - series: 'mesarch_job_health{job="mesarch",cron_job="mail",state="healthy"}'
        values: 1x20
      - series: 'mesarch_workloads{job="mesarch",kind="service",state="down"}'
        values: 0x20
      - series: 'mesarch_workloads{job="mesarch",kind="job",state="down"}'
        values: 0x12 stale
    alert_rule_test:
      - { eval_time: 1m, alertname: MesarchServiceDown }
      - eval_time: 3m
        alertname: MesarchServiceDown
        exp_alerts:
          - exp_labels: { job: mesarch, service: /web, severity: critical }
            exp_annotations:
              summary: /web has no ready instance
              runbook_url: docs/recover/troubleshooting.md#unhealthy-workloads
      - { eval_time: 4m, alertname: MesarchServiceUnhealthy }
      - eval_time: 6m
        alertname: MesarchServiceUnhealthy
        exp_alerts:
          - exp_labels: { job: mesarch, service: /api, severity: warning }
            exp_annotations:
              summary: /api has been unhealthy for five minutes
              runbook_url: docs/recover/troubleshooting.md#unhealthy-workloads
      - { eval_time: 2m, alertname: MesarchServiceRestarting }
      - eval_time: 13m
        alertname: MesarchServiceRestarting
        exp_alerts:
          - exp_labels: { job: mesarch, service: /worker, severity: warning }
            exp_annotations:
              summary: The instances of /worker have restarted repeatedly within an hour
              runbook_url: docs/recover/troubleshooting.md#unhealthy-workloads
      - { eval_time: 2m, alertname: MesarchRolloutFailed }
      - eval_time: 3m
        alertname: MesarchRolloutFailed
        exp_alerts:
          - exp_labels: { job: mesarch, service: /web, severity: warning }
            exp_annotations:
              summary: The latest rollout of /web has failed
              runbook_url: docs/recover/troubleshooting.md#unhealthy-workloads
      - { eval_time: 2m, alertname: MesarchJobFailing }
      - eval_time: 3m
        alertname: MesarchJobFailing
        exp_alerts:
          - exp_labels: { job: mesarch, cron_job: backup, severity: warning }
            exp_annotations:
              summary: The job backup has failed, or cannot run
              runbook_url: docs/recover/troubleshooting.md#unhealthy-workloads
      - { eval_time: 9m, alertname: MesarchJobLate }
      - eval_time: 11m
        alertname: MesarchJobLate
        exp_alerts:
          - exp_labels: { job: mesarch, cron_job: report, severity: warning }
            exp_annotations:
              summary: A run of report is delayed, or was missed
              runbook_url: docs/recover/troubleshooting.md#unhealthy-workloads
      - { eval_time: 14m, alertname: MesarchWorkloadsUnknown }
      - eval_time: 16m
        alertname: MesarchWorkloadsUnknown
        exp_alerts:
          - exp_labels: { job: mesarch, kind: job, severity: critical }
            exp_annotations:
              summary: No active framework reports the health of jobs
              runbook_url: docs/recover/troubleshooting.md#unhealthy-workloads

  - name: through a collector, a cluster without a leader explains the silence of its own frameworks, with or without its id in their job
    interval: 1m
    input_series:
      - {
          series: 'mesarch_leader_available{job="a/mesarch-master",instance="m1"}',
          values: "1x2 0x10",
        }
      - { series: 'mesarch_leader_available{job="b/mesarch-master",instance="m1"}', values: "1x13" }
      - {
          series: 'mesarch_workloads{job="a/mesarch-services",kind="service",state="down"}',
          values: "0x2 stale",
        }
      - {
          series: 'mesarch_workloads{job="a/mesarch-cron",kind="job",state="down"}',
          values: "0x2 stale",
        }
      - {
          series: 'mesarch_workloads{job="mesarch-services",kind="service",state="down"}',
          values: "0x2 stale",
        }
      - {
          series: 'mesarch_workloads{job="b/mesarch-cron",kind="job",state="down"}',
          values: "0x2 stale",
        }
    alert_rule_test:
      - eval_time: 10m
        alertname: MesarchWorkloadsUnknown
        exp_alerts:
          - exp_labels: { job: b/mesarch-cron, kind: job, severity: critical }
            exp_annotations:
              summary: No active framework reports the health of jobs
              runbook_url: docs/recover/troubleshooting.md#unhealthy-workloads

  - name: copies and backups of volumes
    interval: 1m
    input_series:
      # The first copy of /new takes three minutes. The copy of /db is missing, and then old.
      - series: mesarch_service_volume_warnings{job="mesarch", service="/new", reason="copy_missing"}
        values: 1x3 0x20
      - series: mesarch_service_volume_warnings{job="mesarch", service="/db", reason="copy_missing"}
        values: 1x3 0x20
      - series: mesarch_service_volume_warnings{job="mesarch", service="/db", reason="copy_old"}
        values: 0x3 1x20
      - series: mesarch_service_volume_warnings{job="mesarch", service="/db", reason="backup_failed"}
        values: 1x24
      - series: mesarch_service_volume_warnings{job="mesarch", service="/db", reason="diverged"}
        values: 0x9 1x14
    alert_rule_test:
      - { eval_time: 4m, alertname: MesarchVolumeCopyLate }
      - eval_time: 6m
        alertname: MesarchVolumeCopyLate
        exp_alerts:
          - exp_labels: { job: mesarch, service: /db, severity: warning }
            exp_annotations:
              summary: The standby copy of /db is missing or old
              runbook_url: docs/data/copies.md#monitoring
      - { eval_time: 14m, alertname: MesarchVolumeBackupLate }
      - eval_time: 16m
        alertname: MesarchVolumeBackupLate
        exp_alerts:
          - exp_labels: { job: mesarch, service: /db, severity: warning }
            exp_annotations:
              summary: The backup of the volumes of /db is missing, old or failing
              runbook_url: docs/data/copies.md#monitoring
      - { eval_time: 9m, alertname: MesarchVolumeDiverged }
      - eval_time: 11m
        alertname: MesarchVolumeDiverged
        exp_alerts:
          - exp_labels: { job: mesarch, service: /db, severity: warning }
            exp_annotations:
              summary: Writes that the recovery of /db lacks are kept until they are purged
              runbook_url: docs/data/copies.md#monitoring
