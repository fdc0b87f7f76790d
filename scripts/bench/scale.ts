/** Takes one very large cluster through a SIGKILL of its leader, while tasks are launched and pages are read. */
import type { Benchmark } from "./kit/benchmark.ts";
import type { MasterProcess } from "./kit/cluster.ts";
import { runtimeOf, stepOf } from "./kit/master-queries.ts";
import { PartialFindings } from "./kit/partial-findings.ts";
import { peakResidentMb, processorSeconds, residentMb } from "./kit/processes.ts";
import { round, spread, summarize } from "./kit/samples.ts";
import { PAGE_ROWS, PageReader, type ShortTasks, TASKS_PER_AGENT, type Timing } from "./kit/scale-load.ts";
import { ScaleScene, sceneConditions } from "./kit/scale-scene.ts";

const AGENTS = 50_000;
const LAUNCHES_PER_SECOND = 20;
/** One round of pings. */
const STEADY_MS = 15_000;
/** The figures that `--against` compares, by their keys in the report. */
const COMPARED = {
  first_launch_ms: "SIGKILL until a new task runs, ms",
  confirmed_ms: "SIGKILL until all agents are confirmed, ms",
  restart_s: "restart until the master is a standby, s",
};

/** The state of one run. */
interface Run {
  readonly scene: ScaleScene;
  readonly findings: PartialFindings;
}

interface Clients {
  readonly short: ShortTasks;
  readonly reader: PageReader;
}

