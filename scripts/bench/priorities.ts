/** A cluster that batch tasks keep full: how long other tasks wait for room, and what making room costs. */
import { setTimeout as delay } from "node:timers/promises";
import {
  commandTask,
  connectScheduler,
  type Priority,
  type TaskChange,
  TaskState,
  TaskTracker,
  TrackerDriver,
  wasPreempted,
} from "../../src/sdk/index.ts";
import { batchLatency } from "./kit/batch-latency.ts";
import type { BenchmarkContext, Findings } from "./kit/benchmark.ts";
import { BenchCluster } from "./kit/cluster.ts";
import { round, spread, summarize } from "./kit/samples.ts";
import { Simulated } from "./kit/simulated.ts";

const AGENTS = 1_000;
const CPUS = 8;
const ROUNDS = 20;
const BATCH_SECONDS = { min: 20, max: 60 } as const;
/** Batch tasks that wait beyond those that fit. */
const BACKLOG = 100;
const TIMEOUT_MS = 300_000;
const GOALS = { startMs: 1_000, usedPercent: 90 } as const;

/** Keeps more tasks of one cpu than fit, and counts their work in cpu milliseconds. */
class BatchLoad {
  readonly tracker: TaskTracker = new TaskTracker();
  readonly startedAt: Map<string, number> = new Map();
  preempted: number = 0;
  lostMs: number = 0;
  #endedMs: number = 0;
  #serial: number = 0;

  get workMs(): number {
    const now = performance.now();
    return this.startedAt.values().reduce((sum, at) => sum + now - at, this.#endedMs);
  }

  add(): void {
    const { min, max } = BATCH_SECONDS;
    // Multiples of the golden ratio spread the durations evenly, and are the same in every run.
    const seconds = min + (max - min) * ((++this.#serial * 0.618034) % 1);
    this.tracker.add(commandTask({ id: `batch-${this.#serial}`, command: `sleep ${seconds.toFixed(2)}`, cpus: 1, mem: 1_024, priority: "batch" }), {
      revive: false,
    });
  }

  onChange(change: TaskChange): void {
    if (change.type === "updated" && change.status.state === TaskState.TASK_RUNNING) this.startedAt.set(change.task.key, performance.now());
    if (change.type !== "ended") return;
    const ranMs = performance.now() - (this.startedAt.get(change.task.key) ?? performance.now());
    this.startedAt.delete(change.task.key);
    this.#endedMs += ranMs;
    this.add();
    if (!wasPreempted(change.status)) return;
    this.preempted += 1;
    this.lostMs += ranMs;
  }
}

/** Starts one task at a time. They keep running, so each needs new room. */
class Claimant {
  readonly tracker: TaskTracker = new TaskTracker();
  cpus: number = 0;

  /** Returns the milliseconds until each task ran. */
  async start(count: number, cpus: number, priority: Priority): Promise<number[]> {
    const waits: number[] = [];
    while (waits.length < count) {
      const addedAt = performance.now();
      const key = this.tracker.add(commandTask({ command: "serve", cpus, mem: cpus * 1_024, priority }));
      while (this.tracker.get(key)?.status?.state !== TaskState.TASK_RUNNING) {
        if (performance.now() > addedAt + TIMEOUT_MS) throw new Error(`a ${priority} task of ${cpus} cpus did not start`);
        await delay(5);
      }
      waits.push(performance.now() - addedAt);
      this.cpus += cpus;
    }
    return waits;
  }
}

async function drive(cluster: BenchCluster, role: string, tracker: TaskTracker, onChange: (change: TaskChange) => void): Promise<AsyncDisposable> {
  const session = await connectScheduler({ masters: cluster.addresses, framework: { name: role, roles: [role] } });
  const running = new TrackerDriver(session, tracker, { onChange }).run();
  // A failure is reported when the framework is disposed of.
  running.catch(() => {});
  return { [Symbol.asyncDispose]: () => session.close().then(() => running) };
}

export async function priorities(context: BenchmarkContext): Promise<Findings> {
  const [full, latency] = [await fullCluster(context), await batchLatency(context)];
  return {
    report: { ...full.report, ...latency.report },
    lines: [...full.lines, ...latency.lines],
    conditions: [...full.conditions, ...latency.conditions],
  };
}

async function fullCluster(context: BenchmarkContext): Promise<Findings> {
  const { progress, agents: [size = AGENTS] = [] } = context;
  const rounds = Math.min(context.rounds ?? ROUNDS, Math.ceil(size / 5));
  await using cluster = await BenchCluster.start(context);
  const agents = await Simulated.start(cluster, size, { resources: `cpus:${CPUS};mem:${2 * CPUS * 1_024}` });
  await agents.confirmed(progress);
  const [batch, claimant] = [new BatchLoad(), new Claimant()];
  await using stack = new AsyncDisposableStack();
  stack.use(await drive(cluster, "batch", batch.tracker, (change) => batch.onChange(change)));
  stack.use(await drive(cluster, "prod", claimant.tracker, () => {}));
  for (let i = 0; i < size * CPUS + BACKLOG; i++) batch.add();
  batch.tracker.revive();
  await agents.until(
    ({ launches }) => launches >= size * CPUS,
    progress,
    () => `${agents.counts.launches} batch tasks launched`,
  );
  progress("waiting until batch tasks begin to end");
  await delay(BATCH_SECONDS.min * 1_000);

  const shares: number[] = [];
  stack.use(setInterval(() => shares.push((batch.startedAt.size + claimant.cpus) / (size * CPUS)), 100));
  const workBefore = batch.workMs;
  progress("starting tasks that preempt");
  const instance = summarize(await claimant.start(rounds, 2, "normal"));
  const whole = summarize(await claimant.start(rounds, CPUS, "normal"));
  progress("starting a task that waits for a whole agent");
  const waitSeconds = round((await claimant.start(1, CPUS, "batch"))[0]! / 1_000);
  const usedPercent = round((100 * shares.reduce((sum, share) => sum + share)) / shares.length);
  const lostPercent = Number(((100 * batch.lostMs) / (batch.workMs - workBefore)).toFixed(2));
  return {
    report: { priorities: { agents: size, instance, whole, waitSeconds, usedPercent, lostPercent, preempted: batch.preempted } },
    lines: [
      {
        name: "priorities: an instance of 2 cpus runs after",
        value: spread(instance),
        samples: rounds,
        goal: `≤ ${GOALS.startMs} ms`,
        met: instance.max <= GOALS.startMs,
      },
      { name: "  a task for a whole agent, with preemption", value: spread(whole) },
      { name: "  the same without preemption", value: `${waitSeconds} s` },
      {
        name: "priorities: cpus in use",
        value: `${usedPercent} %`,
        samples: shares.length,
        goal: `≥ ${GOALS.usedPercent} %`,
        met: usedPercent >= GOALS.usedPercent,
      },
      { name: "  batch work lost to preemption", value: `${lostPercent} %, in ${batch.preempted} tasks` },
    ],
    conditions: [
      `priorities: ${size} simulated agents of ${CPUS} cpus, full of batch tasks of 1 cpu that last ${BATCH_SECONDS.min} to ${BATCH_SECONDS.max} s and exit immediately when killed`,
      "priorities: a wait lasts from adding the task to a task tracker, as the services framework does, until TASK_RUNNING",
    ],
  };
}
