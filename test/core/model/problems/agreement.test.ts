/** `status`, `doctor`, the web UI, notifications and the shipped alerts show the same problems, and their commands are valid. */
import { execFile } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import test from "ava";
import { commandsWithoutHost } from "../../../../scripts/check/remedies.ts";
import { screen } from "../../../../src/cli/commands/status.ts";
import { checkCluster } from "../../../../src/cli/diagnostics/cluster-checks.ts";
import { workloadFindings } from "../../../../src/cli/diagnostics/problem-findings.ts";
import { defineProgram } from "../../../../src/cli/program.ts";
import { readWords } from "../../../../src/cli/words.ts";
import { listProblems } from "../../../../src/core/model/problems/list.ts";
import { isLocal, nextStep, PROBLEM_KINDS, problemSeries } from "../../../../src/core/model/problems/problem.ts";
import { channelCondition, restoreCondition, workloadProblems } from "../../../../src/core/model/problems/workloads.ts";
import { agentView } from "../../../../src/core/views/records.ts";
import { surveyHealth } from "../../../../src/frameworks/common/health-survey.ts";
import { ClusterCheck } from "../../../../src/frameworks/services/features/notifications/alerts/cluster-check.ts";
import { withHealth } from "../../../../src/frameworks/services/health.ts";
import { measureServices } from "../../../../src/frameworks/services/metrics.ts";
import { surveyProblems } from "../../../../src/frameworks/services/problems.ts";
import { routingProblems } from "../../../../src/frameworks/services/features/routes/problems.ts";
import { declarations } from "../../../../src/telemetry/metrics/instruments.ts";
import { prometheusName } from "../../../../src/telemetry/metrics/prometheus.ts";
import { Rig } from "../../../frameworks/services/features/notifications/alerts/rig.ts";
import { FailedLinks } from "../../../../src/wire/gen/mesarch/v1/links.ts";
import { CopyCluster } from "../../../frameworks/services/machine/volumes/copies/copy-cluster.ts";
import { SimulatedCluster } from "../../../frameworks/services/driver.ts";
import { memoryIo } from "../../../support/fakes/memory-io.ts";
import { missingUnless } from "../../../support/prerequisites.ts";
import {
  disk,
  endedServer,
  failedRecovery,
  leaderReport,
  member,
  recoveredDatabase,
  routedCluster,
  runWithIngresses,
  strandedDatabase,
} from "./scenes.ts";

const root = join(import.meta.dirname, "../../../..");
const promtool = [join(root, ".tools/usr/bin/promtool"), "/usr/bin/promtool"].find(existsSync);
const PLAIN = { bold: String, red: String, yellow: String, green: String };
const peer = (n: number, more: object = {}) => ({ master: `h${n}`, address: `10.0.0.${n}:6050`, ...more });
const MEMBERS = [member("10.0.0.1"), member("10.0.0.2", 60_000), member("10.0.0.3", 60_000)];

function after<T>(cluster: T, act: (cluster: T) => void): T {
  act(cluster);
  return cluster;
}

