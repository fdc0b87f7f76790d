/** Measures the latency and CPU cost of starting a task's command on an agent, against a bare `setsid sh`. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ControlGroups } from "../../src/agent/containers/cgroups/control-groups.ts";
import { ProcessContainers } from "../../src/agent/containers/process-containers.ts";
import type { Benchmark } from "./kit/benchmark.ts";
import { processorSecondsOfAll } from "./kit/processes.ts";
import { spread, summarize } from "./kit/samples.ts";
import { StartPipe } from "./kit/start-pipe.ts";

const ROUNDS = 200;
const GOAL_LATENCY_RATIO = 5;
const GOAL_COST_RATIO = 3;

export const starts: Benchmark = async ({ rounds = ROUNDS, progress }) => {
  await using stack = new AsyncDisposableStack();
  const directory = await mkdtemp(join(tmpdir(), "mesarch-bench-starts-"));
  stack.defer(() => rm(directory, { recursive: true, force: true }));
  const controlGroups = await ControlGroups.open(`mesarch-bench-${process.pid}`);
  const containers = stack.use(await ProcessContainers.open({ directory: join(directory, "runs"), controlGroups }));
  const ends = new Map<string, () => void>();
  containers.watch((runId, { kind }) => void (kind === "exited" && ends.get(runId)?.()));

  // Each command first writes to this pipe, to signal that it has started.
  const pipe = join(directory, "pipe");
  using startPipe = new StartPipe(pipe);
  const signalCommand = `echo > ${pipe}`;

  const bare = async (): Promise<void> => {
    const child = spawn("setsid", ["sh", "-c", signalCommand], { stdio: "ignore" });
    await once(child, "exit");
  };
  const task = async (round: number): Promise<void> => {
    const runId = (round + 1).toString(16).padStart(32, "0");
    const exited = new Promise<void>((resolve) => ends.set(runId, resolve));
    await containers.start({
      runId,
      command: { shell: true, value: signalCommand },
      environment: {},
      sandbox: join(directory, runId),
      limits: { cpus: 0.1, memoryBytes: 2 ** 26 },
    });
    await exited;
    await containers.remove(runId);
  };

  /** Returns each start's latency to the first instruction, and the mean CPU time including child processes, in milliseconds. */
  const measure = async (name: string, start: (round: number) => Promise<void>): Promise<{ latency: number[]; cost: number }> => {
    const latency: number[] = [];
    // The CPU time of tasks is included, because a monitor waits for its task and this process waits for the monitor.
    const before = processorSecondsOfAll(process.pid);
    for (let round = 0; round < rounds; round += 1) {
      const at = performance.now();
      const [startedAt] = await Promise.all([startPipe.next(), start(round)]);
      latency.push(startedAt - at);
      if (round % 50 === 49) progress(`${name}: ${round + 1} of ${rounds}`);
    }
    return { latency, cost: ((processorSecondsOfAll(process.pid) - before) * 1_000) / rounds };
  };
  const baseline = await measure("bare", bare);
  const ours = await measure("task", task);
  const [bareLatency, taskLatency] = [summarize(baseline.latency), summarize(ours.latency)];
  return {
    report: { start_ms: taskLatency, start_bare_ms: bareLatency, start_cost_ms: ours.cost, start_bare_cost_ms: baseline.cost },
    lines: [
      {
        name: "start: launch to the command's first instruction",
        value: spread(taskLatency),
        samples: rounds,
        goal: `p50 ≤ ${GOAL_LATENCY_RATIO} x bare`,
        met: taskLatency.p50 <= GOAL_LATENCY_RATIO * bareLatency.p50,
      },
      { name: "  setsid without an agent", value: spread(bareLatency) },
      {
        name: "  processor time of a task, start to removal",
        value: `${ours.cost.toFixed(1)} ms`,
        goal: `≤ ${GOAL_COST_RATIO} x bare (${baseline.cost.toFixed(1)} ms)`,
        met: ours.cost <= GOAL_COST_RATIO * baseline.cost,
      },
    ],
    conditions: [`start: one at a time, ${controlGroups === undefined ? "without" : "with"} control groups`],
  };
};
