/** The leader's spans for individual tasks: one for each ended task, built from its row, and one for the delivery of each update. */
import { isTerminal, stateName } from "../../core/model/task-state.ts";
import { EXIT_STATUS_LABEL } from "../../core/model/labels.ts";
import type { Output } from "../../core/master/step/output.ts";
import { isExecutor, type Tables } from "../../core/registry/tables.ts";
import { type Attributes, failure, type Telemetry } from "../../telemetry/telemetry.ts";
import { formatTraceparent, isSampled, parseTraceparent } from "../../telemetry/traces/traceparent.ts";
import type { TaskUpdate } from "../../wire/gen/mesarch/v1/agents.ts";
import type { TaskRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import { TaskState, type TaskStatus, TaskStatus_Reason as Reason, TaskStatus_Source as Source } from "../../wire/gen/mesos/v1/mesos.ts";

/** Terminal states that do not mark the span as failed. */
const SUCCESSFUL_STATES: ReadonlySet<number | undefined> = new Set([TaskState.TASK_FINISHED, TaskState.TASK_KILLED]);
const REASONS = new Map<number, string>(Object.entries(Reason).map(([name, reason]) => [reason, name]));
/** The maximum number of updates tracked at once. Beyond it, the span of the oldest is ended as unacknowledged. */
const MAX_UPDATES = 10_000;
const UUID_BYTES = 16;

/**
 * Records the span of an ended task. It starts when the task first ran, and has zero length if the task never did. The span depends
 * only on the row, so the next leader can write the identical span if this one may have died before exporting it (5.7).
 */
export function traceEnd(telemetry: Telemetry, record: TaskRecord): void {
  const context = parseTraceparent(record.traceparent);
  if (context?.sampled !== true || isExecutor(record)) return;
  const { launchId, status = {}, past, runningSince } = record;
  // The agent was lost before it could deliver the terminal update, or an older master wrote the row.
  if (status.state !== record.state) return;
  const ended = status.timestamp ?? 0;
  const began = runningSince ?? past?.states.find(({ state }) => state === TaskState.TASK_RUNNING)?.timestamp ?? ended;
  const identity = formatTraceparent({ ...context, spanId: launchId.slice(-16) });
  recordRunSpan(
    telemetry,
    { parent: record.traceparent, tracestate: record.traceBaggage?.tracestate, identity, attributes: idAttributes(record) },
    { ...status, state: record.state as TaskState },
    [began * 1000, ended * 1000],
  );
}

/** Records a span for each task of an ACCEPT that the leader rejected. Such tasks have no row, so nothing else would trace them. */
export function traceRefusedTasks(telemetry: Telemetry, outputs: readonly Output[], traceparent: string, at: number): void {
  if (!isSampled(traceparent)) return;
  for (const output of outputs) {
    const status = output.kind === "event" ? output.event.update?.status : undefined;
    if (status?.source !== Source.SOURCE_MASTER || status.reason === Reason.REASON_RECONCILIATION || !isTerminal(status.state)) continue;
    const attributes = { "mesos.task.id": status.taskId?.value, "mesos.agent.id": status.agentId?.value };
    recordRunSpan(telemetry, { parent: traceparent, attributes }, status, [at, at]);
  }
}

function idAttributes({ info, frameworkId, agentId, launchId }: TaskRecord): Attributes {
  return { "mesos.task.id": info?.taskId?.value, "mesos.framework.id": frameworkId, "mesos.agent.id": agentId, "mesarch.launch.id": launchId };
}

interface SpanIdentity {
  readonly parent: string;
  readonly tracestate?: string | undefined;
  readonly identity?: string;
  readonly attributes: Attributes;
}

function recordRunSpan(
  telemetry: Telemetry,
  { attributes, ...ids }: SpanIdentity,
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
  if (SUCCESSFUL_STATES.has(state)) span.end(undefined, ended);
  else span.fail(failure(stateName(state), message || stateName(state)), ended);
}

/** An update being delivered. The update itself is not retained: it may be large, and its framework may stay disconnected for long. */
interface InFlightUpdate {
  readonly parent: string;
  readonly tracestate: string | undefined;
  readonly attributes: Attributes;
  readonly receivedAt: number;
  repeats: number;
  durableAt: number | undefined;
  sentAt: number | undefined;
}

/**
 * Traces each update from its arrival at the leader until its framework acknowledges it. The span is written on acknowledgement, or
 * when the leadership ends, in which case the agent resends the update to the next leader.
 */
export class UpdateTraces {
  readonly #telemetry: Telemetry;
  readonly #tables: Tables;
  readonly #wall: () => number;
  readonly #epoch: string;
  /** By uuid, oldest first. */
  readonly #inFlight = new Map<string, InFlightUpdate>();

  /** `wall` returns milliseconds since 1970. */
  constructor(telemetry: Telemetry, tables: Tables, wall: () => number, epoch: string) {
    this.#telemetry = telemetry;
    this.#tables = tables;
    this.#wall = wall;
    this.#epoch = epoch;
  }

  received(update: TaskUpdate): void {
    const uuid = keyOf(update.status?.uuid);
    if (uuid === "" || !isSampled(update.traceparent)) return;
    const known = this.#inFlight.get(uuid);
    if (known !== undefined) return void (known.repeats += 1);
    const row = this.#tables.tasks.get(update.launchId);
    if (row === undefined || isExecutor(row)) return;
    const attributes = { ...idAttributes(row), "mesarch.epoch": this.#epoch, "mesos.task.state": stateName(update.status?.state) };
    const { traceparent: parent } = update;
    const tracestate = row.traceBaggage?.tracestate;
    this.#inFlight.set(uuid, { parent, tracestate, attributes, receivedAt: this.#wall(), repeats: 0, durableAt: undefined, sentAt: undefined });
    if (this.#inFlight.size <= MAX_UPDATES) return;
    const [oldest] = this.#inFlight.keys();
    this.#endSpan(oldest!, false);
  }

  /** Records that the task's row with this update has been committed. */
  durable({ uuid }: TaskRecord, at: number): void {
    const update = this.#inFlight.get(keyOf(uuid));
    if (update !== undefined) update.durableAt ??= at;
  }

  /** Observes the leader's output: updates sent to frameworks, and acknowledgements sent to agents. */
  said(output: Output): void {
    if (output.kind === "event" && output.event.update !== undefined) {
      const update = this.#inFlight.get(keyOf(output.event.update.status?.uuid));
      if (update !== undefined) update.sentAt ??= this.#wall();
    } else if (output.kind === "agent" && output.message.body?.$case === "acknowledge") {
      this.#endSpan(keyOf(output.message.body.value.uuid), true);
    }
  }

  /** Ends all open spans when the leadership ends. */
  close(): void {
    for (const uuid of this.#inFlight.keys()) this.#endSpan(uuid, false);
  }

  #endSpan(uuid: string, isAcknowledged: boolean): void {
    const inFlight = this.#inFlight.get(uuid);
    if (inFlight === undefined) return;
    this.#inFlight.delete(uuid);
    const { parent, tracestate, attributes, receivedAt, repeats, durableAt, sentAt } = inFlight;
    const span = this.#telemetry.startSpan("mesarch.update", {
      parent,
      tracestate,
      startTime: receivedAt,
      attributes: {
        ...attributes,
        "mesarch.update.acknowledged": isAcknowledged,
        ...(repeats > 0 && { "mesarch.update.repeats": repeats }),
      },
    });
    if (durableAt !== undefined) span.event("durable", durableAt);
    if (sentAt !== undefined) span.event("given", sentAt);
    span.end(undefined, isAcknowledged ? this.#wall() : (sentAt ?? durableAt ?? receivedAt));
  }
}

/** Uses one character per byte, which is cheaper than hex. The uuid has not been validated yet; an invalid one gives an empty key. */
function keyOf(uuid: Uint8Array | undefined): string {
  return uuid?.length === UUID_BYTES ? String.fromCharCode(...uuid) : "";
}
