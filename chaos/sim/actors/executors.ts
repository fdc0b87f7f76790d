/**
 * Simulated custom executors: processes that run several tasks, connect to the current agent on their host, and outlive it.
 * They obey every event without deduplication, so a task that is delivered twice runs twice.
 *
 * Half of the frameworks also use custom executors and task groups (I33, I34). Some executors exit, stay silent, send everything late or
 * twice, or disconnect. Only its framework may terminate a healthy one (I35).
 */
import type { ExecutorSessions, Peer } from "../../../src/api/agent/executor-sessions.ts";
import { ANONYMOUS } from "../../../src/core/model/access/caller.ts";
import { Call, Call_Type as CallType, type Event, Event_Type as EventType } from "../../../src/wire/gen/mesos/v1/executor/executor.ts";
import { type TaskInfo, TaskState, TaskStatus, TaskStatus_Source as Source } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import type { Chance } from "../world/chance.ts";
import type { Schedule, SimProcess } from "../world/virtual-time.ts";
import { lengthOf } from "./workload.ts";

/** The executor API of an agent process. */
export interface ExecutorEndpoint {
  readonly process: SimProcess;
  readonly sessions: ExecutorSessions;
  /** Whether the agent has undelivered events for the executor of this run. */
  readonly hasPendingEvents: (runId: string) => boolean;
}

export interface ExecutorWorld {
  readonly run: string;
  readonly time: Schedule;
  readonly chance: Chance;
  /** Decides whether and when the executor disconnects from its stream. */
  readonly disconnectChance: Chance;
  readonly framework: string;
  readonly executor: string;
  readonly endpoint: () => ExecutorEndpoint | undefined;
  /** Records the start of a task, as a witness does. Returns a function that records its end. */
  readonly began: (task: string) => (status: number, signal?: string) => void;
  /** Ends the process. */
  readonly exit: (status: number) => void;
  /** Whether the executor may misbehave. */
  readonly mayFail: boolean;
}

/** Executors are not authenticated. */
const PEER: Peer = { caller: ANONYMOUS, isLocal: true };
/** The latency of the loopback network. */
const LATENCY_MS = 1;
const BEGIN_MS = 50;
/** The maximum backoff that the agent suggests. */
const BACKOFF_MS = 2_000;
/** The probabilities that an executor crashes, never subscribes, delays its updates, or sends them twice. */
const FAULTS = { dies: 0.1, mute: 0.05, late: 0.1, repeats: 0.2 } as const;
const LIFE_MS = 20_000;
const LATE_MS = 3_000;
/** The probability that a healthy executor disconnects from its stream for a while. */
const DISCONNECTS = 0.4;
const DISCONNECTED_MS = 90_000;
/** The probability that an executor exits when it has been idle for `IDLE_MS`. */
const EXITS_WHEN_IDLE = 0.5;
const IDLE_MS = 5_000;
/** The exit status of an executor that fails independently of its tasks. */
const FAILED = 1;
const TERMINATED = 143;

export class SimExecutor {
  readonly #world: ExecutorWorld;
  readonly #running = new Map<string, (status: number, signal?: string) => void>();
  /** Tasks for which the agent has not yet acknowledged any update. */
  readonly #unacknowledgedTasks = new Map<string, TaskInfo>();
  /** Not acknowledged, oldest first, by uuid. */
  readonly #updates = new Map<string, TaskStatus>();
  readonly #lateMs: number;
  readonly #repeats: boolean;
  readonly #exitsWhenIdle: boolean;
  #alive = true;
  #exitsWith = TERMINATED;
  #subscribed = false;
  /** Closes the connection. */
  #hangUp = (): void => {};
  /** Closes the connection and reconnects. */
  #reconnect = (): void => {};
  #busyAt = 0;
  /** The agent process from which the executor stays disconnected, and until when. */
  #avoided: SimProcess | undefined;
  #avoidedUntil = 0;

