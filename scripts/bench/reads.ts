/**
 * Reads the whole state of a large cluster as JSON over HTTP while the leader is under load. Measures the duration of a read, the
 * leader's longest step, and the effect on task throughput.
 */
import { setTimeout as delay } from "node:timers/promises";
import type { Response_GetState } from "../../src/wire/gen/mesos/v1/master/master.ts";
import type { Benchmark } from "./kit/benchmark.ts";
import { BenchCluster, type MasterProcess } from "./kit/cluster.ts";
import { AGENTS, loadLargeCluster, longestStep, TASKS } from "./kit/large-cluster.ts";
import { residentMb } from "./kit/processes.ts";
import { percentile, round } from "./kit/samples.ts";

const ROUNDS = 3;
/** Concurrent readers, which all get the same response. */
const READERS = 4;
const BASELINE_MS = 10_000;
const GOAL_STEP_MS = 20;
const SAMPLE_INTERVAL_MS = 100;

export const reads: Benchmark = async (context) => {
  const { rounds = ROUNDS, progress } = context;
  await using cluster = await BenchCluster.start(context);
  await using load = await loadLargeCluster(cluster, progress);
  const { short } = load;

  const leader = await cluster.leader();
  /** Returns the number of short tasks completed per second during `work`. */
  const throughputDuring = async (work: () => Promise<unknown>): Promise<number> => {
    const [ended, at] = [short.ended, performance.now()];
    await work();
    return Math.round((short.ended - ended) / ((performance.now() - at) / 1_000));
  };
  await longestStep(leader);
  const alone = await throughputDuring(() => delay(BASELINE_MS));
  const baselineStep = await longestStep(leader);
  const baselineMb = residentMb(leader.child.pid);
  const seconds: number[] = [];
  let [mb, peakMb, reading] = [0, baselineMb, true];
  const sampling = (async () => {
    for (; reading; await delay(SAMPLE_INTERVAL_MS)) peakMb = Math.max(peakMb, residentMb(leader.child.pid));
  })();
  const beside = await throughputDuring(async () => {
    while (seconds.length < rounds * READERS) {
      const responses = await Promise.all(Array.from({ length: READERS }, () => readState(leader)));
      seconds.push(...responses.map((response) => response.seconds));
      // Parse only after all reads have ended: a reader is disconnected if this process is busy for too long.
      for (const text of new Set(responses.map((response) => response.text))) mb = checkedMb(text);
      progress(`${seconds.length / READERS} of ${rounds}  ${seconds.at(-1)!.toFixed(2)} s`);
    }
  });
  reading = false;
  await sampling;
  const step = await longestStep(leader);
  return {
    report: {
      read_state_s: percentile(seconds, 0.5),
      read_state_mb: round(mb),
      read_state_longest_step_ms: { alone: round(baselineStep.ms), beside: round(step.ms) },
      read_state_grows_mb: round(peakMb - baselineMb),
      read_state_lives_per_s: { alone, beside },
    },
    lines: [
      {
        name: "reads: the leader's longest step during reads",
        value: `${step.ms.toFixed(1)} ms, ${step.of} (without reads ${baselineStep.ms.toFixed(1)} ms, ${baselineStep.of})`,
        samples: rounds,
        goal: `≤ ${GOAL_STEP_MS} ms`,
        met: step.ms <= GOAL_STEP_MS,
      },
      { name: `  GET_STATE, ${READERS} at the same time`, value: `${percentile(seconds, 0.5).toFixed(1)} s, ${Math.round(mb)} MB each` },
      { name: "  the leader's memory grows by", value: `${Math.round(peakMb - baselineMb)} MB` },
      { name: "  short tasks completed per second", value: `${beside} (without reads ${alone})` },
    ],
    conditions: [
      `reads: ${AGENTS} simulated agents, ${TASKS} running tasks, and a stream of short tasks; steps in processor time; readers on the same machine`,
    ],
  };
};

async function readState({ httpPort, child }: MasterProcess): Promise<{ seconds: number; text: string }> {
  const at = performance.now();
  const response = await fetch(`http://127.0.0.1:${httpPort}/api/v1`, {
    method: "POST",
    headers: { "content-type": "application/json", accept: "application/json" },
    body: JSON.stringify({ type: "GET_STATE" }),
  });
  const text = await response.text().catch((cause: unknown) => {
    throw new Error(`the GET_STATE response was interrupted; the end of the master's log:\n${child.logTail()}`, { cause });
  });
  if (!response.ok) throw new Error(`GET_STATE: ${response.status} ${text}`);
  return { seconds: (performance.now() - at) / 1_000, text };
}

/** Returns the size of the response in MB. Throws if agents or tasks are missing from it. */
function checkedMb(text: string): number {
  const { get_state } = JSON.parse(text) as { get_state: { get_tasks: Response_GetState["getTasks"]; get_agents: Response_GetState["getAgents"] } };
  const [agents, tasks] = [get_state.get_agents!.agents.length, get_state.get_tasks!.tasks.length];
  if (agents !== AGENTS || tasks < TASKS) throw new Error(`GET_STATE has ${agents} agents and ${tasks} tasks`);
  return Buffer.byteLength(text) / 1e6;
}
