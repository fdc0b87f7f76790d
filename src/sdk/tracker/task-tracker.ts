/** The state machine that every framework needs: desired tasks and events in, changes and calls out. It does no I/O and reads no clock. */
import { Deadlines } from "../../core/deadlines.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { type Offer, type TaskInfo, TaskState, type TaskStatus } from "../../wire/gen/mesos/v1/mesos.ts";
import { idOf, invalidArgument, numberOf, objectOf } from "../arguments.ts";
import type { DeepPartial } from "../messages.ts";
import type { TaskReference } from "../scheduler/calls.ts";
import type { SchedulerEvent } from "../scheduler/events.ts";
import { launchedBy } from "../scheduler/launching.ts";
import { type Demand, demandOf } from "./demand.ts";
import { type BuiltLaunch, OfferPlan } from "./offer-plan.ts";
import type { Allocation } from "./offer-pool.ts";
import { isFinal, isStale, needsAcknowledgement, outcomeOf, showsStart } from "./outcomes.ts";
import type {
  DesiredTask,
  StoredLaunch,
  TaskChange,
  TaskOutcome,
  TaskTrackerOptions,
  TrackedTask,
  TrackerCall,
  TrackerOutput,
  RejectedOffer,
  WaitReason,
} from "./types.ts";
import { WaitingTasks } from "./waiting-tasks.ts";

/** The filter on declined offers while no task waits. Adding a task clears it. */
const IDLE_REFUSE_SECONDS = 3_600;
/** A failover drops a launch once or twice. More drops suggest a broken agent, so they are followed by exponential backoff. */
const IMMEDIATE_RELAUNCHES = 3;
const FIRST_BACKOFF_MS = 250;
const MAX_BACKOFF_MS = 30_000;
const MAX_RETRY_DOUBLINGS = 4;
/** The ids of this many ended launches are remembered, to recognize their late updates. */
const REMEMBERED_IDS = 10_000;
/** The deadline for repeating failed calls. Those of tasks are keyed by a serial number. */
const FAILED_CALLS = "calls";
/** One `take` reconciles at most this many tasks, which keeps it short. */
const RECONCILE_BATCH = 500;
/** Further batches wait until the replies to an implicit reconciliation have paused this long, because it answers most of them. */
const IMPLICIT_PAUSE_MS = 100;

const NO_LAUNCH = { taskId: "", agentId: "", hostname: "", ports: [], hasStarted: false, status: undefined } as const;

interface Entry {
  readonly serial: string;
  task: TrackedTask;
  /** Undefined if the task cannot be launched again. */
  demand: Demand | undefined;
  /** The task was removed or is an orphan: it is killed, and its changes are not reported. */
  isUnwanted?: boolean;
  isBackingOff?: boolean;
  /** The id that `build` last returned. */
  builtId?: string;
  graceMs?: number | undefined;
  retries: number;
  launchError?: unknown;
  /** The terminal update of a retained task. */
  unacknowledged?: TaskStatus;
}

/**
 * Launches each added task once, and follows it until it ends. Run it with a `TrackerDriver`, or pass it every event of a session
 * and carry out what `take` returns.
 *
 *     const tracker = new TaskTracker();
 *     tracker.add(commandTask({ command: "date" }));
 *     await new TrackerDriver(session, tracker, { onChange: console.log }).run({ until: () => tracker.size === 0 });
 */
