/** The framework of a drill: small tasks whose life shows what a fault does to tasks, and a launch that shows when it is over. */
import { onAbort, withDeadline } from "../../util/async/abort.ts";
import { compareEpochs, NO_EPOCH, type Epoch } from "../../util/base/epoch.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { DRILL_FRAMEWORK, DRILL_LABEL } from "../../core/model/labels.ts";
import { connectScheduler, type SchedulerOptions, type SchedulerSession } from "../../sdk/scheduler/scheduler.ts";
import { commandTask, taskStateName } from "../../sdk/tasks/tasks.ts";
import { TaskTracker } from "../../sdk/tracker/task-tracker.ts";
import { TrackerDriver } from "../../sdk/tracker/tracker-driver.ts";
import type { TaskChange, TrackedTask } from "../../sdk/tracker/types.ts";
import { TaskState, type Offer, type TaskInfo } from "../../wire/gen/mesos/v1/mesos.ts";
import { CANARY_COMMAND } from "./canary-log.ts";
import { Probes } from "./probes.ts";
import type { TraceHeaders } from "../../sdk/tracing.ts";

export interface CanaryOptions {
  /** Of the drill. The failovers that happen meanwhile name it. */
  readonly id: string;
  readonly masters: readonly string[];
  /** Where masters are remembered. */
  readonly mastersFile?: string | undefined;
  /** File of who this is, or what it shows instead. */
  readonly identity?: string | undefined;
  readonly credentials?: SchedulerOptions["credentials"];
  readonly trace?: TraceHeaders | undefined;
  readonly role: string;
  /** Longest wait for the cluster to take the framework, in milliseconds. */
  readonly timeoutMs: number;
  readonly note: (line: string) => void;
}

export interface Placed {
  readonly taskId: string;
  readonly agentId: string;
  /** When it was told to run, on the scale of `performance.now()`. */
  readonly at: number;
}

/** What is asked of a place. */
export interface Place {
  /** Only on this agent. */
  readonly agentId?: string;
  /** Only by a leader after this one. */
  readonly after?: Epoch;
}

/** A canary that is not running yet. */
interface Request {
  /** Whether it counts towards the even spread over agents. */
  readonly spread: boolean;
  readonly outcome: PromiseWithResolvers<Placed>;
}

/** Filter on what is declined: offers are for others, until one is asked for again. */
const REFUSE_SECONDS = 3_600;
/** A drill that is killed leaves its canaries for so long. */
const FAILOVER_SECONDS = 60;
/** How long an even spread is waited for, and then any place. */
const SPREAD_MS = 3_000;
const PLACING_MS = 30_000;
const TEARDOWN_MS = 10_000;

