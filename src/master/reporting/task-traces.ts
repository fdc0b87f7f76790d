/** The spans of single tasks that a leader writes: how each ended, from what its row says, and the way of each update. */
import { isTerminal, stateName } from "../../model/task-state.ts";
import { EXIT_STATUS_LABEL } from "../../model/labels.ts";
import type { Output } from "../../core/master/step/output.ts";
import { isExecutor, type Tables } from "../../core/registry/tables.ts";
import { type Attributes, failure, type Telemetry } from "../../telemetry/telemetry.ts";
import { formatTraceparent, isSampled, parseTraceparent } from "../../telemetry/traces/traceparent.ts";
import type { TaskUpdate } from "../../wire/gen/mesarch/v1/agents.ts";
import type { TaskRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import { TaskState, type TaskStatus, TaskStatus_Reason as Reason, TaskStatus_Source as Source } from "../../wire/gen/mesos/v1/mesos.ts";

/** Ends that somebody wanted. */
const GOOD: ReadonlySet<number | undefined> = new Set([TaskState.TASK_FINISHED, TaskState.TASK_KILLED]);
const REASONS = new Map<number, string>(Object.entries(Reason).map(([name, reason]) => [reason, name]));
/** Updates on their way at a time; the oldest is told as it stands then. */
const MOST_UPDATES = 10_000;
const UUID_BYTES = 16;

/**
 * The life of a task that is over: from when it ran first, without length if it never did. Whoever writes it writes the same
 * span, so that the next leader can where this one may have died with it (5.7).
 */
export function traceEnd(telemetry: Telemetry, record: TaskRecord): void {
  const context = parseTraceparent(record.traceparent);
  if (context?.sampled !== true || isExecutor(record)) return;
  const { launchId, status = {}, past, runningSince } = record;
  // Its agent was lost before it could tell the end that it knew, or an older master kept the row.
  if (status.state !== record.state) return;
  const ended = status.timestamp ?? 0;
  const began = runningSince ?? past?.states.find(({ state }) => state === TaskState.TASK_RUNNING)?.timestamp ?? ended;
  const identity = formatTraceparent({ ...context, spanId: launchId.slice(-16) });
  tellEnd(telemetry, { parent: record.traceparent, identity, attributes: namesOf(record) }, { ...status, state: record.state as TaskState }, [
    began * 1000,
    ended * 1000,
  ]);
}

/** Of an ACCEPT: tasks that the leader refused have no row, and nobody else knows of them. */
export function traceRefusedTasks(telemetry: Telemetry, words: readonly Output[], traceparent: string, at: number): void {
  if (!isSampled(traceparent)) return;
  for (const word of words) {
    const status = word.kind === "event" ? word.event.update?.status : undefined;
    if (status?.source !== Source.SOURCE_MASTER || status.reason === Reason.REASON_RECONCILIATION || !isTerminal(status.state)) continue;
    const attributes = { "mesos.task.id": status.taskId?.value, "mesos.agent.id": status.agentId?.value };
    tellEnd(telemetry, { parent: traceparent, attributes }, status, [at, at]);
  }
}

function namesOf({ info, frameworkId, agentId, launchId }: TaskRecord): Attributes {
  return { "mesos.task.id": info?.taskId?.value, "mesos.framework.id": frameworkId, "mesos.agent.id": agentId, "mesarch.launch.id": launchId };
}

interface Whose {
  readonly parent: string;
  readonly identity?: string;
  readonly attributes: Attributes;
}

function tellEnd(
  telemetry: Telemetry,
  { attributes, ...ids }: Whose,
  { state, reason, message, labels }: TaskStatus,
  [began, ended]: readonly [number, number],
): void {
  const exit = labels?.labels.find(({ key }) => key === EXIT_STATUS_LABEL)?.value;
  const span = telemetry.startSpan("mesarch.task.run", {
    ...ids,
    startTime: Math.min(began, ended),
    attributes: {
      ...attributes,
      "mesos.task.state": stateName(state),
      ...(reason !== undefined && { "mesos.task.reason": REASONS.get(reason) }),
      ...(exit !== undefined && { "process.exit.code": Number(exit) }),
    },
  });
  if (GOOD.has(state)) span.end(undefined, ended);
  else span.fail(failure(stateName(state), message || stateName(state)), ended);
}

/** Not the update itself, which may carry much, and whose framework may be away for long. */
interface Underway {
  readonly parent: string;
  readonly attributes: Attributes;
  readonly receivedAt: number;
  repeats: number;
  durableAt: number | undefined;
  givenAt: number | undefined;
}

/**
 * Updates from their arrival at the leader until their framework has acknowledged them. Each is one span, written when that
 * is over or with the leadership: the agent then says it again, to the next leader.
 */
export class UpdateTraces {
  readonly #telemetry: Telemetry;
  readonly #tables: Tables;
  readonly #wall: () => number;
  readonly #epoch: string;
  /** By uuid, oldest first. */
  readonly #underway = new Map<string, Underway>();

  /** `wall`: milliseconds since 1970. */
  constructor(telemetry: Telemetry, tables: Tables, wall: () => number, epoch: string) {
    this.#telemetry = telemetry;
    this.#tables = tables;
    this.#wall = wall;
    this.#epoch = epoch;
  }

  received(update: TaskUpdate): void {
    const uuid = keyOf(update.status?.uuid);
    if (uuid === "" || !isSampled(update.traceparent)) return;
    const known = this.#underway.get(uuid);
    if (known !== undefined) return void (known.repeats += 1);
    const row = this.#tables.tasks.get(update.launchId);
    if (row === undefined || isExecutor(row)) return;
    const attributes = { ...namesOf(row), "mesarch.epoch": this.#epoch, "mesos.task.state": stateName(update.status?.state) };
    const { traceparent: parent } = update;
    this.#underway.set(uuid, { parent, attributes, receivedAt: this.#wall(), repeats: 0, durableAt: undefined, givenAt: undefined });
    if (this.#underway.size <= MOST_UPDATES) return;
    const [oldest] = this.#underway.keys();
    this.#over(oldest!, false);
  }

  /** The row says it now. */
  durable({ uuid }: TaskRecord, at: number): void {
    const update = this.#underway.get(keyOf(uuid));
    if (update !== undefined) update.durableAt ??= at;
  }

  /** What the leader says: updates to frameworks, and acknowledgements to agents. */
  said(word: Output): void {
    if (word.kind === "event" && word.event.update !== undefined) {
      const update = this.#underway.get(keyOf(word.event.update.status?.uuid));
      if (update !== undefined) update.givenAt ??= this.#wall();
    } else if (word.kind === "agent" && word.message.body?.$case === "acknowledge") {
      this.#over(keyOf(word.message.body.value.uuid), true);
    }
  }

  /** The leadership is over. */
  close(): void {
    for (const uuid of this.#underway.keys()) this.#over(uuid, false);
  }

  #over(uuid: string, isAcknowledged: boolean): void {
    const underway = this.#underway.get(uuid);
    if (underway === undefined) return;
    this.#underway.delete(uuid);
    const { parent, attributes, receivedAt, repeats, durableAt, givenAt } = underway;
    const span = this.#telemetry.startSpan("mesarch.update", {
      parent,
      startTime: receivedAt,
      attributes: {
        ...attributes,
        "mesarch.update.acknowledged": isAcknowledged,
        ...(repeats > 0 && { "mesarch.update.repeats": repeats }),
      },
    });
    if (durableAt !== undefined) span.event("durable", durableAt);
    if (givenAt !== undefined) span.event("given", givenAt);
    span.end(undefined, isAcknowledged ? this.#wall() : (givenAt ?? durableAt ?? receivedAt));
  }
}

/** One character for each byte: cheaper than digits. Empty for what is no uuid, which nobody has checked yet. */
function keyOf(uuid: Uint8Array | undefined): string {
  return uuid?.length === UUID_BYTES ? String.fromCharCode(...uuid) : "";
}