/** Each has the kinds that it must list, its cluster, and optionally the leader's facts, changes to the view of /web, and failing jobs. */
const SCENES = {
  "a healthy cluster": { kinds: [], cluster: () => routedCluster() },
  "troubled masters": {
    kinds: ["master", "etcd", "etcd", "disk", "disk", "cluster", "backup", "certificate", "telemetry"],
    cluster: () => new SimulatedCluster(1),
    leader: {
      peers: [peer(2, { fillingDisks: { disks: [disk("/var", 93)] }, telemetryFailure: "traces: the collector refuses connections" })],
      members: MEMBERS,
      usedBytes: 70,
      disks: () => [disk("/", 92), disk("/data", 50)],
      doubts: () => ["the certificate expires tomorrow"],
      backup: () => ({ master: "h1", state: "failing", problem: "the copy command failed" }),
    },
    alarm: "an agent has lost its tasks",
  },
  "a master and a member of etcd behind a failed link": {
    kinds: ["link"],
    cluster: () => new SimulatedCluster(1),
    leader: {
      members: MEMBERS.slice(0, 2),
      links: FailedLinks.fromPartial({
        links: [{ from: "10.0.0.1", fromName: "h1", to: "10.0.0.2", toName: "h2", failures: [{ kind: "etcd", port: 6052, symptom: "silent" }] }],
      }),
    },
  },
  "a database on a lost host": { kinds: ["service", "host", "copy"], cluster: strandedDatabase },
  "a recovered database": { kinds: ["host", "recovery"], cluster: () => after(recoveredDatabase(), (cluster) => cluster.run(20_000)) },
  "a recovery that has failed": { kinds: ["service", "unrecovered", "host", "copy"], cluster: failedRecovery },
  "a service without spare room": {
    kinds: ["capacity"],
    cluster: () => routedCluster(),
    change: () => ({ shortages: [{ host: "h2", message: "it needs 1 CPUs more" }] }),
  },
  "a server that has ended": { kinds: ["service"], cluster: () => endedServer() },
  "one of two servers that has ended": { kinds: ["degraded"], cluster: () => endedServer({ instances: 2 }) },
  "one of two ingresses that has stopped": {
    kinds: ["ingress"],
    cluster: () => after(routedCluster({}, ["192.0.2.1", "192.0.2.2"]), (cluster) => runWithIngresses(cluster, 60)),
  },
  "the only ingress that has stopped": { kinds: ["route", "ingress"], cluster: () => after(routedCluster(), (cluster) => cluster.run(60_000)) },
  "a failed rollout and a failing job": {
    kinds: ["rollout", "job"],
    cluster: () => after(routedCluster(), (cluster) => (cluster.apply({ cmd: "crash" }), cluster.run(650_000))),
    jobs: [{ name: "nightly", owner: "", reason: "it exited with 1" }],
  },
  "troubled volumes": {
    kinds: ["volume", "backup", "image", "diverged"],
    cluster: () => CopyCluster.running(),
    change: ({ copies: [volumes] }) => ({
      copies: [{ ...volumes, divergedOn: ["h9"], copies: [{ ...volumes.copies[0], image: { state: "failed", message: "h2 cannot pull it" } }] }],
      volumeBackups: [{ index: 0, state: "old" }],
      volumeUsage: [{ index: 0, host: "h1", containerPath: "data", size: 100, usedBytes: 95 * 2 ** 20, grows: false, isLimited: true }],
    }),
  },
};

async function observe({ cluster: create, leader, alarm, change = () => ({}), jobs = [] }) {
  const cluster = create();
  const { scenario, machine } = cluster;
  const { report, status } = leaderReport(scenario, leader);
  if (alarm !== undefined) report.alarm("test", alarm, { error: () => {} });
  const service = (id: string) => withHealth({ ...cluster.service(id), ...change(cluster.service(id)) });
  const queries = new Proxy(machine.queries, { get: (real, name) => (name === "service" ? service : real[name].bind(real)) });
  const read = (use) => machine.command(cluster.now, use);
  const [views, shared] = [queries.serviceIds().map(service), read(routingProblems)];
  const { problems } = await surveyProblems(views, shared, 40, cluster.now);
  const failing = jobs.map(({ name, reason }) => ({ name, health: { state: "failing", reason } }));
  const readings = {
    services: { counts: (await surveyHealth(views)).counts, workloads: [], problems },
    jobs: { counts: { failing: failing.length }, workloads: failing },
  };
  const agents = cluster.agents.map(({ id }) => agentView(scenario.tables, id, scenario.tables.agents.get(id), scenario.state));
  const operator = { call: async () => ({ answer: { value: status() } }), masters: async () => [], searchAgents: () => [agents] };
  const samples = [
    ...problemSeries(report.problems()).map((series) => ["problems", 1, series]),
    ...(await measureServices(queries, shared, cluster.now)),
    // The gauges that the released alerts of hosts, etcd's backups and jobs read.
    ["agents", status().agentsUnreachable, { state: "unreachable" }],
    ...(status().backups?.masters ?? []).map(({ state }) => ["backupStatus", 1, { state }]),
    ...failing.map(({ name }) => ["jobHealth", 1, { cron_job: name, state: "failing" }]),
  ];
  const services = { isCutOff: false, queries, machine: { read } };
  // The web UI and `status -o json` show this list.
  return { listed: listProblems(status(), readings).problems, status, readings, agents, operator, services, jobs, samples };
}

