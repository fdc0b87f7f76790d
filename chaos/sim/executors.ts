/**
 * Custom executors as frameworks write them: processes that run several tasks, speak to whatever agent answers on their
 * host, and outlive it. They do what they are told without a doubt, so that a task given twice runs twice.
 */
import type { ExecutorSessions, Peer } from "../../src/api/executor-sessions.ts";
import { ANONYMOUS } from "../../src/model/caller.ts";
import { Call, Call_Type as CallType, type Event, Event_Type as EventType } from "../../src/wire/gen/mesos/v1/executor/executor.ts";
import { type TaskInfo, TaskState, TaskStatus, TaskStatus_Source as Source } from "../../src/wire/gen/mesos/v1/mesos.ts";
import type { Chance } from "./chance.ts";
import type { Schedule, SimProcess } from "./virtual-time.ts";
import { lengthOf } from "./workload.ts";

/** Where an agent process answers executors. */
export interface ExecutorDoor {
  readonly process: SimProcess;
  readonly sessions: ExecutorSessions;
  /** Whether the agent has something to say to the executor of this run that it has not heard. */
  readonly isWanted: (runId: string) => boolean;
}

export interface ExecutorWorld {
  readonly run: string;
  readonly time: Schedule;
  readonly chance: Chance;
  /** For when it leaves its stream. */
  readonly moods: Chance;
  readonly framework: string;
  readonly executor: string;
  readonly door: () => ExecutorDoor | undefined;
  /** Tells of a task like a witness would. Returns what tells of its end. */
  readonly began: (task: string) => (status: number, signal?: string) => void;
  /** Ends the process. */
  readonly exit: (status: number) => void;
  /** Whether it may be badly written. */
  readonly mayFail: boolean;
}

/** Nobody asks who they are. */
const PEER: Peer = { caller: ANONYMOUS, isFromHere: true };
/** The host's own network. */
const SAY_MS = 1;
const BEGIN_MS = 50;
/** As the agent proposes. */
const BACKOFF_MS = 2_000;
/** How often one ends without a reason, never says a word, says everything late, says everything twice. */
const FAULTS = { dies: 0.1, mute: 0.05, late: 0.1, repeats: 0.2 } as const;
const LIFE_MS = 20_000;
const LATE_MS = 3_000;
/** How many leave their stream for a while, and are well. */
const STRAYS = 0.4;
const AWAY_MS = 90_000;
/** Some end when they had nothing to do for a while. */
const LEAVES = 0.5;
const IDLE_MS = 5_000;
/** Of a process that ended for no reason that its tasks have. */
const FAILED = 1;
const TERMINATED = 143;

export class SimExecutor {
  readonly #world: ExecutorWorld;
  readonly #running = new Map<string, (status: number, signal?: string) => void>();
  /** Of which the agent has acknowledged nothing yet. */
  readonly #given = new Map<string, TaskInfo>();
  /** Not acknowledged, oldest first, by uuid. */
  readonly #updates = new Map<string, TaskStatus>();
  readonly #lateMs: number;
  readonly #repeats: boolean;
  readonly #leaves: boolean;
  #alive = true;
  #exitsWith = TERMINATED;
  #subscribed = false;
  /** Ends the connection. */
  #hangUp = (): void => {};
  /** Ends it, and begins another one. */
  #leave = (): void => {};
  #busyAt = 0;
  /** The agent's process that it does not listen to, and until when. */
  #avoided: SimProcess | undefined;
  #avoidedUntil = 0;

  constructor(world: ExecutorWorld) {
    const { chance, moods, mayFail } = world;
    this.#world = world;
    const has = (fault: keyof typeof FAULTS): boolean => chance.happens(FAULTS[fault]) && mayFail;
    const [dies, mute] = [has("dies"), has("mute")];
    this.#lateMs = has("late") ? LATE_MS : 0;
    this.#repeats = has("repeats");
    this.#leaves = chance.happens(LEAVES);
    if (dies) this.#after(chance.between(0, 2) * LIFE_MS, () => this.#exit(FAILED));
    if (!mute) this.#after(chance.tailed(BEGIN_MS), () => this.#subscribe());
    if (moods.happens(STRAYS) && mayFail) this.#after(moods.between(0, 0.5) * LIFE_MS, () => this.#stray());
  }