export class TaskTracker {
  /** Called when `take` may have something new to return. A driver sets it. */
  onOutput: () => void = () => {};
  readonly #options: Required<TaskTrackerOptions>;
  readonly #byKey: Map<string, Entry> = new Map();
  readonly #byTaskId: Map<string, Entry> = new Map();
  readonly #bySerial: Map<string, Entry> = new Map();
  readonly #waiting: WaitingTasks = new WaitingTasks();
  /** Two generations, so that forgetting the older one takes constant time. */
  #endedIds: [Set<string>, Set<string>] = [new Set(), new Set()];
  readonly #deadlines: Deadlines = new Deadlines();
  /** Delays by deadline key. They become deadlines in `take`, which knows the time. */
  readonly #delays: Map<string, number> = new Map();
  readonly #toReconcile: Set<Entry> = new Set();
  /** The earliest time for a batch while more than one is left. Undefined: the next `take` starts a pause. */
  #nextBatchAt: number | undefined = -Infinity;
  #changes: TaskChange[] = [];
  #calls: TrackerCall[] = [];
  #failedCalls: TrackerCall[] = [];
  #isConnected: boolean = true;
  /** `filtered`: some resources were declined since the last revive, perhaps by an earlier process. */
  #offers: "open" | "filtered" | "suppressed" = "filtered";
  #wantsOffers: boolean = false;
  /** Ports are assigned in rotation, so that a port is not reused while clients may still know it. */
  #nextPort: number = 0;
  #serial: number = 0;

  constructor(options: TaskTrackerOptions = {}) {
    const { refuseSeconds = 5, suppress = true, orphans = "ignore", retainEnded = false, retryMs = 15_000 } = objectOf("options", options);
    if (!["ignore", "report", "kill"].includes(orphans)) throw invalidArgument("orphans", "ignore, report or kill", orphans);
    const durations = { refuseSeconds: numberOf("refuseSeconds", refuseSeconds), retryMs: Math.max(1, numberOf("retryMs", retryMs)) };
    this.#options = { suppress, orphans, retainEnded, ...durations };
  }

  /** The number of tasks that were added or adopted, and have not ended or are retained. */
  get size(): number {
    return this.#byKey.size;
  }

  /** The number of tasks that wait for an offer. */
  get waiting(): number {
    return this.#waiting.size;
  }

  get(key: string): TrackedTask | undefined {
    return this.#byKey.get(key)?.task;
  }

