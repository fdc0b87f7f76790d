/**
 * The spans of an ACCEPT call, which are the ancestors of all later spans of its tasks. They end with the decision and contain only data
 * from the row of the launch, so the next leader can write identical spans if this one dies before exporting them (5.7).
 */
import type { Input } from "../../core/master/step/input.ts";
import type { MasterMachine } from "../../core/master/machine.ts";
import type { Step } from "../../core/master/step/tx.ts";
import { epochText, NO_EPOCH } from "../../util/base/epoch.ts";
import { endCall, type Attributes, type Span, type SpanOptions, type Telemetry } from "../../telemetry/telemetry.ts";
import { formatTraceparent, isSampled, parseTraceparent, relativeOf } from "../../telemetry/traces/traceparent.ts";
import type { CallSpan, TaskRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import { type Call, Call_Type } from "../../wire/gen/mesos/v1/scheduler/scheduler.ts";
import { traceRefusedTasks } from "./task-traces.ts";

/** The argument of `relativeOf` that derives the id of the decision span from the id of the call span, and back. */
const DECISION = 128;
const CALL_ATTRIBUTES: Attributes = { "rpc.system.name": "mesos", "rpc.method": "mesos.v1.scheduler.Call/ACCEPT" };
const ACCEPTED_ATTRIBUTES: Attributes = { "http.response.status_code": 202 };
const FIRST_ERROR_STATUS = 400;

/** Runs one step of the machine, and traces it if it handles an ACCEPT. `wall` is milliseconds since 1970. */
export function tracedStep(telemetry: Telemetry, machine: MasterMachine, input: Input, now: number, wall: number): Step {
  if (!telemetry.enabled) return machine.step(input, now);
  if (input.kind === "rest" && input.accept !== undefined) {
    const step = machine.step(input, now);
    traceRefusedTasks(telemetry, step.messages, input.accept.traceparent, wall);
    return step;
  }
  return input.kind === "call" && input.call.type === Call_Type.ACCEPT ? tracedAccept(telemetry, machine, input, now, wall) : machine.step(input, now);
}

function tracedAccept(telemetry: Telemetry, machine: MasterMachine, input: Extract<Input, { kind: "call" }>, now: number, wall: number): Step {
  const { traceparent: parent, receivedAt = wall, token, call } = input;
  const receivedUs = Math.round(receivedAt * 1000);
  const span = begin(telemetry, receivedUs, { parent: parent || undefined, tracestate: input.traceBaggage?.tracestate });
  const traceparent = relativeOf(span.traceparent ?? "", DECISION);
  if (!isSampled(traceparent)) return machine.step({ ...input, traceparent }, now);
  const { count, first } = tasksOf(call);
  const callSpan: CallSpan = {
    parentId: parseTraceparent(parent)?.spanId ?? "",
    receivedUs,
    waitedUs: Math.max(0, Math.round((wall - receivedAt) * 1000)),
    epoch: { ...machine.state.epoch },
    tasks: count,
  };
  const agentId = machine.state.offers.get(call.accept?.offerIds[0]?.value ?? "")?.agentId;
  const attributes = attributesOf(callSpan, call.frameworkId?.value, agentId, first);
  try {
    const step = machine.step({ ...input, traceparent, callSpan }, now);
    const reply = step.messages.find((output) => output.kind === "reply" && output.token === token);
    if (reply?.kind === "reply" && reply.code >= FIRST_ERROR_STATUS) {
      span.set(attributes);
      endCall(span, reply.code, reply.message, decidedAt(callSpan));
    } else {
      end(telemetry, span, traceparent, callSpan, attributes);
    }
    traceRefusedTasks(telemetry, step.messages, traceparent, decidedAt(callSpan));
    return step;
  } catch (error) {
    span.set(attributes);
    span.fail(error, decidedAt(callSpan));
    throw error;
  }
}

/** Writes the spans of the call that launched this task again, identical to those of the leader that decided it. */
export function retraceCall(telemetry: Telemetry, { frameworkId, traceparent, call, agentId, info, traceBaggage }: TaskRecord): void {
  const context = parseTraceparent(traceparent);
  if (call === undefined || context === undefined) return;
  const parent = call.parentId === "" ? undefined : formatTraceparent({ ...context, spanId: call.parentId });
  const attributes = attributesOf(call, frameworkId, agentId, info?.taskId?.value);
  const span = begin(telemetry, call.receivedUs, { parent, identity: relativeOf(traceparent, DECISION), tracestate: traceBaggage?.tracestate });
  end(telemetry, span, traceparent, call, attributes);
}

/** `task` is the id of the call's first task. It becomes an attribute only if the call has no other task. */
function attributesOf({ epoch, tasks }: CallSpan, frameworkId: string | undefined, agentId: string | undefined, task: string | undefined): Attributes {
  return {
    "mesos.framework.id": frameworkId,
    "mesos.agent.id": agentId,
    ...(tasks === 1 && { "mesos.task.id": task }),
    "mesarch.tasks.asked": tasks,
    "mesarch.epoch": epochText(epoch ?? NO_EPOCH),
  };
}

function begin(telemetry: Telemetry, receivedUs: number, ids: Pick<SpanOptions, "parent" | "identity" | "tracestate">): Span {
  return telemetry.startSpan("mesarch.call ACCEPT", { ...ids, startTime: receivedUs / 1000, attributes: CALL_ATTRIBUTES });
}

/** `identity` is the traceparent of the decision span. */
function end(telemetry: Telemetry, span: Span, identity: string, call: CallSpan, attributes: Attributes): void {
  const at = decidedAt(call);
  span.set(attributes);
  span.end(ACCEPTED_ATTRIBUTES, at);
  telemetry.startSpan("mesarch.accept", { parent: span.traceparent, identity, startTime: at, attributes }).end(undefined, at);
}

function decidedAt({ receivedUs, waitedUs }: CallSpan): number {
  return (receivedUs + waitedUs) / 1000;
}

function tasksOf({ accept }: Call): { readonly count: number; readonly first: string | undefined } {
  let count = 0;
  let first: string | undefined;
  for (const { launch, launchGroup } of accept?.operations ?? []) {
    const infos = launch?.taskInfos ?? launchGroup?.taskGroup?.tasks ?? [];
    if (count === 0) first = infos[0]?.taskId?.value;
    count += infos.length;
  }
  return { count, first };
}