export class Canaries implements AsyncDisposable {
  readonly #session: SchedulerSession;
  readonly #options: CanaryOptions;
  readonly #tracker = new TaskTracker({ refuseSeconds: REFUSE_SECONDS, suppress: false });
  readonly probes: Probes = new Probes(this.#tracker);
  /** By key in the tracker. */
  readonly #requests = new Map<string, Request>();
  #lastKey = 0;
  /** Canaries that are spread, by agent. */
  readonly #perAgent = new Map<string, number>();
  /** The keys of those among them that are running. */
  readonly #running = new Set<string>();
  /** By task id: resolved when it has ended. */
  readonly #retiring = new Map<string, Omit<PromiseWithResolvers<void>, "promise">>();
  #spreadLimit = Infinity;
  #epoch: Epoch = NO_EPOCH;
  readonly #over: Promise<void>;

  private constructor(session: SchedulerSession, options: CanaryOptions) {
    this.#session = session;
    this.#options = options;
    this.#over = this.#run().catch((error: unknown) => this.#rejectAll(error));
  }

  static async connect(options: CanaryOptions): Promise<Canaries> {
    const session = await connectScheduler({
      masters: options.masters,
      mastersFile: options.mastersFile,
      identity: options.identity,
      credentials: options.credentials,
      trace: options.trace,
      connectTimeoutMs: options.timeoutMs,
      framework: {
        name: DRILL_FRAMEWORK,
        roles: [options.role],
        labels: { [DRILL_LABEL]: options.id },
        failoverTimeoutSeconds: FAILOVER_SECONDS,
        // Without it agents with gpus would offer nothing.
        capabilities: ["GPU_RESOURCES"],
      },
    });
    return new Canaries(session, options);
  }

  get frameworkId(): string {
    return this.#session.frameworkId;
  }

  /** Of the leader that serves this framework. */
  get epoch(): Epoch {
    return this.#epoch;
  }

  /** Launches canaries until `count` are running, spread over so many agents as evenly as there is room. Returns the new ones. */
  async launch(count: number, agents: number, signal: AbortSignal): Promise<Placed[]> {
    this.#spreadLimit = Math.ceil(count / agents);
    const anywhere = setTimeout(() => {
      this.#spreadLimit = Infinity;
      this.#tracker.revive();
    }, SPREAD_MS);
    using deadline = withDeadline(signal, PLACING_MS);
    try {
      return await Promise.all(Array.from({ length: count - this.#running.size }, () => this.#place({}, true, deadline.signal)));
    } catch (error) {
      if (signal.aborted || !deadline.signal.aborted) throw error;
      const running = [...this.#perAgent.values()].reduce((sum, n) => sum + n, 0);
      throw new MesarchError("timed_out", `only ${running} of ${count} test tasks were running within ${PLACING_MS / 1_000} s`, {
        remedy: "Look for free resources with mesarch agent list, lower --canaries, or use another --role.",
      });
    } finally {
      clearTimeout(anywhere);
    }
  }

  /** Launches one more where and when `place` says. Resolves when it runs. */
  async next(place: Place, signal: AbortSignal): Promise<Placed> {
    return this.#place(place, false, signal);
  }

  /** Ends one that is not needed any more. Resolves when it has ended. */
  async retire({ taskId }: Placed, signal: AbortSignal): Promise<void> {
    const task = [...this.#tracker.tasks()].find((each) => each.taskId === taskId);
    if (task === undefined) return;
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const stopListening = onAbort(signal, () => reject(signal.reason));
    this.#retiring.set(taskId, { resolve, reject });
    this.#tracker.kill(task.key, { graceMs: 0 });
    await promise.finally(stopListening);
  }

  /** Tears the framework down: no canary outlives it. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.#session.teardown({ timeoutMs: TEARDOWN_MS }).catch(async (error: unknown) => {
      this.#options.note(
        `the test tasks could not be killed, and will be removed automatically in ${FAILOVER_SECONDS} s: ${(error as Error).message}`,
      );
      await this.#session.close({ timeoutMs: 0 });
    });
    await this.#over;
  }

  async #place(place: Place, spread: boolean, signal: AbortSignal): Promise<Placed> {
    const key = String(++this.#lastKey);
    const request: Request = { spread, outcome: Promise.withResolvers<Placed>() };
    const stopListening = onAbort(signal, () => request.outcome.reject(signal.reason));
    this.#requests.set(key, request);
    const build = ({ offer }: { readonly offer: Offer }): TaskInfo => {
      if (spread) this.#count(offer.agentId?.value ?? "", 1);
      return newCanary();
    };
    const placement = (offer: Offer): boolean => this.#allows(place, spread, offer.agentId?.value ?? "");
    // A later leader offers everything by itself, and asking the present one would take offers from others.
    this.#tracker.add({ key, resources: newCanary().resources, agentId: place.agentId, placement, build }, { revive: place.after === undefined });
    try {
      return await request.outcome.promise;
    } finally {
      stopListening();
      this.#requests.delete(key);
      if (this.#tracker.get(key)?.phase === "waiting") this.#tracker.remove(key);
    }
  }

  async #run(): Promise<void> {
    await new TrackerDriver(this.#session, this.#tracker, {
      onEvent: (event) => void (event.type === "subscribed" && (this.#epoch = event.leader.epoch)),
      onChange: (change) => this.#onChange(change),
      onCallError: (error, call) => void ((call.type === "accept" || call.type === "kill") && this.#rejectAll(error)),
    }).run();
    throw new MesarchError("cancelled", "the framework of the drill was removed");
  }

  #rejectAll(error: unknown): void {
    for (const { outcome } of this.#requests.values()) outcome.reject(error);
    for (const { reject } of this.#retiring.values()) reject(error);
  }

  #allows({ after }: Place, spread: boolean, agentId: string): boolean {
    if (after !== undefined && compareEpochs(this.#epoch, after) <= 0) return false;
    return !spread || (this.#perAgent.get(agentId) ?? 0) < this.#spreadLimit;
  }

  #count(agentId: string, by: 1 | -1): void {
    this.#perAgent.set(agentId, (this.#perAgent.get(agentId) ?? 0) + by);
  }

  #onChange(change: TaskChange): void {
    if (change.type === "orphan") return;
    this.probes.onChange(change);
    const { key, taskId, agentId, status } = change.task;
    const request = this.#requests.get(key);
    if (change.type === "updated" && status?.state === TaskState.TASK_RUNNING) {
      if (request?.spread === true) this.#running.add(key);
      request?.outcome.resolve({ taskId, agentId, at: performance.now() });
    } else if (change.type === "relaunching") {
      if (request === undefined) this.#tracker.remove(key);
      else if (request.spread) this.#count(agentId, -1);
    } else if (change.type === "ended") {
      if (this.#running.delete(key)) this.#count(agentId, -1);
      this.#retiring.get(taskId)?.resolve();
      request?.outcome.reject(notStarted(change.task));
    }
  }
}

function notStarted({ agentId, status }: TrackedTask): MesarchError {
  return new MesarchError("internal", `a test task on agent ${agentId} did not start: ${taskStateName(status?.state)}, ${status?.message ?? ""}`);
}

function newCanary(): TaskInfo {
  return commandTask({ name: "canary", command: CANARY_COMMAND, cpus: 0.01, mem: 16 });
}
