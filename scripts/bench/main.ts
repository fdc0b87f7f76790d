/**
 * Measures what mesarch promises, on this machine, with real etcd members and master processes.
 *
 *     npm run bench -- [--only crash,lives] [--rounds N] [--quick] [--parts NAME[,NAME]] [--agents N[,N]] [--json FILE] [--chart FILE] [--profile] [--etcd-defaults] [--against CHECKOUT [--repeat N]]
 *
 * `--agents` sets the cluster sizes of `scale`, and the size of `priorities` and `instances`.
 * `--rounds` sets the minutes of `host-at-rest`.
 * `--quick` shortens `host-loss` to one round, and half a minute with busy cores. It shortens `copies` to one pair of 2 s,
 * and `traffic` to the comparison of proxies. `scale` begins with running tasks, and `--against` runs each checkout once.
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
import type { Benchmark, BenchmarkContext, Findings } from "./kit/benchmark.ts";
import { compiledTree, compiledTreeOf } from "./kit/build.ts";
import { compare, type Order } from "./kit/compare.ts";
import { failoverChart, type Report } from "./kit/failover-chart.ts";
import { crash } from "./crash.ts";
import { cron } from "./cron.ts";
import { double } from "./double.ts";
import { handover } from "./handover.ts";
import { hang } from "./hang.ts";
import { idle } from "./idle.ts";
import { instances } from "./instances.ts";
import { everyday, lives, processes } from "./lives.ts";
import { describeMachine } from "./kit/machine.ts";
import { nomad } from "./nomad/nomad.ts";
import { busySeconds, processorSecondsOfAll } from "./kit/processes.ts";
import { hottest, profiling } from "./kit/profile.ts";
import { scale, scaleSecured } from "./scale.ts";
import { services } from "./services.ts";
import { table } from "./kit/table.ts";
import { taskLogs } from "./task-logs.ts";
import { livesTraced, telemetry } from "./telemetry.ts";
import { priorities } from "./priorities.ts";

interface Entry {
  readonly run: Benchmark;
  /** If true, it runs only when `--only` names it. */
  readonly optional?: boolean;
  /** The order of the checkouts with `--against`, whatever `--quick` says. */
  readonly order?: Order;
}

const benchmarks: Readonly<Record<string, Entry>> = {
  crash: { run: crash },
  handover: { run: handover },
  hang: { run: hang },
  double: { run: double },
  lives: { run: lives },
  "lives-traced": { run: livesTraced, optional: true },
  everyday: { run: everyday },
  processes: { run: processes },
  idle: { run: idle, order: "together" },
  services: { run: services },
  traffic: { run: onIsolatedHosts(async () => (await import("./traffic/traffic.ts")).traffic) },
  cron: { run: cron },
  telemetry: { run: telemetry },
  "task-logs": { run: taskLogs, optional: true },
  copies: { run: async (context) => (await import("./copies.ts")).copies(context), optional: true },
  priorities: { run: priorities, optional: true },
  scale: { run: scale, optional: true },
  "scale-secured": { run: scaleSecured, optional: true },
  instances: { run: instances, optional: true },
  nomad: { run: nomad, optional: true },
  "host-at-rest": {
    run: onIsolatedHosts(async () => (await import("./host-at-rest/host-at-rest.ts")).hostAtRest),
    optional: true,
    order: "together",
  },
  distance: { run: onIsolatedHosts(async () => (await import("./distance/distance.ts")).distance), optional: true },
  "host-loss": { run: onIsolatedHosts(async () => (await import("./host-loss/host-loss.ts")).hostLoss), optional: true },
};

/** The benchmarks that have figures for `--against`. */
const COMPARABLE = [
  "crash",
  "handover",
  "hang",
  "lives",
  "lives-traced",
  "everyday",
  "processes",
  "idle",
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
  const { run, order = values.quick === true ? "once" : "alternating" } = benchmarks[name]!;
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
    say(`${name}  a goal is missed: once more, to see where the time goes`);
    await run({
      ...context,
      rounds: Math.min(rounds ?? PROFILED_ROUNDS, PROFILED_ROUNDS),
      masterArgs: [...masterArgs, ...profiling(directory)],
    });
    return { ...found, lines: [...found.lines, ...hottest(directory, build)] };
  } catch (error) {
    return { ...found, lines: [...found.lines, { name: "  profile", value: `failed: ${String(error)}` }] };
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}
