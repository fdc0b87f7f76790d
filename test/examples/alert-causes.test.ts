/** For each cause, the complete list of the shipped alerts that fire within ten minutes. A series has a sample every 10 s. */
import { execFile } from "node:child_process";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import test from "ava";
import { Prometheus } from "../support/monitoring/prometheus.ts";

const [ALWAYS, NEVER, BEGINS, ENDS, VANISHES] = ["1x60", "0x60", "0x5 1x55", "1x5 0x55", "1x5 stale"];
const COLLECTED = 'job="c1/mesarch-master"';

const master = (name, status, available, job = 'job="mesarch"') => ({
  [`mesarch_leader_status{${job},instance="${name}"}`]: status,
  [`mesarch_leader_available{${job},instance="${name}"}`]: available,
});
const HEALTHY = { ...master("m1", ALWAYS, ALWAYS), ...master("m2", NEVER, ALWAYS) };
const stopped = (role, name = "h3") => ({
  [`up{instance="${role}"}`]: ENDS,
  [`target_info{instance="${role}",service_name="mesarch-${role}",mesarch_name="${name}"}`]: VANISHES,
});
const problem = (kind, subject, values = "_x7 1x53") => ({ [`mesarch_problems{kind="${kind}",subject="${subject}"}`]: values });
const outages = (kind, values, le) => ({
  [`mesarch_outage_duration_seconds_count{instance="m1",kind="${kind}"}`]: values,
  [`mesarch_outage_duration_seconds_bucket{instance="m1",kind="${kind}",le="${le}"}`]: NEVER,
});
const slowOutages = (kind, values, le = "5") => ({ ...outages("failover", NEVER, le), ...outages(kind, values, le) });
const uptime = (name, values) => ({ [`process_uptime_seconds{${COLLECTED},instance="${name}"}`]: values });
const KILLED_LEADER = { ...master("m1", "1x16 stale", "1x16 stale", COLLECTED), ...uptime("m1", "0+10x5 50x10 stale") };
const LOST_HOST = {
  ...HEALTHY,
  ...stopped("master"),
  ...stopped("agent"),
  ...stopped("cron", "h3.example"),
  ...problem("host", "h3"),
  ...problem("master", "h3"),
  "mesarch_hosts_silent{}": "0x6 1x7 0x47",
  'mesarch_agents{state="unreachable"}': "0x14 1x46",
};

