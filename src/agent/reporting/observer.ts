/** What telemetry tells of an agent: the spans of a launch, and counts. */
import { epochText } from "../../util/base/epoch.ts";
import { type AgentState, isExecutor } from "../../core/agent/state.ts";
import type { Output } from "../../core/agent/output.ts";
import type { Write } from "../../core/agent/step.ts";
import { isTerminal, stateName } from "../../core/model/task-state.ts";
import { type Attributes, failure, type Span, type Telemetry } from "../../telemetry/telemetry.ts";
import { acceptTraceparent, parseTraceparent } from "../../telemetry/traces/traceparent.ts";
import type { TaskUpdate } from "../../wire/gen/mesarch/v1/agents.ts";
import type { KillOrdered, TaskAccepted } from "../../wire/gen/mesarch/v1/checkpoint.ts";
import { TaskState, type TaskStatus, TaskStatus_Reason as Reason } from "../../wire/gen/mesos/v1/mesos.ts";
import { ignoredFields } from "../../core/validation/ignored-fields.ts";
import { containerBehind } from "../runs/run-spec.ts";

/** A launch on its way from the order to the running process. */
interface Launching {
  readonly launch: Span;
  start: Span | undefined;
  /** Monotonic milliseconds. */
  readonly receivedAt: number;
}

const LIMITED = new Map<Reason | undefined, string>([
  [Reason.REASON_CONTAINER_LIMITATION_MEMORY, "mem"],
  [Reason.REASON_CONTAINER_LIMITATION_DISK, "disk"],
]);
/** An executor is launched, and ends, like a task. */
const WORDS = {
  task: { launch: "launching a task", refusal: "refusing a task", kill: "killing a task", end: "task ended" },
  executor: { launch: "launching an executor", refusal: "refusing an executor", kill: "killing an executor", end: "executor ended" },
};
/** Launches watched at a time; more are not traced. */
const MAX_LAUNCHING = 10_000;

export class AgentObserver {
  readonly #telemetry: Telemetry;
  readonly #state: Readonly<AgentState>;
  readonly #now: () => number;
  readonly #launching = new Map<string, Launching>();
  /** By launch: which update was said last, and how often. */
  readonly #told = new Map<string, { readonly seq: number; readonly times: number }>();

  /** `now`: monotonic milliseconds. */
  constructor(telemetry: Telemetry, state: Readonly<AgentState>, now: () => number) {
    this.#telemetry = telemetry;
    this.#state = state;
    this.#now = now;
    if (state.identity.clusterId !== "") telemetry.clusterIs(state.identity.clusterId);
  }

  /** A step decided to write this. */
  decided(write: Write): void {
    const record = write.kind === "record" ? write.record.record : undefined;
    switch (record?.$case) {
      case "identity":
        return this.#telemetry.clusterIs(record.value.clusterId);
      case "accepted":
      case "joined":
        return this.#accepted(record.value);
      case "update":
        return this.#updated(record.value.launchId, record.value.status);
      case "kill":
        return this.#killing(record.value);
      case "forgotten":
        this.#told.delete(record.value.launchId);
    }
  }

