/**
 * Measures what mesarch promises, on this machine, with real etcd members and master processes.
 *
 *     npm run bench -- [--only crash,launches] [--rounds N] [--quick] [--parts NAME[,NAME]] [--agents N[,N]] [--json FILE] [--chart FILE] [--profile] [--etcd-defaults] [--against CHECKOUT [--repeat N]]
 *
 * `--agents` sets the cluster sizes of `growth`, `reregister` and `scale`, and the size of `priorities` and `instances`.
 * `--rounds` sets the minutes of `host-at-rest`.
 * `--quick` shortens `host-loss` to one round, and half a minute with busy cores. It shortens `copies` to one pair of 2 s,
 * and `traffic` to the comparison of proxies. `scale` and `growth` begin with running tasks, and `--against` runs each checkout once.
 * `--parts` selects round trips of `distance`, and parts of `host-loss`: new-task, ordinary, leader, framework, both, busy. Those of `scale` are steady, reads, crash,
 * restart, hang and private-ports. Those of `traffic` are power-cuts, paths, proxies and tracing.
 * `--chart` draws the failovers of `scale-secured` or `scale` by cluster size, as an SVG image.
 * `--against` measures the masters and agents of another, built checkout in turn with these, and prints ratios.
 * `--etcd-defaults` starts etcd without `--max-txn-ops`. With `--against`, both sides get the same etcd flags.
 * `MESARCH_BENCH_MASTER_ARGS`: options for Node, such as `--cpu-prof`, to look into a master.
 */
import "./kit/use-build.ts";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { errorChain } from "../../src/util/base/errors.ts";
import { allocation } from "./allocation.ts";
import type { Benchmark, BenchmarkContext, Findings } from "./kit/benchmark.ts";
import { compiledTree, compiledTreeOf } from "./kit/build.ts";
import { compare, type Order } from "./kit/compare.ts";
import { failoverChart, type Report } from "./kit/failover-chart.ts";
import { crash } from "./crash.ts";
import { cron } from "./cron.ts";
import { crowded } from "./crowded.ts";
import { double } from "./double.ts";
import { exec } from "./exec.ts";
import { growth } from "./growth.ts";
import { handover } from "./handover.ts";
import { hang } from "./hang.ts";
import { http } from "./http.ts";
import { idle } from "./idle.ts";
import { images } from "./images.ts";
import { instances } from "./instances.ts";
import { java } from "./java.ts";
import { json } from "./json.ts";
import { kinds } from "./kinds.ts";
import { launches } from "./launches.ts";
import { everyday, lives, processes } from "./lives.ts";
import { describeMachine } from "./kit/machine.ts";
import { memory } from "./memory.ts";
import { nomad } from "./nomad/nomad.ts";
import { busySeconds, processorSecondsOfAll } from "./kit/processes.ts";
import { hottest, profiling, type ProfileKind } from "./kit/profile.ts";
import { reads } from "./reads.ts";
import { reregister } from "./reregister.ts";
import { routes } from "./routes.ts";
import { scale, scaleSecured } from "./scale.ts";
import { security } from "./security.ts";
import { services } from "./services.ts";
import { starts } from "./starts.ts";
import { stores } from "./stores.ts";
import { table } from "./kit/table.ts";
import { taskLogs } from "./task-logs.ts";
import { livesTraced, telemetry } from "./telemetry.ts";
import { ui } from "./ui.ts";
import { priorities } from "./priorities.ts";

interface Entry {
  readonly run: Benchmark;
  /** What is looked at when it misses its goal. */
  readonly profile: ProfileKind;
  /** If true, it runs only when `--only` names it. */
  readonly optional?: boolean;
  /** The order of the checkouts with `--against`, whatever `--quick` says. */
  readonly order?: Order;
}

