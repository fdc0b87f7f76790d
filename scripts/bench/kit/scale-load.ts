/** The clients of a large cluster: frameworks that fill it, a framework that launches short tasks, and an operator that reads pages. */
import { setTimeout as delay } from "node:timers/promises";
import {
  commandTask,
  connectScheduler,
  fits,
  isTerminal,
  type Offer,
  type OperatorClient,
  type SchedulerSession,
  TaskState,
  type TaskStatus,
} from "../../../src/sdk/index.ts";
import { LONG_ROLE, TASKS_PER_AGENT } from "../processes/preloaded.ts";
import type { BenchCluster } from "./cluster.ts";

const SHORT_ROLE = "short";
/** Long tasks use up their reservation, so their frameworks get an offer only when one ends. One short task fits the other. */
export const AGENT_RESOURCES: string = `cpus(${LONG_ROLE}):${TASKS_PER_AGENT};mem(${LONG_ROLE}):${TASKS_PER_AGENT * 1024};cpus(${SHORT_ROLE}):1;mem(${SHORT_ROLE}):1024`;
export const PAGE_ROWS = 100;

const CALL_TIMEOUT_MS = 120_000;
const TICK_MS = 5;
const READ_PAUSE_MS = 100;

export interface LongTask {
  readonly taskId: string;
  readonly agentId: string;
  readonly frameworkId: string;
}

/** Keeps its offers until it is asked to launch, and acknowledges every update. */
export class HoldingFramework implements AsyncDisposable {
  readonly #name: string;
  readonly #session: SchedulerSession;
  readonly #following: Promise<void>;
  /** An iterator that stays at the oldest offer, so that taking one does not scan the deleted entries. */
  #oldest: Iterator<Offer, undefined> | undefined;
  readonly #offers = new Map<string, Offer>();
  #isRetired = false;
  launched = 0;
  failedCalls = 0;
  /** Tasks that ended in any state but TASK_FINISHED. */
  failedTasks = 0;
  onUpdate: (status: TaskStatus) => void = () => {};
  onOffer: (offer: Offer) => void = () => {};

  private constructor(name: string, session: SchedulerSession) {
    this.#name = name;
    this.#session = session;
    this.#following = this.#follow().catch((error: unknown) => console.error(`framework ${name} failed: ${String(error)}`));
  }

  static async start(cluster: BenchCluster, name: string, role: string): Promise<HoldingFramework> {
    const [masters, identity] = [cluster.addresses, cluster.identity("framework")];
    const framework = { id: name, name, roles: [role], failoverTimeoutSeconds: 3600 };
    return new HoldingFramework(name, await connectScheduler({ masters, identity, framework, timeoutMs: CALL_TIMEOUT_MS, maxPendingCalls: 100_000 }));
  }

  get offers(): number {
    return this.#offers.size;
  }

  /** The returned map gains each agent with its next offer, and the time of that offer. This replaces `onOffer`. */
  timeFirstOffers(): ReadonlyMap<string, number> {
    const times = new Map<string, number>();
    this.onOffer = ({ agentId }) => {
      if (agentId?.value !== undefined && !times.has(agentId.value)) times.set(agentId.value, performance.now());
    };
    return times;
  }

  /** Fills the oldest offer with tasks, and returns their ids. */
  launch(command: string): string[] {
    const offer = (this.#oldest ??= this.#offers.values()).next().value;
    if (offer === undefined) {
      this.#oldest = undefined;
      return [];
    }
    return this.launchOn(offer, command);
  }

  launchOn(offer: Offer, command: string): string[] {
    this.#offers.delete(offer.id?.value ?? "");
    const template = commandTask({ command, cpus: 1, mem: 1024 });
    const ids = Array.from({ length: fits(offer, template) }, () => `${this.#name}-${(this.launched += 1)}`);
    const tasks = ids.map((value) => ({ ...template, taskId: { value } }));
    this.#count(this.#session.launch(offer, tasks, { refuseSeconds: 0 }));
    return ids;
  }

  kill(taskId: string): void {
    this.#count(this.#session.kill(taskId));
  }

  /** Leaves its offers, and all later ones, to other frameworks. */
  retire(): void {
    this.#isRetired = true;
    this.#count(this.#session.suppress());
    this.#count(this.#session.decline([...this.#offers.values()]));
    this.#offers.clear();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#session.close({ timeoutMs: 0 });
    await this.#following;
  }

  async #follow(): Promise<void> {
    for await (const event of this.#session.events) {
      if (event.type === "offers") for (const offer of event.offers) this.#hold(offer);
      else if (event.type === "rescinded") for (const id of event.offerIds) this.#offers.delete(id);
      if (this.#isRetired && this.#offers.size > 0) this.retire();
      if (event.type !== "update") continue;
      const { status } = event;
      if (isTerminal(status.state) && status.state !== TaskState.TASK_FINISHED) this.failedTasks += 1;
      this.onUpdate(status);
      if ((status.uuid?.length ?? 0) > 0) this.#count(this.#session.acknowledge(status));
    }
  }

  #hold(offer: Offer): void {
    this.#offers.set(offer.id?.value ?? "", offer);
    this.onOffer(offer);
  }