const observed = Object.fromEntries(await Promise.all(Object.entries(SCENES).map(async ([name, scene]) => [name, await observe(scene)])));
const nameOf = ({ code, kind, subject }) => `${code} ${kind} ${subject}`;

for (const [name, { kinds }] of Object.entries(SCENES)) {
  test(`status, doctor and notifications agree with the list about ${name}`, async (t) => {
    const { listed, status, readings, agents, operator, services, jobs } = observed[name];
    t.deepEqual(
      listed.map(({ kind }) => kind),
      kinds,
    );
    const text = screen(status(false), PLAIN, readings);
    const texts = listed.flatMap(({ cause, remedy, commands }) => [cause, remedy, ...commands]);
    t.deepEqual(
      texts.filter((each) => !text.includes(each)),
      [],
    );
    t.is(text.match(/^(Warning|Lost host| {2}\w)/gm)?.length ?? 0, listed.length, text);

    const findings = [
      ...checkCluster({ status: status(), isStale: false, masters: [], agents, probes: [] }, 0),
      ...workloadFindings("services", workloadProblems("service", readings.services)),
      ...workloadFindings("jobs", workloadProblems("job", readings.jobs)),
    ];
    t.deepEqual(findings.flatMap(({ problem }) => (problem ? nameOf(problem) : [])).sort(), listed.map(nameOf).sort());
    t.notRegex(JSON.stringify(findings), /agent gone/);

    const rig = new Rig(t);
    // A new channel would get only the open problems.
    await rig.run(1);
    const check = Object.assign(new ClusterCheck({ operator, services, clock: rig.clock }), { jobs });
    rig.check = (incidents) => check.check(incidents);
    const items = (await rig.run(330)).flatMap((notification) => notification.items);
    t.deepEqual(rig.warnings, []);
    t.deepEqual(items.map(nameOf).sort(), listed.map(nameOf).sort());
    for (const problem of listed) t.true(items.find((item) => nameOf(item) === nameOf(problem)).message.endsWith(nextStep(problem)));
  });
}

test("the scenes cover every kind", (t) => {
  const covered = new Set([...Object.values(SCENES).flatMap(({ kinds }) => kinds), "framework", "channel", "restore"]);
  t.deepEqual([...covered].sort(), [...PROBLEM_KINDS].sort());
});

