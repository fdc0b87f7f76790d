/** Takes a very large cluster through the death of its leader, while tasks are launched and pages are read. */
import { mkdtempDisposable } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { limits } from "../../src/core/model/bounds/limits.ts";
import type { Benchmark, BenchmarkContext, Findings } from "./kit/benchmark.ts";
import type { MasterProcess } from "./kit/cluster.ts";
import { makeIdentities } from "./kit/identities.ts";
import { runtimeOf, stepOf } from "./kit/master-queries.ts";
import { PartialFindings } from "./kit/partial-findings.ts";
import { processorSeconds, residentMb } from "./kit/processes.ts";
import { percentile, round, spread, summarize } from "./kit/samples.ts";
import { PAGE_ROWS, PageReader, type Timing } from "./kit/scale-load.ts";
import { measureReads } from "./kit/scale-reads.ts";
import { addLatencies, addPauses, addTaskCounts, type Clients, measureSteadyState, type Run } from "./kit/scale-rows.ts";
import { type Failover, ScaleScene, sceneConditions } from "./kit/scale-scene.ts";
import { AGENTS_PER_PRINCIPAL } from "./kit/simulated.ts";
import { AFFECTED_TASKS, type TaskEvent, TaskEvents } from "./kit/task-events.ts";
import { TASKS_PER_AGENT } from "./processes/preloaded.ts";

/** With 50,000, the masters, etcd and the agents can exhaust a machine of 24 GiB. */
const AGENTS = 40_000;
const SECURED_AGENTS = 10_000;
const LAUNCHES_PER_SECOND = 20;
/** One round of pings. */
const STEADY_MS = 15_000;
/** These launches come before any measurement, so that the code of a launch is compiled. */
const WARM_UP_LAUNCHES = 60;
const PARTS: readonly string[] = ["steady", "reads", "crash", "restart", "hang", "private-ports"];

/** `prefix` begins the keys in the report. */
const FAULTS = {
  crash: { signal: "SIGKILL", title: "SIGKILL", prefix: "" },
  hang: { signal: "SIGSTOP", title: "SIGSTOP", prefix: "hang_" },
  privatePorts: { signal: "SIGKILL", title: "SIGKILL with private ports", prefix: "private_" },
} as const;

const EVENTS: ReadonlyMap<TaskEvent, string> = new Map([
  ["crash_reported", "a task's crash is reported"],
  ["kill_done", "a kill is done"],
  ["replacement_runs", "a replacement runs"],
]);

const CONDITIONS = [
  `scale: ${sceneConditions}; masters have their default settings`,
  `scale: after the tasks have started, ${LAUNCHES_PER_SECOND} short tasks a second, and a page of ${PAGE_ROWS} tasks or agents every 100 ms; ` +
    "steps in processor time, stalls and collections in wall-clock time",
  `scale: with each signal to the leader, ${AFFECTED_TASKS} tasks crash and ${AFFECTED_TASKS} are killed; their medians are compared. ` +
    "Their agents have a process of their own, with the gRPC client and the priority of real agents",
];

export const scale: Benchmark = (context) => measureSizes("scale", context, context.agents ?? [AGENTS]);

/** Every caller has a certificate, and each agent has its own TLS connection to each master. */
export const scaleSecured: Benchmark = async (context) => {
  const sizes = context.agents ?? [SECURED_AGENTS];
  await using identities = await mkdtempDisposable(join(tmpdir(), "mesarch-bench-identities-"));
  await makeIdentities(identities.path, Math.ceil(Math.max(...sizes) / AGENTS_PER_PRINCIPAL));
  return await measureSizes("scale_secured", context, sizes, identities.path);
};

/** The report has the last size under `name`, and each earlier one under `name_SIZE`. */
async function measureSizes(name: string, context: BenchmarkContext, sizes: readonly number[], identities?: string): Promise<Findings> {
  const unknown = context.parts?.find((part) => !PARTS.includes(part));
  if (unknown !== undefined) throw new Error(`no such part: ${unknown}. The parts are ${PARTS.join(", ")}`);
  const runs: Findings[] = [];
  for (const size of sizes) runs.push(await measureSize(size === sizes.at(-1) ? name : `${name}_${size}`, context, size, identities));
  const growth = runs.length > 1 ? growthOf(`${sizes.at(-1)} against ${sizes[0]} agents`, runs[0]!, runs.at(-1)!) : [];
  const growthLines = growth.map(([what, factor]) => ({ name: `scale: ${what}`, value: `${factor.toFixed(2)} x` }));
  for (const line of growthLines) context.progress(`* ${line.name}: ${line.value}`);
  const figures = runs.flatMap((run, index) =>
    Object.entries(run.figures!).map(([key, value]) => [`${sizes[index]} agents, ${key}`, value] as const),
  );
  return {
    report: Object.fromEntries(runs.flatMap(({ report }) => Object.entries(report))),
    lines: [...runs.flatMap(({ lines }) => lines), ...growthLines],
    figures: Object.fromEntries([...figures, ...growth]),
    conditions: CONDITIONS,
    failure: runs.find(({ failure }) => failure !== undefined)?.failure,
  };
}