  constructor(world: ExecutorWorld) {
    const { chance, disconnectChance, mayFail } = world;
    this.#world = world;
    const has = (fault: keyof typeof FAULTS): boolean => chance.happens(FAULTS[fault]) && mayFail;
    const [dies, neverSubscribes] = [has("dies"), has("mute")];
    this.#lateMs = has("late") ? LATE_MS : 0;
    this.#repeats = has("repeats");
    this.#exitsWhenIdle = chance.happens(EXITS_WHEN_IDLE);
    if (dies) this.#after(chance.between(0, 2) * LIFE_MS, () => this.#exit(FAILED));
    if (!neverSubscribes) this.#after(chance.tailed(BEGIN_MS), () => this.#subscribe());
    if (disconnectChance.happens(DISCONNECTS) && mayFail) this.#after(disconnectChance.between(0, 0.5) * LIFE_MS, () => this.#disconnect());
  }

  /** The ids of the running tasks. */
  get running(): readonly string[] {
    return [...this.#running.keys()];
  }

  /** Called when the process has ended, which ends all of its tasks. `isLost` means that its host went down. */
  died(isLost: boolean): void {
    this.#alive = false;
    this.#hangUp();
    for (const end of this.#running.values()) end(isLost ? -1 : this.#exitsWith);
    this.#running.clear();
  }

  #exit(status: number): void {
    this.#exitsWith = status;
    this.#world.exit(status);
  }

  #subscribe(): void {
    const endpoint = this.#world.endpoint();
    if (endpoint === undefined || this.#avoids(endpoint)) return this.#subscribeLater();
    const { process, sessions } = endpoint;
    let open = true;
    const closed = (): void => {
      if (!open) return;
      open = false;
      forget();
      this.#subscribed = false;
      this.#hangUp();
      this.#hangUp = () => {};
      this.#subscribeLater();
    };
    this.#reconnect = closed;
    const forget = process.onDeath(() => this.#after(LATENCY_MS, closed));
    const unacknowledgedUpdates = [...this.#updates.values()].map((status) => ({ status }));
    const call = this.#call({
      type: CallType.SUBSCRIBE,
      subscribe: { unacknowledgedTasks: [...this.#unacknowledgedTasks.values()], unacknowledgedUpdates },
    });
    this.#send(process, () => {
      const end = sessions.subscribe(
        call,
        {
          event: (event) => this.#receive(() => open && this.#onEvent(event)),
          close: (refusal) => this.#receive(() => (refusal !== undefined && refusal.code < 500 ? this.#exit(FAILED) : closed())),
          abort: () => this.#receive(closed),
        },
        PEER,
      );
      this.#hangUp = () => this.#send(process, end);
      if (!this.#alive) this.#hangUp();
    });
  }

  /** Disconnects on purpose: the API does not require an executor to stay subscribed. */
  #disconnect(): void {
    if (!this.#subscribed) return;
    this.#avoided = this.#world.endpoint()?.process;
    this.#avoidedUntil = this.#world.time.now + DISCONNECTED_MS;
    this.#reconnect();
  }

  /** The executor reconnects when it has an update or the agent has an event for it. Otherwise it would be killed with all of its tasks. */
  #avoids({ process, hasPendingEvents }: ExecutorEndpoint): boolean {
    const { run, time } = this.#world;
    return process === this.#avoided && time.now < this.#avoidedUntil && this.#updates.size === 0 && !hasPendingEvents(run);
  }

  #subscribeLater(): void {
    this.#after(this.#world.chance.between(0, BACKOFF_MS), () => this.#subscribe());
  }