  *tasks(): IterableIterator<TrackedTask> {
    for (const { task } of this.#byKey.values()) yield task;
  }

  /**
   * Adds a task to launch, and returns its key. The key of a `TaskInfo` is its task id. Throws "conflict" if the key is in use.
   *
   * @param options.revive false: do not ask for the offers that were declined before.
   */
  add(task: DesiredTask | DeepPartial<TaskInfo>, options: { readonly revive?: boolean } = {}): string {
    const demand = demandOf(task);
    this.#register({ key: demand.desired.key, phase: "waiting", attempt: 0, ...NO_LAUNCH }, demand);
    this.#waiting.add(demand);
    if (options.revive !== false || this.#offers === "suppressed") this.revive();
    return demand.desired.key;
  }

  /**
   * Follows a task that an earlier process launched, and reconciles it. Adopt all stored tasks before you pass the first event.
   * With only a key, the task is never launched again.
   */
  adopt(task: DesiredTask | string, launch: StoredLaunch): void {
    const demand = typeof task === "string" ? undefined : demandOf(task);
    const { agentId = "", hostname = "", ports = [], attempt = 1, hasStarted = false } = objectOf("launch", launch);
    const taskId = idOf("task", launch.taskId);
    const known = this.#byTaskId.get(taskId);
    if (known !== undefined && known.isUnwanted !== true) throw new MesarchError("conflict", `task ${taskId} is already tracked`);
    const key = demand?.desired.key ?? (task as string);
    const phase = known?.task.phase ?? "launched";
    const entry = this.#register({ key, phase, attempt, taskId, agentId, hostname, ports, hasStarted, status: undefined }, demand);
    if (known !== undefined) this.#forget(known);
    this.#byTaskId.set(taskId, entry);
    this.#check(entry);
    this.onOutput();
  }

  /** Kills a task, and repeats the kill until the task has ended. A waiting task ends immediately. An unknown key is ignored. */
  kill(key: string, options: { readonly graceMs?: number | undefined } = {}): void {
    const entry = this.#byKey.get(key);
    if (entry !== undefined) this.#kill(entry, options.graceMs === undefined ? undefined : numberOf("graceMs", options.graceMs));
    this.onOutput();
  }

  /** Kills a task if it is live, and reports nothing more about it. Its key can be used again immediately. */
  remove(key: string): void {
    const entry = this.#byKey.get(key);
    if (entry === undefined) return;
    this.#byKey.delete(key);
    entry.isUnwanted = true;
    if (entry.unacknowledged !== undefined) this.#acknowledge(entry.unacknowledged);
    if (entry.task.phase === "ended") this.#forget(entry);
    else this.#kill(entry, entry.graceMs);
    this.onOutput();
  }

  /** Asks for declined offers again. Call it when a placement function would now accept an agent that it rejected. */
  revive(): void {
    this.#wantsOffers = true;
    this.onOutput();
  }

  /** The last offers that did not fit a waiting task: one for each of up to 20 agents. Offers for other roles are left out. */
  rejectedOffers(key: string): RejectedOffer[] {
    const entry = this.#byKey.get(key);
    return entry?.task.phase === "waiting" ? this.#waiting.rejectedOffers(entry.demand!) : [];
  }

  /** Returns undefined if the task is not waiting. */
  whyWaiting(key: string): WaitReason | undefined {
    const entry = this.#byKey.get(key);
    if (entry?.task.phase !== "waiting") return undefined;
    const reason = this.#waiting.reason(entry.demand!);
    if (!this.#isConnected) return { ...reason, code: "disconnected", message: "the framework is not connected to a leader" };
    if (entry.isBackingOff !== true) return reason;
    return { ...reason, code: "backoff", message: `${entry.task.attempt} launches did not start; the next one is delayed` };
  }

  handle(event: SchedulerEvent): void {
    if (event.type === "offers") for (const offer of event.offers) this.#useOffer(offer);
    else if (event.type === "update") this.#update(event.status);
    else if (event.type === "subscribed") this.#subscribed();
    else if (event.type === "disconnected") this.#isConnected = false;
    else return;
    this.onOutput();
  }

  /** Reports that a call was rejected or timed out. */
  callFailed(call: TrackerCall, error: unknown): void {
    if (call.type === "accept") {
      // An earlier transmission may have taken effect, so only reconciliation can tell what became of the tasks.
      for (const taskId of launchedBy({ accept: { offerIds: [], operations: [...call.operations] } })) {
        const entry = this.#byTaskId.get(taskId);
        if (entry === undefined || entry.task.status !== undefined) continue;
        entry.launchError = error;
        this.#check(entry);
      }
      this.#calls.push({ type: "decline", offerId: call.offerId, refuseSeconds: this.#options.refuseSeconds });
    } else if (call.type === "decline" || call.type === "revive" || (call.type === "reconcile" && call.tasks.length === 0)) {
      // Kills and explicit reconciliations have their own deadlines, and unacknowledged updates are redelivered.
      if (this.#failedCalls.push(call) === 1) this.#delays.set(FAILED_CALLS, this.#options.retryMs);
    }
    this.onOutput();
  }

  /**
   * Returns the changes and calls since the last `take`.
   *
   * @param now monotonic milliseconds.
   */
  take(now: number): TrackerOutput {
    if (this.#isConnected) {
      this.#setDeadlines(now);
      for (let key = this.#deadlines.takeDue(now); key !== undefined; key = this.#deadlines.takeDue(now)) this.#due(key);
      this.#reconcile(now);
      this.#setDeadlines(now);
    }
    this.#regulateOffers();
    const output = { changes: this.#changes, calls: this.#calls, wakeAt: this.#isConnected ? this.#wakeAt(now) : undefined };
    [this.#changes, this.#calls] = [[], []];
    return output;
  }

  #wakeAt(now: number): number | undefined {
    const deadline = this.#deadlines.next();
    if (this.#toReconcile.size === 0) return deadline;
    return Math.min(deadline ?? Infinity, this.#toReconcile.size > RECONCILE_BATCH ? Math.max(now, this.#nextBatchAt!) : now);
  }

  #register(task: TrackedTask, demand: Demand | undefined): Entry {
    if (this.#byKey.has(idOf("task", task.key))) {
      throw new MesarchError("conflict", `a task with the key ${task.key} is already tracked`, {
        remedy: "Use another key, or remove that task first.",
      });
    }
    const entry = this.#newEntry(task, demand);
    this.#byKey.set(task.key, entry);
    return entry;
  }

  #newEntry(task: TrackedTask, demand: Demand | undefined): Entry {
    const entry = { serial: String(++this.#serial), task, demand, retries: 0 };
    this.#bySerial.set(entry.serial, entry);
    return entry;
  }

  #subscribed(): void {
    this.#isConnected = true;
    // The offers of the previous subscription are gone.
    this.#failedCalls = this.#failedCalls.filter(({ type }) => type === "revive");
    this.#repeatFailedCalls();
    if (this.#options.orphans !== "ignore") {
      this.#calls.push({ type: "reconcile", tasks: [] });
      this.#nextBatchAt = undefined;
    }
    // A launch, a kill or an update without a uuid may have been lost with the connection.
    for (const entry of this.#byTaskId.values()) {
      entry.retries = 0;
      if (entry.task.phase !== "ended" && !this.#toReconcile.has(entry)) this.#check(entry);
    }
  }

  #useOffer(offer: Offer): void {
    const offerId = offer.id?.value ?? "";
    if (this.#offers === "open") this.#offers = "filtered";
    if (this.#waiting.size === 0) return void this.#calls.push({ type: "decline", offerId, refuseSeconds: IDLE_REFUSE_SECONDS });
    const plan: OfferPlan = new OfferPlan(offer, this.#nextPort);
    try {
      this.#waiting.place(plan, (demand, allocation) => this.#launch(plan, demand, allocation));
    } finally {
      // Even if a placement function throws, the tasks that were placed before it must be launched.
      this.#answerOffer(offerId, plan);
    }
  }

  #answerOffer(offerId: string, plan: OfferPlan): void {
    this.#nextPort = plan.pool.nextPort;
    const refuseSeconds = plan.refuseSeconds(this.#options.refuseSeconds);
    if (plan.planned.length === 0) this.#calls.push({ type: "decline", offerId, refuseSeconds });
    else this.#calls.push({ type: "accept", offerId, operations: plan.operations, refuseSeconds });
  }

  #launch(plan: OfferPlan, demand: Demand, allocation: Allocation): void {
    const entry = this.#byKey.get(demand.desired.key)!;
    const attempt = entry.task.attempt + 1;
    let built: BuiltLaunch;
    let taskId: string;
    try {
      built = plan.build(demand, allocation, attempt);
      taskId = this.#newTaskId(entry, built.task.taskId?.value || entry.task.key, attempt);
    } catch (error) {
      plan.buildFailed(demand);
      entry.launchError = error;
      return this.#end(entry, "never_started", undefined);
    }
    built.task.taskId = { value: taskId };
    built.task.name ??= entry.task.key;
    const { agentId, hostname = "" } = plan.offer;
    entry.task = { ...entry.task, phase: "launched", attempt, taskId, agentId: agentId?.value ?? "", hostname, ports: allocation.ports };
    this.#byTaskId.set(taskId, entry);
    plan.add(demand, allocation, built, entry.task);
    this.#report(entry, { type: "launched", task: entry.task });
  }

  /** Never reuses a known id, because an update of the earlier launch could be mistaken for one of the new launch. */
  #newTaskId(entry: Entry, builtId: string, attempt: number): string {
    const isUsed = (id: string): boolean => this.#byTaskId.has(id) || this.#hasEnded(id);
    const isRepeated = builtId === entry.builtId || isUsed(builtId);
    entry.builtId = builtId;
    if (!isRepeated) return builtId;
    let suffix = Math.max(2, attempt);
    while (isUsed(`${builtId}.attempt-${suffix}`)) suffix += 1;
    return `${builtId}.attempt-${suffix}`;
  }

  #update(status: TaskStatus): void {
    const taskId = status.taskId?.value ?? "";
    const entry = this.#byTaskId.get(taskId);
    if (entry === undefined) {
      if (!isFinal(status) && !this.#hasEnded(taskId)) this.#orphan(taskId, status);
    } else if (entry.task.phase !== "ended") {
      if (this.#nextBatchAt !== -Infinity && this.#toReconcile.has(entry)) this.#nextBatchAt = undefined;
      if (isFinal(status)) this.#finalUpdate(entry, status);
      else this.#liveUpdate(entry, status);
    }
    const isRetained = entry?.task.phase === "ended" && this.#byTaskId.has(taskId);
    if (isRetained && isFinal(status) && needsAcknowledgement(status)) entry.unacknowledged = status;
    else this.#acknowledge(status);
  }

  #liveUpdate(entry: Entry, status: TaskStatus): void {
    entry.launchError = undefined;
    if (entry.task.phase !== "killing") {
      this.#cancelChecks(entry);
      // If the launch never reached the master, no update follows when the agent returns.
      if (status.state === TaskState.TASK_UNREACHABLE) this.#scheduleCheck(entry);
      else entry.retries = 0;
    }
    if (isStale(entry.task.status, status)) return;
    entry.task = withStatus(entry.task, status);
    this.#report(entry, { type: "updated", task: entry.task, status });
  }

  #finalUpdate(entry: Entry, status: TaskStatus): void {
    entry.task = withStatus(entry.task, status);
    const outcome = outcomeOf(entry.task, status);
    const { demand, task } = entry;
    const policy = demand === undefined || task.phase === "killing" ? "never" : (demand.desired.relaunch ?? "never_started");
    const isDropped = outcome === "never_started" && status.state === TaskState.TASK_DROPPED;
    const isUnconfirmed = outcome === "unknown" && !task.hasStarted;
    if (policy === "never" || !(isDropped || (isUnconfirmed && policy === "unconfirmed"))) return this.#end(entry, outcome, status);
    this.#report(entry, { type: "relaunching", task, status });
    this.#forgetLaunch(entry);
    entry.task = { ...task, phase: "waiting", ...NO_LAUNCH };
    entry.launchError = undefined;
    entry.retries = 0;
    if (task.attempt <= IMMEDIATE_RELAUNCHES) return this.#enqueue(entry);
    entry.isBackingOff = true;
    this.#delays.set(entry.serial, Math.min(MAX_BACKOFF_MS, FIRST_BACKOFF_MS * 2 ** (task.attempt - IMMEDIATE_RELAUNCHES - 1)));
  }

  #enqueue(entry: Entry): void {
    entry.isBackingOff = false;
    this.#waiting.add(entry.demand!);
    this.#wantsOffers = true;
  }

  #orphan(taskId: string, status: TaskStatus): void {
    const { orphans } = this.#options;
    if (orphans !== "ignore") this.#changes.push({ type: "orphan", status });
    if (orphans !== "kill") return;
    const entry = this.#newEntry(withStatus({ key: "", phase: "launched", attempt: 1, ...NO_LAUNCH, taskId }, status), undefined);
    entry.isUnwanted = true;
    this.#byTaskId.set(taskId, entry);
    this.#kill(entry, undefined);
  }

  #kill(entry: Entry, graceMs: number | undefined): void {
    const { phase } = entry.task;
    if (phase === "ended" || (phase === "killing" && (graceMs === undefined || graceMs === entry.graceMs))) return;
    if (phase === "waiting") {
      this.#waiting.delete(entry.demand!);
      return this.#end(entry, "never_started", undefined);
    }
    entry.graceMs = graceMs;
    entry.retries = 0;
    entry.task = { ...entry.task, phase: "killing" };
    if (phase === "launched") this.#report(entry, { type: "killing", task: entry.task });
    this.#check(entry);
  }

  #end(entry: Entry, outcome: TaskOutcome, status: TaskStatus | undefined): void {
    entry.task = { ...entry.task, phase: "ended" };
    this.#report(entry, { type: "ended", task: entry.task, outcome, status, error: entry.launchError });
    this.#cancelChecks(entry);
    if (!this.#options.retainEnded || entry.isUnwanted === true) this.#forget(entry);
  }

  #forget(entry: Entry): void {
    this.#forgetLaunch(entry);
    this.#bySerial.delete(entry.serial);
    if (entry.isUnwanted !== true) this.#byKey.delete(entry.task.key);
  }

  #forgetLaunch(entry: Entry): void {
    this.#cancelChecks(entry);
    if (!this.#byTaskId.delete(entry.task.taskId)) return;
    const [recent] = this.#endedIds;
    if (recent.add(entry.task.taskId).size >= REMEMBERED_IDS) this.#endedIds = [new Set(), recent];
  }

  #hasEnded(taskId: string): boolean {
    return this.#endedIds.some((ids) => ids.has(taskId));
  }

  /** Kills or reconciles a launched task, and does so again later unless an update settles the question. */
  #check(entry: Entry): void {
    const { phase, taskId } = entry.task;
    if (phase !== "killing") return void this.#toReconcile.add(entry);
    this.#calls.push({ type: "kill", taskId, graceMs: entry.graceMs });
    this.#scheduleCheck(entry);
  }

  #scheduleCheck(entry: Entry): void {
    this.#deadlines.clear(entry.serial);
    this.#delays.set(entry.serial, this.#options.retryMs * 2 ** Math.min(entry.retries, MAX_RETRY_DOUBLINGS));
  }

