/** Measures the cost per task of a plain process, of a member of a group of three, and of one of many tasks in an executor. */
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { freePorts } from "../../src/cli/dev/free-ports.ts";
import { amounts, connectScheduler, isTerminal, TaskState, type Offer, type SchedulerSession, type TaskStatus } from "../../src/sdk/index.ts";
import type { Benchmark, Line } from "./kit/benchmark.ts";
import { AGENTS, BenchCluster } from "./kit/cluster.ts";
import { kindsOf, PER_GROUP, type Kind } from "./kit/kinds-of-tasks.ts";
import { descendants, processorSecondsOfAll, residentMb } from "./kit/processes.ts";
import { round, spread, summarize, type Summary } from "./kit/samples.ts";
import { helperProcessesMb } from "./kit/helper-processes.ts";

const ROUNDS = 50;
/** The number of tasks that one call launches in the throughput measurement. */
const BATCH_SIZE = 150;
const LIVE = 498;
const GOAL_AGENT_MB = 150;
const GOAL_TASK_MB = 2;
const SETTLE_MS = 20_000;
/** Enough resources for a task of any kind and its executor. */
const RESOURCES_PER_TASK = { cpus: 0.02, mem: 33 };

interface Cost {
  /** From the ACCEPT call to the last TASK_RUNNING update. */
  readonly latency: Summary;
  readonly perSecond: number;
  /** CPU time of the agent and its descendants per task, from launch to termination, in milliseconds. */
  readonly processorMs: number;
  /** Memory of the helper processes per running task, excluding the task's command and the agent. */
  readonly taskMb: number;
  readonly agentMb: number;
}

export const kinds: Benchmark = async (context) => {
  const { build, rounds = ROUNDS, progress } = context;
  await using cluster = await BenchCluster.start(context);
  const [httpPort] = await freePorts(1);
  const agent = await cluster.spawn("agents-process", [join(cluster.directory, AGENTS), cluster.addresses.join(","), "1", String(httpPort)]);
  await cluster.whole(1);

  const live = async (name: string, kind: Kind, perRound: number): Promise<Cost> => {
    await using framework = await Launcher.start(cluster.addresses, kind);
    // Warm-up: the first task starts the executor.
    await framework.life(PER_GROUP);
    const latency: number[] = [];
    for (let n = 0; n < rounds; n += 1) latency.push(await framework.life(perRound));
    progress(`${name}: ${rounds} sequential launches`);
    const [at, before] = [performance.now(), cpuSecondsOf(agent.pid)];
    await framework.life(BATCH_SIZE);
    const perSecond = Math.round((BATCH_SIZE / (performance.now() - at)) * 1_000);
    const processorMs = ((cpuSecondsOf(agent.pid) - before) * 1_000) / BATCH_SIZE;
    await framework.launch(LIVE, false);
    progress(`${name}: ${LIVE} running`);
    await delay(SETTLE_MS);
    return {
      latency: summarize(latency),
      perSecond,
      processorMs,
      taskMb: helperProcessesMb(agent.pid) / LIVE,
      agentMb: round(residentMb(agent.pid)),
    };
  };
  const measure = async (name: string, kind: Kind, perRound = 1): Promise<Cost> => {
    const cost = await live(name, kind, perRound);
    await cluster.tasksEnded();
    return cost;
  };
  const each = kindsOf(build);
  const alone = await measure("process", each.process);
  const group = await measure("group of three", each.group, PER_GROUP);
  const many = await measure("executor", each.executor);
  return {
    report: { task_costs: { process: alone, group_of_three: group, in_executor: many } },
    lines: [
      ...lines("a process", alone, BATCH_SIZE),
      {
        name: "  agent memory with these tasks",
        value: `${alone.agentMb} MB`,
        samples: 1,
        goal: `≤ ${GOAL_AGENT_MB} MB`,
        met: alone.agentMb <= GOAL_AGENT_MB,
      },
      ...lines("one of a group of three", group, BATCH_SIZE, alone),
      ...lines("one of many in an executor", many, BATCH_SIZE, alone),
    ],
    conditions: [
      `kinds: one agent without control groups; ${BATCH_SIZE} tasks launched by one call for throughput and processor time, ` +
        `${LIVE} running tasks for memory, ${SETTLE_MS / 1_000} s after the last one started`,
    ],
  };
};