  #count(call: Promise<void>): void {
    call.catch(() => (this.failedCalls += 1));
  }
}

/** An operation that succeeded. Times are from `performance.now()`. */
export interface Timing {
  readonly startedAt: number;
  readonly ms: number;
}

/** Launches short tasks at a fixed rate, whatever the latency of earlier ones. */
export class ShortTasks implements AsyncDisposable {
  readonly framework: HoldingFramework;
  /** From each ACCEPT until its TASK_RUNNING arrived. */
  readonly launches: Timing[] = [];
  finished = 0;
  readonly #launchedAt = new Map<string, number>();
  #timer: NodeJS.Timeout | undefined;

  private constructor(framework: HoldingFramework) {
    this.framework = framework;
    framework.onUpdate = ({ taskId, state }) => {
      if (state === TaskState.TASK_FINISHED) this.finished += 1;
      const id = taskId?.value ?? "";
      const startedAt = this.#launchedAt.get(id);
      this.#launchedAt.delete(id);
      if (startedAt !== undefined && state === TaskState.TASK_RUNNING) this.launches.push({ startedAt, ms: performance.now() - startedAt });
    };
  }

  static async start(cluster: BenchCluster): Promise<ShortTasks> {
    return new ShortTasks(await HoldingFramework.start(cluster, "short", SHORT_ROLE));
  }

  /** A launch that is due while the framework has no offer is skipped. */
  run(perSecond: number): void {
    this.pause();
    let dueAt = performance.now();
    this.#timer = setInterval(() => {
      for (const now = performance.now(); dueAt <= now; dueAt += 1_000 / perSecond) {
        for (const id of this.framework.launch("sleep 0.1")) this.#launchedAt.set(id, now);
      }
    }, TICK_MS);
  }

  pause(): void {
    clearInterval(this.#timer);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.pause();
    await this.framework[Symbol.asyncDispose]();
  }
}

/** Yields once for each page that it has read, of tasks and of agents in turn. A list starts over after its last page. */
export async function* pagesOf(operator: OperatorClient): AsyncGenerator<void, never> {
  const query = { limit: PAGE_ROWS };
  const options = { timeoutMs: CALL_TIMEOUT_MS };
  const lists = [() => operator.searchTasks(query, options), () => operator.searchAgents(query, options)];
  const cursors = lists.map((list) => list());
  for (let turn = 0; ; turn = (turn + 1) % lists.length) {
    if ((await cursors[turn]!.next()).done === true) cursors[turn] = lists[turn]!();
    else yield;
  }
}

/** Reads pages with a pause between them, until it is disposed. */
export class PageReader implements Disposable {
  readonly reads: Timing[] = [];
  failures = 0;
  readonly #stop = new AbortController();

  constructor(operator: OperatorClient) {
    void this.#read(operator);
  }

  [Symbol.dispose](): void {
    this.#stop.abort();
  }

  async #read(operator: OperatorClient): Promise<void> {
    let pages = pagesOf(operator);
    while (!this.#stop.signal.aborted) {
      const startedAt = performance.now();
      try {
        await pages.next();
        this.reads.push({ startedAt, ms: performance.now() - startedAt });
      } catch {
        this.failures += 1;
        pages = pagesOf(operator);
      }
      await delay(READ_PAUSE_MS);
    }
  }
}