  /** The start of this launch's process is asked for now. Returns the trace context for the process. */
  starting({ launchId, traceparent, traceBaggage }: TaskAccepted): string | undefined {
    const entry = this.#launching.get(launchId);
    // An agent before 13.11 was checked may have journaled anything.
    const parent = entry?.launch.traceparent ?? acceptTraceparent(traceparent);
    const span = this.#telemetry.startSpan("mesarch.task.start", {
      parent,
      tracestate: traceBaggage?.tracestate,
      attributes: this.#namesOf(launchId),
    });
    if (entry === undefined) span.end();
    else entry.start = span;
    return span.traceparent ?? parent;
  }

  /** Returns it as it is to be done: what hears an update goes on with the trace of this saying. */
  released(output: Output): Output {
    if (output.kind !== "say") return output;
    const { message } = output;
    if (message.body?.$case === "epochRefused") this.#telemetry.instruments.fencedWrites.add(1);
    if (message.body?.$case !== "update") return output;
    const update = message.body.value;
    const traceparent = this.#said(update);
    return traceparent === undefined ? output : { ...output, message: { ...message, body: { $case: "update", value: { ...update, traceparent } } } };
  }

  #updated(launchId: string, status: TaskStatus | undefined): void {
    const state = status?.state ?? TaskState.TASK_STAGING;
    this.#launched(launchId, state, status?.message);
    const resource = LIMITED.get(status?.reason);
    if (this.#isTask(launchId)) {
      this.#telemetry.instruments.taskUpdates.add(1, { state: stateName(state) });
      if (resource !== undefined) this.#telemetry.instruments.agentTasksLimited.add(1, { resource });
    }
    if (!isTerminal(state)) return;
    const message = status?.message;
    const { words, fields } = aboutLaunch(launchId, this.#state.tasks.get(launchId)?.accepted);
    this.#telemetry.log.info(words.end, { ...fields, state: stateName(state), ...(message && { message }) });
  }

  /** Part of who asked for it; of a kill that nobody asked for, or an older master passed on, of the launch. */
  #killing({ launchId, traceparent }: KillOrdered): void {
    const { words, fields } = aboutLaunch(launchId, this.#state.tasks.get(launchId)?.accepted);
    this.#telemetry.log.info(words.kill, fields);
    if (!this.#telemetry.enabled) return;
    const ids = traceparent === undefined ? { parent: fields.traceparent } : { parent: traceparent, links: [fields.traceparent] };
    // Only the launch's tracestate is stored, and it belongs to no other trace.
    const isInLaunchTrace = parseTraceparent(ids.parent)?.traceId === parseTraceparent(fields.traceparent)?.traceId;
    const tracestate = isInLaunchTrace ? this.#tracestateOf(launchId) : undefined;
    this.#telemetry.startSpan("mesarch.agent.kill", { ...ids, tracestate, attributes: this.#namesOf(launchId) }).end();
  }

  #accepted(order: TaskAccepted): void {
    const { launchId, framework, traceparent, refused } = order;
    const { words, fields } = aboutLaunch(launchId, order);
    this.#telemetry.log.info(refused ? words.refusal : words.launch, { ...fields, framework: framework?.id?.value });
    const container = refused ? undefined : containerBehind(order);
    const ignored = container === undefined ? [] : ignoredFields(container);
    if (ignored.length > 0) this.#telemetry.log.warn("ignoring fields of a ContainerInfo that do not apply", { ...fields, ignored });
    if (this.#launching.size >= MAX_LAUNCHING) return;
    const launch = this.#telemetry.startSpan("mesarch.agent.launch", {
      parent: traceparent || undefined,
      tracestate: order.traceBaggage?.tracestate,
      attributes: { ...this.#namesOf(launchId), "mesarch.epoch": epochText(this.#state.epoch) },
    });
    this.#launching.set(launchId, { launch, start: undefined, receivedAt: this.#now() });
  }

  /** The first update of a launch ends it, when it is made: there may be no leader yet to hear it. */
  #launched(launchId: string, state: TaskState, message: string | undefined): void {
    const entry = this.#launching.get(launchId);
    if (entry === undefined) return;
    this.#launching.delete(launchId);
    if (isTerminal(state)) {
      const trouble = failure(stateName(state), message || stateName(state));
      entry.start?.fail(trouble);
      entry.launch.fail(trouble);
    } else {
      entry.start?.end();
      entry.launch.end({ "mesos.task.state": stateName(state) });
      if (this.#isTask(launchId)) this.#telemetry.instruments.taskStartDuration.record((this.#now() - entry.receivedAt) / 1000);
    }
  }

  /** Returns the trace context of this saying. */
  #said({ launchId, seq, status, traceparent }: TaskUpdate): string | undefined {
    if (!this.#telemetry.enabled) return undefined;
    const repeats = this.#repeats(launchId, seq);
    const attributes = {
      ...this.#namesOf(launchId),
      "mesos.task.state": stateName(status?.state),
      "mesarch.epoch": epochText(this.#state.epoch),
      ...(repeats > 0 && { "mesarch.update.repeats": repeats }),
    };
    const span = this.#telemetry.startSpan("mesarch.status", {
      parent: traceparent || undefined,
      tracestate: this.#tracestateOf(launchId),
      attributes,
    });
    span.end();
    return span.traceparent;
  }

  /** An executor is launched, and ends, like a task, but is not counted as one. */
  #isTask(launchId: string): boolean {
    const task = this.#state.tasks.get(launchId);
    return task === undefined || !isExecutor(task);
  }

  /** How often this process has said it before. */
  #repeats(launchId: string, seq: number): number {
    const before = this.#told.get(launchId);
    const repeats = before?.seq === seq ? before.times : 0;
    if (this.#state.tasks.has(launchId)) this.#told.set(launchId, { seq, times: repeats + 1 });
    return repeats;
  }

  #tracestateOf(launchId: string): string | undefined {
    return this.#state.tasks.get(launchId)?.accepted.traceBaggage?.tracestate;
  }

  #namesOf(launchId: string): Attributes {
    const { task, framework } = this.#state.tasks.get(launchId)?.accepted ?? {};
    return {
      "mesos.task.id": task?.taskId?.value,
      "mesos.framework.id": framework?.id?.value,
      "mesos.agent.id": this.#state.identity.agentId || undefined,
      "mesarch.launch.id": launchId,
    };
  }
}

/** How the log speaks of a launch. */
function aboutLaunch(launch: string, accepted: TaskAccepted | undefined) {
  const { task, traceparent } = accepted ?? {};
  const ids = { launch, traceparent: traceparent || undefined };
  if (accepted !== undefined && isExecutor({ accepted }))
    return { words: WORDS.executor, fields: { executor: task?.executor?.executorId?.value, ...ids } };
  return { words: WORDS.task, fields: { task: task?.taskId?.value, ...ids } };
}
