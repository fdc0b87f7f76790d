/** The clients of a large cluster: frameworks that fill it, a framework that launches short tasks, and an operator that reads pages. */
import { setTimeout as delay } from "node:timers/promises";
import {
  type Campaign,
  campaign,
  commandTask,
  fits,
  isTerminal,
  type Offer,
  type OperatorClient,
  type SchedulerSession,
  type TaskInfo,
  TaskState,
  type TaskStatus,
} from "../../../src/sdk/index.ts";
import { assert } from "../../../src/util/base/assert.ts";
import { FIRST_PORT, LONG_ROLE, PORTS, TASKS_PER_AGENT } from "../processes/preloaded.ts";
import type { BenchCluster } from "./cluster.ts";

const SHORT_ROLE = "short";
/** Long tasks use up their reservation, so their frameworks get an offer only when one ends. One short task fits the other. */
export const AGENT_RESOURCES: string =
  `cpus(${LONG_ROLE}):${TASKS_PER_AGENT};mem(${LONG_ROLE}):${TASKS_PER_AGENT * 1024};ports(${LONG_ROLE}):[${FIRST_PORT}-${FIRST_PORT + PORTS - 1}];` +
  `cpus(${SHORT_ROLE}):1;mem(${SHORT_ROLE}):1024`;
export const PAGE_ROWS = 100;
export const CALL_TIMEOUT_MS = 120_000;

const SHORT_TASK = commandTask({ command: "sleep 0.1", cpus: 1, mem: 1024 });
const TICK_MS = 5;
const READ_PAUSE_MS = 100;

export interface LongTask {
  readonly taskId: string;
  readonly agentId: string;
  readonly frameworkId: string;
}

/** Returns the tasks that fill an offer. `launched` counts the earlier tasks of the framework. */
export type FillOffer = (offer: Offer, launched: number) => TaskInfo[];

/**
 * Keeps its offers until it is asked to launch, and acknowledges every update. Like the built-in frameworks it has a store, so a secured
 * cluster encrypts its tasks.
 */
export class HoldingFramework implements AsyncDisposable {
  readonly #campaign: Campaign;
  readonly #fill: FillOffer;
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

  private constructor(name: string, instance: Campaign, session: SchedulerSession, fill: FillOffer) {
    this.#campaign = instance;
    this.#fill = fill;
    this.#session = session;
    this.#following = this.#follow().catch((error: unknown) => console.error(`framework ${name} failed: ${String(error)}`));
  }

  static async start(cluster: BenchCluster, name: string, role: string, fill: FillOffer): Promise<HoldingFramework> {
    const [masters, identity] = [cluster.addresses, cluster.identity("framework")];
    const framework = { id: name, name, roles: [role], failoverTimeoutSeconds: 3600 };
    const instance = campaign({ masters, identity, framework, timeoutMs: CALL_TIMEOUT_MS, maxPendingCalls: 100_000 });
    const term = await instance[Symbol.asyncIterator]().next();
    assert(term.done !== true, "only the framework closes its campaign");
    return new HoldingFramework(name, instance, term.value.session, fill);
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
  launch(): string[] {
    const offer = (this.#oldest ??= this.#offers.values()).next().value;
    if (offer === undefined) {
      this.#oldest = undefined;
      return [];
    }
    return this.launchOn(offer);
  }

  launchOn(offer: Offer): string[] {
    this.#offers.delete(offer.id?.value ?? "");
    const tasks = this.#fill(offer, this.launched);
    this.launched += tasks.length;
    this.#count(this.#session.launch(offer, tasks, { refuseSeconds: 0 }));
    return tasks.map(({ taskId }) => taskId!.value!);
  }

  kill(taskId: string): void {
    this.#count(this.#session.kill(taskId));
  }

  reconcile(): void {
    this.#count(this.#session.reconcile());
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
    await this.#campaign.close();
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
    const fill: FillOffer = (offer, launched) =>
      Array.from({ length: fits(offer, SHORT_TASK) }, (_, index) => ({ ...SHORT_TASK, taskId: { value: `short-${launched + index}` } }));
    return new ShortTasks(await HoldingFramework.start(cluster, "short", SHORT_ROLE, fill));
  }

  /** A launch that is due while the framework has no offer is skipped. */
  run(perSecond: number): void {
    this.pause();
    let dueAt = performance.now();
    this.#timer = setInterval(() => {
      for (const now = performance.now(); dueAt <= now; dueAt += 1_000 / perSecond) {
        for (const id of this.framework.launch()) this.#launchedAt.set(id, now);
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