export const scale: Benchmark = async (context) => {
  const findings = new PartialFindings("scale", context.progress);
  const conditions = [
    `scale: ${sceneConditions}; masters have their default settings`,
    `scale: after the tasks have started, ${LAUNCHES_PER_SECOND} short tasks a second, and a page of ${PAGE_ROWS} tasks or agents every 100 ms; ` +
      "steps in processor time, stalls and collections in wall-clock time",
  ];
  const found = await findings.collect(conditions, async () => {
    await using scene = await ScaleScene.start(context, context.agents?.at(-1) ?? AGENTS);
    const run = { scene, findings };
    try {
      await build(run);
      const short = await scene.shortTasks();
      using reader = new PageReader(scene.cluster.operator);
      short.run(LAUNCHES_PER_SECOND);
      await failOverUnderLoad(run, { short, reader });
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
  const report = found.report["scale"] as Readonly<Record<string, number>>;
  return { ...found, figures: Object.fromEntries(Object.entries(COMPARED).map(([key, name]) => [name, report[key]!])) };
};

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

async function failOverUnderLoad(run: Run, clients: Clients): Promise<void> {
  const { scene, findings } = run;
  const { short, reader } = clients;
  // The first call starts the timing of steps, which would have slowed the launches above.
  await Promise.all(scene.cluster.masters.map(stepOf));
  await measureSteadyState(run, clients, "before");
  await Promise.all(scene.cluster.masters.map((master) => runtimeOf(master)));

  const { killed, killedAt, successor, electedMs, confirmedMs, recordedMs, seconds } = await scene.failOver();
  findings.add(
    { name: "scale: SIGKILL until all agents are confirmed", value: `${round(confirmedMs / 1_000)} s; new leader after ${Math.round(electedMs)} ms` },
    { elected_ms: Math.round(electedMs), confirmed_ms: confirmedMs, election_until_confirmed_ms: recordedMs },
  );
  const costs = `successor ${round(seconds.successor)} s, standby ${round(seconds.standby)} s, simulated agents ${round(seconds.agents)} s`;
  findings.add({ name: "  processor time meanwhile", value: costs }, { failover_processor_s: seconds });
  const first = (timings: readonly Timing[]): number | undefined => {
    const found = timings.find(({ startedAt }) => startedAt > killedAt);
    return found && Math.round(found.startedAt + found.ms - killedAt);
  };
  await scene.until(
    () => first(short.launches) !== undefined && first(reader.reads) !== undefined,
    () => "waiting for the first launch and the first page",
  );
  const [launchMs, readMs] = [first(short.launches), first(reader.reads)];
  findings.add(
    { name: "  SIGKILL until the first", value: `launch is running ${launchMs} ms, page is read ${readMs} ms` },
    { first_launch_ms: launchMs, first_read_ms: readMs },
  );
  addLatencies(run, clients, "failover", killedAt);
  await addPauses(run, "failover", successor);

  await measureSteadyState(run, clients, "after");
  await addTaskCounts(run, clients);
  const restarted = await secondsOf(() => scene.restart(killed));
  findings.add({ name: "scale: the killed master is a standby again", value: `after ${restarted} s` }, { restart_s: restarted });
  await addPauses(run, "restart", await scene.cluster.leader());
}

async function measureSteadyState(run: Run, clients: Clients, phase: "before" | "after"): Promise<void> {
  const { scene, findings } = run;
  const leader = await scene.cluster.leader();
  const [startedAt, used] = [performance.now(), processorSeconds(leader.child.pid)];
  await scene.until(
    () => performance.now() - startedAt >= STEADY_MS,
    () => `measuring ${phase} the failover`,
  );
  const percent = round(((processorSeconds(leader.child.pid) - used) / (performance.now() - startedAt)) * 100_000);
  findings.add({ name: `scale: the leader ${phase} the failover`, value: `${percent} % of a core` }, { [`${phase}_leader_percent`]: percent });
  addLatencies(run, clients, phase, startedAt);
  await addPauses(run, phase, leader);
  const standbys = scene.cluster.masters.filter((master) => master !== leader && master.child.running);
  const mb = {
    leader: Math.round(residentMb(leader.child.pid)),
    leader_peak: Math.round(peakResidentMb(leader.child.pid)),
    standby: Math.round(Math.max(...standbys.map(({ child }) => residentMb(child.pid)))),
    etcd_member: Math.round(Math.max(...scene.etcdPids.map(residentMb))),
    etcd_data: Math.round((await scene.cluster.operator.status()).storeUsedBytes / 2 ** 20),
    simulated_agents: Math.round(scene.agents.pids.reduce((sum, pid) => sum + residentMb(pid), 0)),
  };
  const value = Object.entries(mb).map(([name, size]) => `${name.replace("_", " ")} ${size}`);
  findings.add({ name: "  memory, MB", value: value.join(", ") }, { [`${phase}_mb`]: mb });
}

function addLatencies({ findings }: Run, { short, reader }: Clients, phase: string, since: number): void {
  for (const [key, name, timings] of [
    ["launch", "a launch until TASK_RUNNING", short.launches],
    ["read", "a page", reader.reads],
  ] as const) {
    const summary = summarize(timings.filter(({ startedAt }) => startedAt >= since).map(({ ms }) => ms));
    findings.add({ name: `  ${name}`, value: spread(summary) }, { [`${phase}_${key}_ms`]: summary });
  }
}

/** Adds the leader's longest pauses since the previous call. */
async function addPauses({ findings }: Run, phase: string, leader: MasterProcess): Promise<void> {
  const runtime = await runtimeOf(leader);
  const step = phase === "build" ? undefined : await stepOf(leader);
  const pauses = [
    ...(step === undefined ? [] : [`step ${round(step.ms)} ms (${step.of})`]),
    ...(runtime === undefined
      ? []
      : [`stall ${runtime.longestStallMs} ms`, `collection ${runtime.longestCollectionMs} ms; heap ${runtime.heapMb} of ${runtime.heapLimitMb} MB`]),
  ];
  findings.add({ name: "  the leader's longest", value: pauses.join(", ") || "no answer" }, { [`${phase}_leader`]: { ...runtime, step } });
}

/** Compares the long tasks as the frameworks, the agents and the leader count them. A few short tasks are running too. */
async function addTaskCounts({ scene, findings }: Run, { short, reader }: Clients): Promise<void> {
  const { running, ended } = scene.long;
  const onLeader = (await scene.cluster.operator.status()).tasks["TASK_RUNNING"] ?? 0;
  const onAgents = scene.agents.counts.running;
  findings.add(
    {
      name: "scale: long tasks lost",
      value: `${ended}; with short ones, ${onLeader} run for the leader and ${onAgents} on agents`,
      goal: "0",
      met: ended === 0 && Math.min(onLeader, onAgents) >= running,
    },
    { long_tasks_lost: ended, running_for_leader: onLeader, running_on_agents: onAgents },
  );
  const { failedCalls, failedTasks } = short.framework;
  findings.add(
    { name: "  short tasks", value: `${short.finished} finished, ${failedTasks} dropped; ${failedCalls} calls and ${reader.failures} reads failed` },
    { short_finished: short.finished, short_dropped: failedTasks, failed_calls: failedCalls, failed_reads: reader.failures },
  );
}

async function secondsOf(work: () => Promise<void>): Promise<number> {
  const startedAt = performance.now();
  await work();
  return round((performance.now() - startedAt) / 1_000);
}