function growthOf(title: string, small: Findings, large: Findings): (readonly [name: string, factor: number])[] {
  return Object.entries(large.figures!)
    .filter(([name]) => EVENTS.values().some((event) => name.includes(event)))
    .map(([name, value]) => [`${title}, ${name.replace(/, ms$/, "")}`, value / small.figures![name]!]);
}

async function measureSize(name: string, context: BenchmarkContext, agents: number, identities: string | undefined): Promise<Findings> {
  const findings = new PartialFindings(name, context.progress);
  const figures = {};
  const found = await findings.collect(CONDITIONS, async () => {
    await using scene = await ScaleScene.start(context, agents, identities);
    const run = { scene, findings, figures };
    try {
      await build(run);
      const timedOutAtStart = scene.timedOutAgents();
      const short = await scene.shortTasks();
      using reader = new PageReader(scene.cluster.operator);
      short.run(LAUNCHES_PER_SECOND);
      await warmUp(run, { short, reader });
      await measureParts(run, { short, reader }, context);
      await addTaskCounts(run, { short, reader });
      const timedOut = scene.timedOutAgents() - timedOutAtStart;
      findings.add({ name: "scale: agents that timed out", value: String(timedOut), goal: "0", met: timedOut === 0 }, { timed_out_agents: timedOut });
    } catch (error) {
      context.progress(scene.logTails());
      throw error;
    } finally {
      const { unplannedChanges: count } = scene;
      if (count > 0) context.progress(scene.incidents());
      const value = `${count} (causes of all leaderships: ${scene.leaderships().join(", ")})`;
      findings.add({ name: "scale: unplanned changes of leader", value, goal: "0", met: count === 0 }, { unplanned_leader_changes: count });
    }
  });
  return { ...found, figures };
}

async function build(run: Run): Promise<void> {
  const { scene, findings } = run;
  const { count } = scene.agents;
  await Promise.all(scene.cluster.masters.map((master) => runtimeOf(master)));
  const registered = await secondsOf(() => scene.register());
  findings.add({ name: `scale: ${count} agents register`, value: `${registered} s` }, { agents: count, register_s: registered });
  const filled = await secondsOf(() => scene.fill());
  const [tasks, wanted] = [scene.long.running, count * TASKS_PER_AGENT];
  findings.add({ name: "  tasks started", value: `${tasks} in ${filled} s`, goal: String(wanted), met: tasks >= wanted }, { tasks, fill_s: filled });
  await addPauses(run, "build", await scene.cluster.leader());
}

/** Waits until the short tasks' framework has received its offers, and has launched some tasks. */
async function warmUp({ scene }: Run, { short }: Clients): Promise<void> {
  // The first call starts the timing of steps, which would have slowed the launches of the long tasks.
  await Promise.all(scene.cluster.masters.map(stepOf));
  await scene.until(
    () =>
      short.finished >= WARM_UP_LAUNCHES &&
      short.framework.offers + short.framework.launched >= Math.min(scene.agents.count, limits.offersPerFramework),
    () => `warming up with ${short.framework.offers} offers`,
  );
}

/** Each failover begins with three masters, so a part that follows one includes a restart. */
async function measureParts(run: Run, clients: Clients, { parts = PARTS, rounds = 1 }: BenchmarkContext): Promise<void> {
  const latencies: number[] = [];
  const measureSteady = async (phase: "before" | "after"): Promise<void> => {
    if (!parts.includes("steady")) return;
    latencies.push(...(await measureSteadyState(run, clients, phase, rounds * STEADY_MS)));
    run.figures["a launch in steady operation, p99 ms"] = percentile(latencies, 0.99);
  };
  await measureSteady("before");
  if (parts.includes("reads")) await measureReads(run);

  const hasPrivatePorts = parts.includes("private-ports");
  const hasCrash = parts.includes("crash") || parts.includes("restart") || hasPrivatePorts;
  const crash = hasCrash ? await failOver(run, clients, "crash") : undefined;
  if (crash !== undefined) await measureSteady("after");
  if (crash !== undefined && (parts.includes("restart") || parts.includes("hang") || hasPrivatePorts)) await restart(run, crash.killed);

  const hang = parts.includes("hang") ? await failOver(run, clients, "hang") : undefined;
  if (hang !== undefined && hasPrivatePorts) await run.scene.restart(hang.killed);
  if (crash !== undefined && hasPrivatePorts) await failOverWithPrivatePorts(run, clients, crash);
}

