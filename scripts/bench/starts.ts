/** How soon a task's command runs after the agent was told to start it, and what that costs, beside a bare `setsid sh`. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ControlGroups } from "../../src/containers/cgroups/control-groups.ts";
import { ProcessContainers } from "../../src/containers/process-containers.ts";
import type { Benchmark } from "./benchmark.ts";
import { processorSecondsOfAll } from "./processes.ts";
import { spread, summarize } from "./samples.ts";
import { Words } from "./words.ts";

const ROUNDS = 200;
const GOAL_TIMES = 5;
const GOAL_COST = 3;

export const starts: Benchmark = async ({ rounds = ROUNDS, progress }) => {
  await using stack = new AsyncDisposableStack();
  const directory = await mkdtemp(join(tmpdir(), "mesarch-bench-starts-"));
  stack.defer(() => rm(directory, { recursive: true, force: true }));
  const controlGroups = await ControlGroups.open(`mesarch-bench-${process.pid}`);
  const containers = stack.use(await ProcessContainers.open({ directory: join(directory, "runs"), controlGroups }));
  const ends = new Map<string, () => void>();
  containers.watch((runId, { kind }) => void (kind === "exited" && ends.get(runId)?.()));

  // What each command does first is to say a word here.
  const pipe = join(directory, "pipe");
  using words = new Words(pipe);
  const say = `echo > ${pipe}`;

  const bare = async (): Promise<void> => {
    const child = spawn("setsid", ["sh", "-c", say], { stdio: "ignore" });
    await once(child, "exit");
  };
  const task = async (round: number): Promise<void> => {
    const runId = (round + 1).toString(16).padStart(32, "0");
    const over = new Promise<void>((resolve) => ends.set(runId, resolve));
    await containers.start({
      runId,
      command: { shell: true, value: say },
      environment: {},
      sandbox: join(directory, runId),
      limits: { cpus: 0.1, memoryBytes: 2 ** 26 },
    });
    await over;
    await containers.remove(runId);
  };

  /** Milliseconds to the first instruction, and of processor time with all that was started, for each. */
  const measure = async (name: string, start: (round: number) => Promise<void>): Promise<{ latency: number[]; cost: number }> => {
    const latency: number[] = [];
    // A monitor waits for its task, and this process for the monitor.
    const before = processorSecondsOfAll(process.pid);
    for (let round = 0; round < rounds; round += 1) {
      const at = performance.now();
      const [saidAt] = await Promise.all([words.next(), start(round)]);
      latency.push(saidAt - at);
      if (round % 50 === 49) progress(`${name}: ${round + 1} of ${rounds}`);
    }
    return { latency, cost: ((processorSecondsOfAll(process.pid) - before) * 1_000) / rounds };
  };
  const alone = await measure("bare", bare);
  const ours = await measure("task", task);
  const [first, word] = [summarize(alone.latency), summarize(ours.latency)];
  return {
    report: { start_ms: word, start_bare_ms: first, start_cost_ms: ours.cost, start_bare_cost_ms: alone.cost },
    lines: [
      {
        name: "start: order to the command's first instruction",
        value: spread(word),
        samples: rounds,
        goal: `p50 ≤ ${GOAL_TIMES} x bare`,
        met: word.p50 <= GOAL_TIMES * first.p50,
      },
      { name: "  setsid without an agent", value: spread(first) },
      {
        name: "  processor time of a task, start to removal",
        value: `${ours.cost.toFixed(1)} ms`,
        goal: `≤ ${GOAL_COST} x bare (${alone.cost.toFixed(1)} ms)`,
        met: ours.cost <= GOAL_COST * alone.cost,
      },
    ],
    conditions: [`start: one at a time, ${controlGroups === undefined ? "without" : "with"} control groups`],
  };
};
