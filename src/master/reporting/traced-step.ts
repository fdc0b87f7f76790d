/**
 * The spans of a call that may launch: what all that follows hangs from. They end with the decision, and say nothing that is
 * not in the row of the launch then, so that the next leader writes the same ones when this one dies with them (5.7).
 */
import type { Input } from "../../core/master/step/input.ts";
import type { MasterMachine } from "../../core/master/machine.ts";
import type { Step } from "../../core/master/step/tx.ts";
import { epochText, NO_EPOCH } from "../../base/epoch.ts";
import { failure, type Attributes, type Span, type SpanOptions, type Telemetry } from "../../telemetry/telemetry.ts";
import { formatTraceparent, isSampled, parseTraceparent, relativeOf } from "../../telemetry/traces/traceparent.ts";
import type { CallSpan, TaskRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import { type Call, Call_Type } from "../../wire/gen/mesos/v1/scheduler/scheduler.ts";
import { traceRefusedTasks } from "./task-traces.ts";

/** Of the decision's span among the relatives of the call's. */
const DECISION = 128;
const CALLED: Attributes = { "rpc.system.name": "mesos", "rpc.method": "mesos.v1.scheduler.Call/ACCEPT" };
const ANSWERED: Attributes = { "http.response.status_code": 202 };
const REFUSED = 400;

/** `wall`: milliseconds since 1970. */
export function tracedStep(telemetry: Telemetry, machine: MasterMachine, input: Input, now: number, wall: number): Step {
  if (!telemetry.enabled) return machine.step(input, now);
  if (input.kind === "acceptRest") {
    const step = machine.step(input, now);
    traceRefusedTasks(telemetry, step.words, input.traceparent, wall);
    return step;
  }
  return input.kind === "call" && input.call.type === Call_Type.ACCEPT ? tracedAccept(telemetry, machine, input, now, wall) : machine.step(input, now);
}

function tracedAccept(telemetry: Telemetry, machine: MasterMachine, input: Extract<Input, { kind: "call" }>, now: number, wall: number): Step {
  const { traceparent: parent, receivedAt = wall, token, call } = input;
  const receivedUs = Math.round(receivedAt * 1000);
  const span = begin(telemetry, receivedUs, { parent: parent || undefined });
  const traceparent = relativeOf(span.traceparent ?? "", DECISION);
  if (!isSampled(traceparent)) return machine.step({ ...input, traceparent }, now);
  const { count, first } = tasksOf(call);
  const told: CallSpan = {
    parentId: parseTraceparent(parent)?.spanId ?? "",
    receivedUs,
    waitedUs: Math.max(0, Math.round((wall - receivedAt) * 1000)),
    epoch: { ...machine.state.epoch },
    tasks: count,
  };
  const agentId = machine.state.offers.get(call.accept?.offerIds[0]?.value ?? "")?.agentId;
  const attributes = attributesOf(told, call.frameworkId?.value, agentId, first);
  try {
    const step = machine.step({ ...input, traceparent, callSpan: told }, now);
    const reply = step.words.find((word) => word.kind === "reply" && word.token === token);
    if (reply?.kind === "reply" && reply.code >= REFUSED) {
      span.set(attributes);
      refuse(span, reply.code, reply.message, decidedAt(told));
    } else {
      end(telemetry, span, traceparent, told, attributes);
    }
    traceRefusedTasks(telemetry, step.words, traceparent, decidedAt(told));
    return step;
  } catch (error) {
    span.set(attributes);
    span.fail(error, decidedAt(told));
    throw error;
  }
}

/** Writes the spans of the call that launched this task, as whoever decided it did. */
export function tellCallAgain(telemetry: Telemetry, { frameworkId, traceparent, call, agentId, info }: TaskRecord): void {
  const context = parseTraceparent(traceparent);
  if (call === undefined || context === undefined) return;
  const parent = call.parentId === "" ? undefined : formatTraceparent({ ...context, spanId: call.parentId });
  const attributes = attributesOf(call, frameworkId, agentId, info?.taskId?.value);
  const span = begin(telemetry, call.receivedUs, { parent, identity: relativeOf(traceparent, DECISION) });
  end(telemetry, span, traceparent, call, attributes);
}

/** Ends the span of a call that was refused, whoever refused it. */
export function refuse(span: Span, code: number, message: string, at?: number): void {
  span.set({ "http.response.status_code": code });
  span.fail(failure(String(code), message), at);
}

/** `task`: the first one, which names the call only if it is the only one. */
function attributesOf({ epoch, tasks }: CallSpan, frameworkId: string | undefined, agentId: string | undefined, task: string | undefined): Attributes {
  return {
    "mesos.framework.id": frameworkId,
    "mesos.agent.id": agentId,
    ...(tasks === 1 && { "mesos.task.id": task }),
    "mesarch.tasks.asked": tasks,
    "mesarch.epoch": epochText(epoch ?? NO_EPOCH),
  };
}

function begin(telemetry: Telemetry, receivedUs: number, ids: Pick<SpanOptions, "parent" | "identity">): Span {
  return telemetry.startSpan("mesarch.call ACCEPT", { ...ids, startTime: receivedUs / 1000, attributes: CALLED });
}

/** `identity`: of the decision. */
function end(telemetry: Telemetry, span: Span, identity: string, call: CallSpan, attributes: Attributes): void {
  const at = decidedAt(call);
  span.set(attributes);
  span.end(ANSWERED, at);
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