/** From the table in the manual. */
function alertsByKind(): Map<string, string[]> {
  const rows = readFileSync(join(root, "docs/reference/conditions.md"), "utf8").matchAll(/^\| `?([\w ]+)`? \| (`Mesarch.*) \|$/gm);
  const named = new Map(Array.from(rows, ([, kind, alerts]) => [kind!, alerts!.match(/Mesarch\w+/g)!]));
  return new Map(PROBLEM_KINDS.map((kind) => [kind, named.get(kind) ?? named.get("any other")!]));
}

const Promtool = { missing: missingUnless(promtool !== undefined, "Prometheus") };

test.skipIf(Promtool.missing)("each listed problem raises the alert that the manual names, and a healthy cluster raises none", async (t) => {
  const alerts = alertsByKind();
  const labelsOf = (labels: object) => Object.entries({ job: "mesarch", ...labels }).map(([key, value]) => `${key}=${JSON.stringify(value)}`);
  const isTrue = (expr: string) => ({ expr: `count(${expr}) > bool 0`, eval_time: "16m", exp_samples: [{ labels: "{}", value: 1 }] });
  const firing = (names: readonly string[], more: string = "") => `ALERTS{alertstate="firing",alertname=~"${names.join("|")}"${more}}`;
  const tests = Object.entries(observed).map(([name, { listed, samples }]) => ({
    name,
    interval: "1m",
    input_series: samples.map(([metric, value, labels]) => ({
      series: `${prometheusName(declarations[metric])}{${labelsOf(labels).join(",")}}`,
      values: `${value}x17`,
    })),
    promql_expr_test: [
      ...listed.map(({ kind, subject }) => {
        const names = alerts.get(kind)!;
        return isTrue(firing(names, names.includes("MesarchProblem") ? `,kind="${kind}",subject="${subject}"` : ""));
      }),
      ...(listed.length === 0 ? [isTrue(`absent(${firing([...alerts.values()].flat())})`)] : []),
      ...(listed.some(({ state }) => state === "down") ? [isTrue(firing(["MesarchServiceDown"], ',service="/web"'))] : []),
    ],
  }));
  const directory = await mkdtemp(join(tmpdir(), "mesarch-alerts-"));
  t.teardown(() => rm(directory, { recursive: true }));
  const file = join(directory, "test.yml");
  await writeFile(file, JSON.stringify({ rule_files: [join(root, "examples/monitoring/rules.yml")], evaluation_interval: "1m", tests }));
  t.regex((await promisify(execFile)(promtool!, ["test", "rules", file])).stdout, /SUCCESS/);
});

/** Rejects unless the command line accepts these arguments. It runs no command. */
async function parse(args: readonly string[]): Promise<void> {
  const program = await defineProgram(args, memoryIo());
  const disarm = (command) => (command.commands.length === 0 ? command.action(() => {}) : command.commands.forEach(disarm));
  disarm(program);
  await program.parseAsync(readWords(program, args), { from: "user" });
}

test("status, doctor and notifications name the host of each command that acts on the local host", (t) => {
  const local = Object.values(observed).flatMap(({ listed, status, readings }) =>
    listed.flatMap((problem) => problem.commands.filter(isLocal).map((line) => ({ problem, line, text: screen(status(false), PLAIN, readings) }))),
  );
  t.true(local.length > 3);
  for (const { problem, line, text } of local) {
    t.truthy(problem.runOn, line);
    t.true(text.includes(`${line}  # on ${problem.runOn}`), line);
    t.true(nextStep(problem).includes(`\`${line}\` on ${problem.runOn}`), line);
    t.like(workloadFindings("services", { problems: [problem], omitted: 0 }), [{ runOn: problem.runOn }]);
  }
});

test("the source check finds advice that names no host for such a command", (t) => {
  const findings = (line: string) => commandsWithoutHost("src/cli/diagnostics/etcd-checks.ts", line).length;
  t.deepEqual(['"Run mesarch host compact-etcd."', '"Run mesarch host compact-etcd on a master\'s host."'].map(findings), [1, 0]);
});

test("every command of a problem is accepted as printed, and has no placeholder", async (t) => {
  const suspended = await observe({ cluster: () => routedCluster({ instances: 0 }) });
  const problems = [...Object.values(observed), suspended].flatMap(({ listed }) => listed);
  problems.push(channelCondition("it fails"), restoreCondition("routes are left"));
  const inProse = problems.flatMap(({ cause, remedy }) => `${cause}. ${remedy}`.match(/mesarch [^.,;]+/g) ?? []);
  const lines = new Set([...problems.flatMap(({ commands }) => commands), ...inProse]);
  t.true(lines.size > 12);
  for (const line of lines) {
    t.notRegex(line, /\b(ID|NAME|HOST|INDEX)\b/);
    await t.notThrowsAsync(parse(line.split(" ").slice(1)), line);
  }
  await t.throwsAsync(parse(["data", "restore", "copy", "/web", "--host-is-of"]));
});