async function failOver(run: Run, clients: Clients, fault: keyof typeof FAULTS): Promise<Failover> {
  const { scene, findings, figures } = run;
  const { signal, title, prefix } = FAULTS[fault];
  const events = new TaskEvents(scene.long, scene.agents.timedIds);
  await Promise.all(scene.cluster.masters.map((master) => stepOf(master).then(() => runtimeOf(master))));
  // A framework holds a limited number of offers, so it cannot get one of each agent in a larger cluster.
  const awaitedOffers = scene.agents.count <= limits.offersPerFramework ? scene.agents.count : 0;
  let offeredAt: ReadonlyMap<string, number> = new Map();
  const failover = await scene.failOver(signal, () => {
    offeredAt = clients.short.framework.timeFirstOffers();
    events.start(scene.agents);
  });
  const { killedAt, electedMs, confirmedMs, recordedMs, bytes, seconds } = failover;
  const first = (timings: readonly Timing[]): number | undefined => {
    const found = timings.find(({ startedAt }) => startedAt > killedAt);
    return found && Math.round(found.startedAt + found.ms - killedAt);
  };
  await scene.until(
    () => events.pending === 0 && first(clients.short.launches) !== undefined && first(clients.reader.reads) !== undefined,
    () => `waiting for ${events.pending} events of tasks, the first launch and the first page`,
  );
  await scene.until(
    () => offeredAt.size >= awaitedOffers,
    () => `${offeredAt.size} of ${awaitedOffers} agents offered`,
  );

  const addTime = (what: string, key: string, ms: number, value = `${Math.round(ms)} ms`): void => {
    findings.add({ name: `scale: ${title} until ${what}`, value }, { [`${prefix}${key}_ms`]: Math.round(ms) });
    figures[`${title} until ${what}, ms`] = ms;
  };
  addTime("a new leader is elected", "elected", electedMs);
  for (const [event, what] of EVENTS) {
    const summary = summarize([...events.times[event].values()]);
    addTime(what, event, summary.p50, spread(summary));
  }
  addTime("a page is read", "first_read", first(clients.reader.reads)!);
  addTime("a new task runs", "first_launch", first(clients.short.launches)!);
  addTime("all agents are confirmed", "confirmed", confirmedMs);
  if (awaitedOffers > 0) addTime("all agents are offered", "offered", Math.max(...offeredAt.values()) - killedAt);
  figures[`${title}, the new leader's memory, MB`] = residentMb(failover.successor.child.pid);
  const costs = `successor ${round(seconds.successor)} s, standby ${round(seconds.standby)} s, simulated agents ${round(seconds.agents)} s`;
  findings.add(
    { name: "  processor time meanwhile", value: costs },
    { [`${prefix}failover_processor_s`]: seconds, [`${prefix}election_until_confirmed_ms`]: recordedMs },
  );
  findings.add(
    { name: "  handshakes", value: `${Math.round(bytes / scene.agents.count)} bytes for each agent` },
    { [`${prefix}failover_bytes`]: bytes },
  );
  addLatencies(run, clients, `${prefix}failover`, killedAt);
  await addPauses(run, `${prefix}failover`, failover.successor);
  return failover;
}

async function restart(run: Run, master: MasterProcess): Promise<void> {
  const { scene, findings, figures } = run;
  const elapsed = await secondsOf(() => scene.restart(master));
  const used = round(processorSeconds(master.child.pid));
  findings.add(
    { name: "scale: the killed master is a standby again", value: `after ${elapsed} s, and ${used} s of its processor time` },
    { restart_s: elapsed, restart_processor_s: used },
  );
  figures["restart until the master is a standby, s"] = elapsed;
  figures["restart, the master's processor s"] = used;
  await addPauses(run, "restart", await scene.cluster.leader());
}

async function failOverWithPrivatePorts(run: Run, clients: Clients, without: Failover): Promise<void> {
  await run.scene.restrictAccess();
  const { bytes } = await failOver(run, clients, "privatePorts");
  const [name, ratio] = ["bytes of a failover with private ports, against without", bytes / without.bytes];
  run.findings.add({ name: `scale: ${name}`, value: `${ratio.toFixed(2)} x`, goal: "≤ 1.2", met: ratio <= 1.2 }, { private_bytes_ratio: ratio });
  run.figures[name] = ratio;
}

async function secondsOf(work: () => Promise<void>): Promise<number> {
  const startedAt = performance.now();
  await work();
  return round((performance.now() - startedAt) / 1_000);
}