  #cancelChecks(entry: Entry): void {
    this.#toReconcile.delete(entry);
    this.#delays.delete(entry.serial);
    this.#deadlines.clear(entry.serial);
  }

  #setDeadlines(now: number): void {
    for (const [key, delayMs] of this.#delays) this.#deadlines.set(key, now + delayMs);
    this.#delays.clear();
  }

  #due(key: string): void {
    const entry = this.#bySerial.get(key);
    if (entry === undefined) return this.#repeatFailedCalls();
    if (entry.task.phase === "waiting") return this.#enqueue(entry);
    entry.retries += 1;
    this.#check(entry);
  }

  #repeatFailedCalls(): void {
    for (const call of this.#failedCalls.splice(0)) {
      if (call.type !== "revive") this.#calls.push(call);
      else if (this.#offers !== "suppressed") [this.#offers, this.#wantsOffers] = ["filtered", true];
    }
  }

  #reconcile(now: number): void {
    this.#nextBatchAt ??= now + IMPLICIT_PAUSE_MS;
    const isLast = this.#toReconcile.size <= RECONCILE_BATCH;
    if (isLast) this.#nextBatchAt = -Infinity;
    if (this.#toReconcile.size === 0 || now < this.#nextBatchAt) return;
    if (this.#nextBatchAt !== -Infinity) this.#nextBatchAt = now + IMPLICIT_PAUSE_MS;
    const tasks: TaskReference[] = [];
    for (const entry of this.#toReconcile.values().take(RECONCILE_BATCH)) {
      tasks.push({ taskId: entry.task.taskId, agentId: entry.task.agentId || undefined });
      this.#toReconcile.delete(entry);
      this.#scheduleCheck(entry);
    }
    this.#calls.push({ type: "reconcile", tasks });
  }

  #regulateOffers(): void {
    if (this.#waiting.size > 0) {
      if (this.#wantsOffers && this.#offers !== "open") {
        this.#offers = "open";
        this.#calls.push({ type: "revive" });
      }
    } else if (this.#options.suppress && this.#offers !== "suppressed") {
      this.#offers = "suppressed";
      this.#calls.push({ type: "suppress" });
    }
    this.#wantsOffers = false;
  }

  #acknowledge(status: TaskStatus): void {
    if (needsAcknowledgement(status)) this.#calls.push({ type: "acknowledge", status });
  }

  #report(entry: Entry, change: TaskChange): void {
    if (entry.isUnwanted !== true) this.#changes.push(change);
  }
}

function withStatus(task: TrackedTask, status: TaskStatus): TrackedTask {
  return { ...task, status, agentId: task.agentId || (status.agentId?.value ?? ""), hasStarted: task.hasStarted || showsStart(status) };
}