  #onEvent({ type, launch, launchGroup, kill, acknowledged, message }: Event): void {
    if (type === EventType.SUBSCRIBED) this.#onSubscribed();
    else if (type === EventType.LAUNCH) this.#launch(launch!.task!);
    else if (type === EventType.LAUNCH_GROUP) for (const task of launchGroup!.taskGroup!.tasks) this.#launch(task);
    else if (type === EventType.KILL) this.#after(LATENCY_MS, () => this.#end(kill!.taskId!.value!, TaskState.TASK_KILLED, TERMINATED, "TERM"));
    else if (type === EventType.SHUTDOWN) this.#exit(TERMINATED);
    else if (type === EventType.MESSAGE) this.#answer(Buffer.from(message!.data!).toString());
    else if (type === EventType.ACKNOWLEDGED) {
      this.#unacknowledgedTasks.delete(acknowledged!.taskId?.value ?? "");
      this.#updates.delete(hex(acknowledged!.uuid));
      this.#exitWhenIdle();
    }
  }

  #launch(task: TaskInfo): void {
    const id = task.taskId!.value!;
    this.#running.set(id, this.#world.began(id));
    this.#unacknowledgedTasks.set(id, task);
    this.#busyAt = this.#world.time.now;
    this.#update(id, TaskState.TASK_RUNNING);
    const ms = lengthOf(task.command?.value ?? Buffer.from(task.data ?? []).toString());
    if (ms !== undefined) this.#after(ms, () => this.#end(id, TaskState.TASK_FINISHED, 0));
  }

  #end(id: string, state: TaskState, status: number, signal?: string): void {
    const end = this.#running.get(id);
    if (end === undefined) return;
    this.#running.delete(id);
    end(status, signal);
    this.#update(id, state);
  }

  #update(task: string, state: TaskState): void {
    const { chance, executor, time } = this.#world;
    const uuid = Buffer.from(chance.random.hex(16), "hex");
    const common = { taskId: { value: task }, executorId: { value: executor }, source: Source.SOURCE_EXECUTOR };
    const status = TaskStatus.fromPartial({ ...common, state, uuid, timestamp: time.now / 1_000 });
    this.#updates.set(hex(uuid), status);
    const send = (): void => this.#sendUpdate(status);
    if (this.#lateMs === 0) send();
    else this.#after(this.#lateMs, send);
    if (this.#repeats) this.#after(chance.between(0, 2_000), send);
  }

  /** The reply includes the executor's name, so that the sender can verify that the right executor received the message. */
  #answer(text: string): void {
    const endpoint = this.#world.endpoint();
    if (endpoint === undefined) return;
    const data = Buffer.from(`${this.#world.framework}/${this.#world.executor}: ${text}`);
    this.#send(endpoint.process, () => void endpoint.sessions.call(this.#call({ type: CallType.MESSAGE, message: { data } }), PEER));
  }

  /** Resends the updates, because those created while SUBSCRIBE was in flight were not part of it. */
  #onSubscribed(): void {
    this.#subscribed = true;
    for (const status of this.#updates.values()) this.#sendUpdate(status);
  }

  /** An update that cannot be sent now is sent with the next SUBSCRIBE, or right after it. */
  #sendUpdate(status: TaskStatus): void {
    const endpoint = this.#world.endpoint();
    if (!this.#subscribed || endpoint === undefined) return;
    this.#send(endpoint.process, () => {
      void endpoint.sessions.call(this.#call({ type: CallType.UPDATE, update: { status } }), PEER).then(({ code }) => {
        if (code !== 202) this.#receive(() => this.#reconnect());
      });
    });
  }

  #exitWhenIdle(): void {
    const { time } = this.#world;
    if (!this.#exitsWhenIdle) return;
    this.#after(IDLE_MS, () => {
      const isIdle = this.#running.size + this.#unacknowledgedTasks.size + this.#updates.size === 0 && time.now >= this.#busyAt + IDLE_MS;
      if (isIdle) this.#exit(0);
    });
  }

  #call(call: Parameters<typeof Call.fromPartial>[0]): Call {
    const { framework, executor } = this.#world;
    return Call.fromPartial({ ...call, frameworkId: { value: framework }, executorId: { value: executor } });
  }

  #send(process: SimProcess, action: () => void): void {
    this.#world.time.afterInOrder(LATENCY_MS, () => process.deliver(action));
  }

  #receive(action: () => void): void {
    this.#world.time.afterInOrder(LATENCY_MS, () => this.#alive && action());
  }

  #after(ms: number, action: () => void): void {
    this.#world.time.after(ms, () => this.#alive && action());
  }
}

function hex(bytes: Uint8Array | undefined): string {
  return Buffer.from(bytes ?? []).toString("hex");
}