const CAUSES = {
  "slow drills": [{ ...HEALTHY, ...slowOutages("drill", "0x5 4x55") }],
  "a cold start": [{ ...HEALTHY, ...slowOutages("cold_start", BEGINS) }],
  "long stalls": [{ ...HEALTHY, ...slowOutages("stall", "0x5 4x55") }, "FailoverSlow"],
  "a slow failover in Prometheus 3": [{ ...HEALTHY, ...slowOutages("failover", BEGINS, "5.0") }, "FailoverSlow"],
  "a slow failover while scrapes fail": [{ ...HEALTHY, ...slowOutages("failover", "0x5 stale _x40 1x14") }, "FailoverSlow"],
  "frequent failovers": [{ ...HEALTHY, 'mesarch_outage_duration_seconds_count{kind="failover"}': "0x5 3x55" }, "LeadershipUnstable"],
  "a quorum that is lost and returns": [
    {
      ...master("m1", ALWAYS, "1x5 0x30 1x24"),
      ...master("m2", NEVER, ALWAYS),
      ...problem("etcd", "quorum", "_x6 1x30 stale"),
      ...slowOutages("stall", "0x38 1x22"),
      "mesarch_workloads{}": "1x5 stale _x30 1x24",
    },
    "NoLeader",
  ],
  "a power cut of all hosts": [{ ...master("m1", VANISHES, VANISHES), ...stopped("agent"), "mesarch_workloads{}": VANISHES }, "NoLeader"],
  "a lost leader behind a collector": [{ ...master("m1", ENDS, ENDS, COLLECTED), 'mesarch_workloads{job="c1/mesarch-cron"}': VANISHES }, "NoLeader"],
  "a restart of the collector": [
    {
      ...master("m1", "1x8 stale _x5 1x46", "1x8 stale _x5 1x46", COLLECTED),
      ...master("m2", "0x8 stale _x3 0x48", "1x8 stale _x3 1x48", COLLECTED),
      [`process_uptime_seconds{${COLLECTED}}`]: "1x5 61x2 stale",
    },
  ],
  "a brief problem that a collector shows for one interval": [{ ...HEALTHY, ...problem("route", "/web", "1x6 0x30") }],
  "a killed leader without a successor behind a collector": [
    { ...KILLED_LEADER, 'mesarch_workloads{job="mesarch-cron"}': VANISHES, ...HEALTHY },
    "NoLeader",
  ],
  "a leader that is dead for a minute behind a collector": [
    { ...master("m1", ALWAYS, ALWAYS, COLLECTED), ...uptime("m1", "0+10x5 50x5 1+10x48"), ...master("m2", NEVER, "1x5 0x5 1x48", COLLECTED) },
    "NoLeader",
  ],
  "a killed leader with a successor behind a collector": [
    { ...KILLED_LEADER, ...master("m2", BEGINS, ALWAYS, COLLECTED), ...uptime("m2", "0+10x60"), ...master("m3", NEVER, ALWAYS, COLLECTED) },
  ],
  "a healthy cluster that is scraped once a minute": [
    { ...HEALTHY, 'process_uptime_seconds{instance="m1"}': "1 _x5 61 _x5 121", 'process_uptime_seconds{instance="m2"}': "1 _x5 61 _x5 121" },
  ],
  "an outage of the collector": [{ ...HEALTHY, ...problem("telemetry", "masters"), ...problem("telemetry", "agents") }, "Problem"],
  "a stopped standby": [{ ...master("m1", ALWAYS, ALWAYS), ...stopped("master"), ...problem("master", "h3") }, "ProcessDown"],
  "a missing standby that is not scraped": [{ ...master("m1", ALWAYS, ALWAYS), ...problem("master", "h3") }, "Problem"],
  "removed standbys": [{ ...master("m1", ALWAYS, ALWAYS), ...problem("cluster", "spare masters") }, "Problem"],
  "a stopped agent": [{ ...HEALTHY, ...stopped("agent"), ...problem("host", "h3") }, "ProcessDown"],
  "an unreachable agent that is not scraped": [{ ...HEALTHY, ...problem("host", "h3") }, "AgentsUnreachable"],
  "a lost host": [LOST_HOST, "HostsSilent"],
  "a lost host, and a stopped daemon on another": [{ ...LOST_HOST, ...stopped("services", "h2") }, "HostsSilent", "ProcessDown"],
  "a service that is down": [
    {
      ...HEALTHY,
      'mesarch_service_instances_ready{service="/web"}': ENDS,
      'mesarch_service_instances_desired{service="/web"}': ALWAYS,
      'mesarch_service_health{service="/web",state="down"}': BEGINS,
      'mesarch_service_restarts_total{service="/web"}': "0x5 1+1x55",
    },
    "ServiceDown",
  ],
};

test.skipIf(Prometheus.missing)("each cause raises one alert, and a planned event raises none", async (t) => {
  const tests = Object.entries(CAUSES).map(([name, [series, ...alerts]]) => ({
    interval: "10s",
    input_series: Object.entries(series).map(([text, values]) => ({
      series: text.includes("job=") ? text : text.replace("{", '{job="mesarch",'),
      values,
    })),
    promql_expr_test: [
      {
        // A failure prints only the expression.
        expr: `count by (alertname) (last_over_time(ALERTS{alertstate="firing"}[1h])) # ${name}`,
        eval_time: "10m",
        exp_samples: alerts.map((alert) => ({ labels: `{alertname="Mesarch${alert}"}`, value: 1 })),
      },
    ],
  }));
  const directory = await mkdtemp(join(tmpdir(), "mesarch-alerts-"));
  t.teardown(() => rm(directory, { recursive: true }));
  const [file, rules] = [join(directory, "test.yml"), join(import.meta.dirname, "../../examples/monitoring/rules.yml")];
  await writeFile(file, JSON.stringify({ rule_files: [rules], evaluation_interval: "10s", tests }));
  t.regex((await promisify(execFile)(Prometheus.tool, ["test", "rules", file])).stdout, /SUCCESS/);
});