const benchmarks: Readonly<Record<string, Entry>> = {
  crash: { run: crash, profile: "cpu" },
  handover: { run: handover, profile: "cpu" },
  hang: { run: hang, profile: "cpu" },
  double: { run: double, profile: "cpu" },
  launches: { run: launches, profile: "cpu" },
  lives: { run: lives, profile: "cpu" },
  "lives-traced": { run: livesTraced, profile: "cpu", optional: true },
  everyday: { run: everyday, profile: "cpu" },
  processes: { run: processes, profile: "cpu" },
  idle: { run: idle, profile: "cpu" },
  crowded: { run: crowded, profile: "cpu" },
  reregister: { run: reregister, profile: "cpu" },
  allocation: { run: allocation, profile: "cpu" },
  reads: { run: reads, profile: "cpu" },
  ui: { run: ui, profile: "cpu" },
  stores: { run: stores, profile: "cpu" },
  services: { run: services, profile: "cpu" },
  routes: { run: routes, profile: "cpu" },
  traffic: { run: onIsolatedHosts(async () => (await import("./traffic/traffic.ts")).traffic), profile: "cpu" },
  cron: { run: cron, profile: "cpu" },
  memory: { run: memory, profile: "heap" },
  security: { run: security, profile: "cpu" },
  telemetry: { run: telemetry, profile: "cpu" },
  "task-logs": { run: taskLogs, profile: "cpu", optional: true },
  json: { run: json, profile: "cpu" },
  http: { run: http, profile: "cpu" },
  java: { run: java, profile: "cpu" },
  exec: { run: exec, profile: "cpu" },
  starts: { run: starts, profile: "cpu" },
  kinds: { run: kinds, profile: "cpu" },
  images: { run: images, profile: "cpu" },
  copies: { run: async (context) => (await import("./copies.ts")).copies(context), profile: "cpu", optional: true },
  priorities: { run: priorities, profile: "cpu", optional: true },
  scale: { run: scale, profile: "cpu", optional: true },
  "scale-secured": { run: scaleSecured, profile: "cpu", optional: true },
  instances: { run: instances, profile: "cpu", optional: true },
  growth: { run: growth, profile: "cpu", optional: true },
  nomad: { run: nomad, profile: "cpu", optional: true },
  "host-at-rest": {
    run: onIsolatedHosts(async () => (await import("./host-at-rest/host-at-rest.ts")).hostAtRest),
    profile: "cpu",
    optional: true,
    order: "together",
  },
  distance: { run: onIsolatedHosts(async () => (await import("./distance/distance.ts")).distance), profile: "cpu", optional: true },
  "host-loss": { run: onIsolatedHosts(async () => (await import("./host-loss/host-loss.ts")).hostLoss), profile: "cpu", optional: true },
};

/** The benchmarks that have figures for `--against`. */
const COMPARABLE = [
  "crash",
  "handover",
  "hang",
  "launches",
  "lives",
  "lives-traced",
  "everyday",
  "processes",
  "idle",
  "reregister",
  "memory",
  "growth",
  "scale",
  "scale-secured",
  "instances",
  "host-at-rest",
  "host-loss",
  "distance",
];

/** Enough to see where the time goes. */
const PROFILED_ROUNDS = 3;

const { values } = parseArgs({
  options: {
    only: { type: "string" },
    rounds: { type: "string" },
    quick: { type: "boolean" },
    parts: { type: "string" },
    agents: { type: "string" },
    json: { type: "string" },
    chart: { type: "string" },
    profile: { type: "boolean" },
    "etcd-defaults": { type: "boolean", default: false },
    against: { type: "string" },
    repeat: { type: "string", default: "1" },
    help: { type: "boolean", short: "h" },
  },
});
const available = values.against === undefined ? Object.keys(benchmarks) : COMPARABLE;
const names = values.only?.split(",") ?? available.filter((name) => benchmarks[name]!.optional !== true);
const unknown = names.filter((name) => !available.includes(name));
const rounds = values.rounds === undefined ? undefined : Number(values.rounds);
const parts = values.parts?.split(",");
const agents = values.agents?.split(",").map(Number);
if (
  values.help === true ||
  unknown.length > 0 ||
  ![rounds ?? 1, Number(values.repeat), ...(agents ?? [])].every((count) => Number.isInteger(count) && count > 0)
) {
  if (unknown.length > 0) console.error(`no such benchmark: ${unknown.join(", ")}`);
  console.error(
    "usage: npm run bench -- [--only NAME[,NAME]] [--rounds N] [--quick] [--parts NAME[,NAME]] [--agents N[,N]] [--json FILE] [--chart FILE] [--profile] [--etcd-defaults] [--against CHECKOUT [--repeat N]]",
  );
  console.error(`benchmarks: ${available.join(", ")}`);
  process.exit(values.help === true ? 0 : 2);
}
const isSecuredChart = names.includes("scale-secured");
const hasChartData =
  (isSecuredChart || names.includes("scale")) && new Set(agents).size > 1 && (parts?.includes("crash") ?? true) && values.against === undefined;