  /** Tasks that run in it, by their ids. */
  get running(): readonly string[] {
    return [...this.#running.keys()];
  }

  /** Its process has ended, and all tasks with it; `isLost`: with its host. */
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
    const door = this.#world.door();
    if (door === undefined || this.#avoids(door)) return this.#later();
    const { process, sessions } = door;
    let open = true;
    const closed = (): void => {
      if (!open) return;
      open = false;
      forget();
      this.#subscribed = false;
      this.#hangUp();
      this.#hangUp = () => {};
      this.#later();
    };
    this.#leave = closed;
    const forget = process.onDeath(() => this.#after(SAY_MS, closed));
    const unacknowledgedUpdates = [...this.#updates.values()].map((status) => ({ status }));
    const call = this.#call({ type: CallType.SUBSCRIBE, subscribe: { unacknowledgedTasks: [...this.#given.values()], unacknowledgedUpdates } });
    this.#say(process, () => {
      const end = sessions.subscribe(
        call,
        {
          event: (event) => this.#hear(() => open && this.#heard(event)),
          close: (refusal) => this.#hear(() => (refusal !== undefined && refusal.code < 500 ? this.#exit(FAILED) : closed())),
          abort: () => this.#hear(closed),
        },
        PEER,
      );
      this.#hangUp = () => this.#say(process, end);
      if (!this.#alive) this.#hangUp();
    });
  }

  /** Nobody told it to listen for ever. */
  #stray(): void {
    if (!this.#subscribed) return;
    this.#avoided = this.#world.door()?.process;
    this.#avoidedUntil = this.#world.time.now + AWAY_MS;
    this.#leave();
  }

  /** It comes back when it has something to say, and when it is wanted: whoever does not is ended with all of its tasks. */
  #avoids({ process, isWanted }: ExecutorDoor): boolean {
    const { run, time } = this.#world;
    return process === this.#avoided && time.now < this.#avoidedUntil && this.#updates.size === 0 && !isWanted(run);
  }

  #later(): void {
    this.#after(this.#world.chance.between(0, BACKOFF_MS), () => this.#subscribe());
  }

  #heard({ type, launch, launchGroup, kill, acknowledged, message }: Event): void {
    if (type === EventType.SUBSCRIBED) this.#began();
    else if (type === EventType.LAUNCH) this.#launch(launch!.task!);
    else if (type === EventType.LAUNCH_GROUP) for (const task of launchGroup!.taskGroup!.tasks) this.#launch(task);
    else if (type === EventType.KILL) this.#after(SAY_MS, () => this.#end(kill!.taskId!.value!, TaskState.TASK_KILLED, TERMINATED, "TERM"));
    else if (type === EventType.SHUTDOWN) this.#exit(TERMINATED);
    else if (type === EventType.MESSAGE) this.#answer(Buffer.from(message!.data!).toString());
    else if (type === EventType.ACKNOWLEDGED) {
      this.#given.delete(acknowledged!.taskId?.value ?? "");
      this.#updates.delete(hex(acknowledged!.uuid));
      this.#leaveWhenIdle();
    }
  }

  #launch(task: TaskInfo): void {
    const id = task.taskId!.value!;
    this.#running.set(id, this.#world.began(id));
    this.#given.set(id, task);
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
    const tell = (): void => this.#tell(status);
    if (this.#lateMs === 0) tell();
    else this.#after(this.#lateMs, tell);
    if (this.#repeats) this.#after(chance.between(0, 2_000), tell);
  }

  /** With its own name, so that whoever asked knows whether it was meant. */
  #answer(text: string): void {
    const door = this.#world.door();
    if (door === undefined) return;
    const data = Buffer.from(`${this.#world.framework}/${this.#world.executor}: ${text}`);
    this.#say(door.process, () => void door.sessions.call(this.#call({ type: CallType.MESSAGE, message: { data } }), PEER));
  }

  /** What happened while the agent had yet to answer was not said with the subscription. */
  #began(): void {
    this.#subscribed = true;
    for (const status of this.#updates.values()) this.#tell(status);
  }

  /** What cannot be said now is said with the next subscription, or once there is one. */
  #tell(status: TaskStatus): void {
    const door = this.#world.door();
    if (!this.#subscribed || door === undefined) return;
    this.#say(door.process, () => {
      void door.sessions.call(this.#call({ type: CallType.UPDATE, update: { status } }), PEER).then(({ code }) => {
        if (code !== 202) this.#hear(() => this.#leave());
      });
    });
  }

  #leaveWhenIdle(): void {
    const { time } = this.#world;
    if (!this.#leaves) return;
    this.#after(IDLE_MS, () => {
      const isIdle = this.#running.size + this.#given.size + this.#updates.size === 0 && time.now >= this.#busyAt + IDLE_MS;
      if (isIdle) this.#exit(0);
    });
  }

  #call(call: Parameters<typeof Call.fromPartial>[0]): Call {
    const { framework, executor } = this.#world;
    return Call.fromPartial({ ...call, frameworkId: { value: framework }, executorId: { value: executor } });
  }

  #say(process: SimProcess, what: () => void): void {
    this.#world.time.afterInOrder(SAY_MS, () => process.deliver(what));
  }

  #hear(what: () => void): void {
    this.#world.time.afterInOrder(SAY_MS, () => this.#alive && what());
  }

  #after(ms: number, what: () => void): void {
    this.#world.time.after(ms, () => this.#alive && what());
  }
}

function hex(bytes: Uint8Array | undefined): string {
  return Buffer.from(bytes ?? []).toString("hex");
}