/** `process` is the cost of a plain process, which the other kinds must not exceed. */
function lines(name: string, cost: Cost, samples: number, process?: Cost): Line[] {
  const [ms, mb] = [cost.processorMs.toFixed(1), cost.taskMb.toFixed(2)];
  const maxMb = process === undefined ? GOAL_TASK_MB : process.taskMb;
  return [
    { name: `task: ${name}, from its launch until it runs`, value: spread(cost.latency), samples: cost.latency.rounds },
    { name: "  complete lifecycles", value: `${cost.perSecond}/s`, samples },
    {
      name: "  processor time on its host",
      value: `${ms} ms`,
      samples,
      ...(process && { goal: `≤ a process (${process.processorMs.toFixed(1)} ms)`, met: cost.processorMs <= process.processorMs }),
    },
    { name: "  memory without its command", value: `${mb} MB`, samples: LIVE, goal: `≤ ${maxMb.toFixed(2)} MB`, met: cost.taskMb <= maxMb },
  ];
}

/** Returns the CPU seconds of the agent and all its descendants, including those that have exited. */
function cpuSecondsOf(agent: number): number {
  return [agent, ...descendants(agent)].reduce((sum, pid) => sum + processorSecondsOfAll(pid), 0);
}

/** Launches tasks of one kind on one agent, and waits for their status updates. */
class Launcher implements AsyncDisposable {
  readonly #session: SchedulerSession;
  readonly #kind: Kind;
  readonly #offers = new Map<string, Offer>();
  readonly #running = new Set<string>();
  readonly #ended = new Set<string>();
  #count = 0;

  private constructor(session: SchedulerSession, kind: Kind) {
    this.#session = session;
    this.#kind = kind;
  }

  static async start(masters: readonly string[], kind: Kind): Promise<Launcher> {
    return new Launcher(await connectScheduler({ masters, framework: { name: "bench" } }), kind);
  }

  /** Resolves once all tasks have terminated, with the milliseconds until the last one was reported running. */
  async life(count: number): Promise<number> {
    const ids = this.#ids(count);
    const ms = await this.#launch(ids, true);
    await this.#until(() => ids.every((id) => this.#ended.has(id)));
    return ms;
  }

  /** Resolves once all tasks are running. */
  async launch(count: number, isShort: boolean): Promise<void> {
    await this.#launch(this.#ids(count), isShort);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#session.teardown({ timeoutMs: 10_000 });
  }

  #ids(count: number): string[] {
    return Array.from({ length: count }, () => `task-${(this.#count += 1)}`);
  }

  async #launch(ids: readonly string[], isShort: boolean): Promise<number> {
    // Resources released by terminated tasks arrive in separate offers.
    const offered = (name: string): number => [...this.#offers.values()].reduce((sum, offer) => sum + (amounts(offer)[name] ?? 0), 0);
    await this.#until(() => offered("cpus") >= ids.length * RESOURCES_PER_TASK.cpus && offered("mem") >= ids.length * RESOURCES_PER_TASK.mem);
    const offers = [...this.#offers.values()];
    this.#offers.clear();
    const at = performance.now();
    await this.#session.accept(offers, this.#kind(ids, offers[0]!, isShort), { refuseSeconds: 0 });
    await this.#until(() => ids.every((each) => this.#running.has(each)));
    return performance.now() - at;
  }

  async #until(done: () => boolean): Promise<void> {
    while (!done()) {
      const { value: event } = await this.#session.events[Symbol.asyncIterator]().next();
      if (event?.type === "offers") for (const offer of event.offers) this.#offers.set(offer.id?.value ?? "", offer);
      else if (event?.type === "rescinded") for (const id of event.offerIds) this.#offers.delete(id);
      else if (event?.type === "update") this.#updated(event.status);
      else if (event === undefined) throw new Error("the framework's session ended");
    }
  }

  #updated(status: TaskStatus): void {
    const id = status.taskId?.value ?? "";
    if (status.state === TaskState.TASK_RUNNING) this.#running.add(id);
    else if (isTerminal(status.state)) {
      if (!this.#running.has(id)) throw new Error(`task ${id} did not run: ${status.message ?? ""}`);
      this.#ended.add(id);
    }
    void this.#session.acknowledge(status);
  }
}