if (values.chart !== undefined && !hasChartData) {
  console.error("--chart needs --only scale-secured or scale with its part crash, two or more sizes in --agents, and no --against");
  process.exit(2);
}

// Whatever was started is ended, and removed, on exit.
for (const [signal, status] of [
  ["SIGINT", 130],
  ["SIGTERM", 143],
] as const)
  process.once(signal, () => process.exit(status));

const startedAt = performance.now();
const say = (text: string): void => console.error(`${((performance.now() - startedAt) / 1_000).toFixed(1).padStart(7)} s  ${text}`);
const baseline = values.against === undefined ? undefined : compiledTreeOf(values.against);
const build = compiledTree(say);
const masterArgs = (process.env["MESARCH_BENCH_MASTER_ARGS"] ?? "").split(" ").filter((arg) => arg !== "");
const machine = await describeMachine();
const findings: Findings[] = [];
const failures: string[] = [];
for (const name of names) {
  try {
    const found = await withOtherLoad(name, () => measure(name));
    findings.push(found);
    if (found.failure !== undefined) failures.push(`${name}: ${found.failure}`);
  } catch (error) {
    say(`${name} failed: ${error instanceof Error ? error.stack : String(error)}`);
    failures.push(`${name}: ${errorChain(error).join(": ")}`);
  }
}

console.log(table(machine, findings));
if (failures.length > 0) console.log(`failed:\n${failures.join("\n")}`);
const report = Object.assign({ machine }, ...findings.map((each) => each.report)) as Report;
if (values.json !== undefined) writeFileSync(values.json, `${JSON.stringify(report, undefined, 2)}\n`);
if (values.chart !== undefined && failures.length === 0) writeFileSync(values.chart, failoverChart(report, isSecuredChart));
process.exit(failures.length > 0 ? 1 : 0);

/** Loads a benchmark late, because the tests' isolated hosts check for namespaces when they are loaded. */
function onIsolatedHosts(load: () => Promise<Benchmark>): Benchmark {
  return async (context) => (await load())(context);
}

/** Adds the share of the cores that other programs took meanwhile, because it changes every rate and latency. */
async function withOtherLoad(name: string, run: () => Promise<Findings>): Promise<Findings> {
  const others = (): number => busySeconds() - processorSecondsOfAll(process.pid);
  const [before, began] = [others(), performance.now()];
  const found = await run();
  const percent = Math.max(0, Math.round(((others() - before) / availableParallelism() / (performance.now() - began)) * 100_000));
  return {
    ...found,
    report: { ...found.report, [`${name}_other_load_percent`]: percent },
    conditions: [...found.conditions, `${name}: other programs took ${percent} % of the cores`],
  };
}

/** Runs a benchmark. With `--profile`, one that misses a goal runs once more, with its masters under a profiler. */
async function measure(name: string): Promise<Findings> {
  const { run, profile, order = values.quick === true ? "once" : "alternating" } = benchmarks[name]!;
  const context: BenchmarkContext = {
    build,
    rounds,
    isQuick: values.quick,
    parts,
    agents,
    masterArgs,
    hasEtcdDefaults: values["etcd-defaults"],
    progress: (text) => say(`${name}  ${text}`),
  };
  if (baseline !== undefined) {
    const ofBaseline: BenchmarkContext = { ...context, measuredBuild: baseline, progress: (text) => say(`${name}, baseline  ${text}`) };
    return compare(name, Number(values.repeat), (isBaseline) => run(isBaseline ? ofBaseline : context), order);
  }
  const found = await run(context);
  const missed = found.lines.filter(({ met }) => met === false);
  if (missed.length === 0 || values.profile !== true) return found;
  const directory = mkdtempSync(join(tmpdir(), "mesarch-bench-profile-"));
  try {
    for (const line of missed) say(`${line.name}: ${line.value}`);
    say(`${name}  a goal is missed: once more, to see where the ${profile === "cpu" ? "time" : "memory"} goes`);
    await run({
      ...context,
      rounds: Math.min(rounds ?? PROFILED_ROUNDS, PROFILED_ROUNDS),
      masterArgs: [...masterArgs, ...profiling(profile, directory)],
    });
    return { ...found, lines: [...found.lines, ...hottest(profile, directory, build)] };
  } catch (error) {
    return { ...found, lines: [...found.lines, { name: "  profile", value: `failed: ${String(error)}` }] };
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}
