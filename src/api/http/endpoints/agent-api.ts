/** The agent's `/api/v1` endpoint: the Mesos operator API over HTTP (Mesos 13). */
import type { AgentOperator } from "../../agent/agent-operator.ts";
import type { AgentOutcome } from "../../agent/agent-outcome.ts";
import { type Clock, systemClock } from "../../../util/async/clock.ts";
import { withHeartbeats } from "../with-heartbeats.ts";
import { fromMilliseconds } from "../../../core/model/duration.ts";
import { limits } from "../../../core/model/bounds/limits.ts";
import {
  Call,
  Call_Type as CallType,
  ProcessIO,
  ProcessIO_Control_Type as ControlType,
  ProcessIO_Type as ProcessIOType,
  Response,
  type Response_GetExecutors,
  Response_GetExecutors_Executor as Executor,
  type Response_GetFrameworks,
  Response_GetFrameworks_Framework as Framework,
  type Response_GetTasks,
  type Response_GetState,
  Response_GetContainers_Container as Container,
  Response_Type as ResponseType,
} from "../../../wire/gen/mesos/v1/agent/agent.ts";
import { type ContainerID, Operation, Task } from "../../../wire/gen/mesos/v1/mesos.ts";
import { RecordDecoder } from "../../../wire/recordio.ts";
import { partsWriter } from "../response-parts.ts";
import { endSignal, type Exchange } from "../exchange.ts";
import { list, type ListField, within } from "../json-parts.ts";
import { acceptedFormat, requestStreamFormat, responseStreamFormat, type MessageFormat, RECORDS_TYPE } from "../media-types.ts";
import { decodeMessage, encodeRecordOf } from "../messages.ts";
import { HttpError } from "../http-error.ts";
import { charge } from "../body.ts";

const STREAMED: readonly (CallType | undefined)[] = [CallType.LAUNCH_NESTED_CONTAINER_SESSION, CallType.ATTACH_CONTAINER_OUTPUT];

export async function agentCall(exchange: Exchange, operator: AgentOperator): Promise<void> {
  const request = requestStreamFormat(exchange.header("content-type"), exchange.header("message-content-type"));
  if (request.isStream) return attachInput(exchange, operator, request.form);
  const call = await decodeMessage(exchange, Call, request.form, await exchange.body());
  const { form, isStream } = responseStreamFormat(exchange.header("accept"), exchange.header("message-accept"));
  if (call.type === CallType.ATTACH_CONTAINER_INPUT) throw new HttpError(415, `This call requires a streaming body of Content-Type ${RECORDS_TYPE}`);
  if (isStream && !STREAMED.includes(call.type)) throw new HttpError(406, "This call does not have a streaming response");
  if (STREAMED.includes(call.type)) exchange.claimStream();
  const outcome = await operator.call(call, endSignal(exchange));
  if (AUDITED_CALLS.has(call.type)) auditCall(exchange, call, outcome);
  if (outcome.kind === "status") exchange.answer(outcome.code, outcome.message);
  else if (outcome.kind === "response") await exchange.parts({ "Content-Type": form }, writeParts(form, only(outcome.response)));
  else
    await exchange.respondWithStream(
      isStream ? { "Content-Type": RECORDS_TYPE, "Message-Content-Type": form } : { "Content-Type": form },
      recordsOf(outcome.output, form),
    );
}

/** The calls that are audited. Commands and their input are left out of the audit log, because they may contain secrets. */
const AUDITED_CALLS: ReadonlyMap<number | undefined, string> = new Map(
  Object.entries(CallType).flatMap(([name, type]) => (/^(LAUNCH|KILL|REMOVE|ATTACH|SET|PRUNE)_/.test(name) ? [[type, name] as const] : [])),
);

function auditCall({ caller }: Exchange, call: Call, outcome: AgentOutcome): void {
  const [code, message] = outcome.kind === "status" ? [outcome.code, outcome.message] : [200, undefined];
  caller.audit?.(AUDITED_CALLS.get(call.type)!, containerOf(call), code, message);
  const action = ACTIONS.get(call.type);
  if (action !== undefined && code === 200) report(caller, action, call);
}

const ACTIONS: ReadonlyMap<number | undefined, string> = new Map([
  [CallType.LAUNCH_NESTED_CONTAINER_SESSION, "task.exec"],
  [CallType.LAUNCH_NESTED_CONTAINER, "task.exec"],
  [CallType.LAUNCH_CONTAINER, "task.exec"],
  [CallType.ATTACH_CONTAINER_OUTPUT, "task.attach"],
  [CallType.KILL_NESTED_CONTAINER, "task.signal"],
  [CallType.KILL_CONTAINER, "task.signal"],
  [CallType.PRUNE_IMAGES, "host.prune-images"],
]);

/** An executor uses these calls to launch and check its tasks, which is no change by a user. */
function report({ kind, reportChange }: Exchange["caller"], action: string, call: Call): void {
  let root = containerOf(call);
  while (root?.parent !== undefined) root = root.parent;
  // Without authentication, only its kind of call identifies an executor.
  const isExecutor = kind === "executor" || (kind === undefined && call.type === CallType.LAUNCH_NESTED_CONTAINER);
  if (!isExecutor) void reportChange?.({ action, subject: "", task: root?.value });
}

function containerOf(call: Call): ContainerID | undefined {
  const part = Object.values(call).find(
    (each): each is { containerId?: ContainerID } => typeof each === "object" && each !== null && "containerId" in each,
  );
  return part?.containerId;
}

/** Handles the only call with a streaming body. */
async function attachInput(exchange: Exchange, operator: AgentOperator, form: MessageFormat): Promise<void> {
  acceptedFormat(exchange.header("accept"));
  const calls = callsIn(exchange, form);
  const first = await calls.next();
  if (first.done === true) throw new HttpError(400, "The body ended before its first record");
  if (first.value.type !== CallType.ATTACH_CONTAINER_INPUT) throw new HttpError(415, "This call does not accept a streaming body");
  exchange.claimStream();
  const call = first.value;
  const onBegin = (): void => {
    exchange.caller.audit?.("ATTACH_CONTAINER_INPUT", containerOf(call), 200);
    // Input to a nested container belongs to an `exec`, which has its entry.
    if (containerOf(call)?.parent === undefined) report(exchange.caller, "task.attach-input", call);
  };
  const outcome = await operator.attachInput(calls, call, endSignal(exchange), onBegin);
  // Close the connection, because the client may never send the rest of the body.
  if (outcome.kind === "status") exchange.answer(outcome.code, outcome.message, { Connection: "close" });
}

async function* callsIn(exchange: Exchange, form: MessageFormat): AsyncGenerator<Call, void> {
  const records = new RecordDecoder(limits.callBytes);
  const read = <T>(act: () => T): T => {
    try {
      return act();
    } catch (error) {
      throw new HttpError(400, `The body cannot be read as records: ${(error as Error).message}`);
    }
  };
  const memory = exchange.bodyMemory;
  /** The first call stays in memory for as long as the stream lasts. */
  let firstCallBytes: number | undefined;
  for await (const chunk of exchange.chunks()) {
    // The decoder doubles its buffer as a record grows.
    charge(memory, 2 * chunk.length);
    for (const record of read(() => records.push(chunk))) {
      const call = await decodeMessage(exchange, Call, form, record);
      firstCallBytes ??= memory.size;
      yield call;
      memory.shrinkTo(firstCallBytes + 2 * chunk.length);
    }
  }
  read(() => records.end());
}

/** Shorter than in Mesos, whose CLI times out after 30 s without data. */
const HEARTBEAT_MS = 20_000;
const HEARTBEAT: ProcessIO = {
  type: ProcessIOType.CONTROL,
  control: { type: ControlType.HEARTBEAT, heartbeat: { interval: fromMilliseconds(HEARTBEAT_MS) } },
};

export async function* recordsOf(
  output: AsyncIterable<ProcessIO>,
  form: MessageFormat,
  clock: Clock = systemClock,
): AsyncGenerator<Uint8Array, void> {
  for await (const message of withHeartbeats(output, HEARTBEAT, HEARTBEAT_MS, clock)) yield encodeRecordOf(ProcessIO, form, message);
}

const tasks: readonly ListField<Response_GetTasks>[] = [
  list("pending_tasks", Task, (each) => each.pendingTasks),
  list("queued_tasks", Task, (each) => each.queuedTasks),
  list("launched_tasks", Task, (each) => each.launchedTasks),
  list("terminated_tasks", Task, (each) => each.terminatedTasks),
  list("completed_tasks", Task, (each) => each.completedTasks),
];
const executors: readonly ListField<Response_GetExecutors>[] = [
  list("executors", Executor, (each) => each.executors),
  list("completed_executors", Executor, (each) => each.completedExecutors),
];
const frameworks: readonly ListField<Response_GetFrameworks>[] = [
  list("frameworks", Framework, (each) => each.frameworks),
  list("completed_frameworks", Framework, (each) => each.completedFrameworks),
];
const state: readonly ListField<Response_GetState>[] = [
  ...within("get_tasks", (each: Response_GetState) => each.getTasks, tasks),
  ...within("get_executors", (each: Response_GetState) => each.getExecutors, executors),
  ...within("get_frameworks", (each: Response_GetState) => each.getFrameworks, frameworks),
];

const writeParts = partsWriter(
  Response,
  ResponseType,
  new Map<number | undefined, readonly ListField<Response>[]>([
    [ResponseType.GET_STATE, within("get_state", (each: Response) => each.getState, state)],
    [ResponseType.GET_TASKS, within("get_tasks", (each: Response) => each.getTasks, tasks)],
    [ResponseType.GET_EXECUTORS, within("get_executors", (each: Response) => each.getExecutors, executors)],
    [ResponseType.GET_FRAMEWORKS, within("get_frameworks", (each: Response) => each.getFrameworks, frameworks)],
    [ResponseType.GET_CONTAINERS, [list("get_containers.containers", Container, (each) => each.getContainers?.containers)]],
    [ResponseType.GET_OPERATIONS, [list("get_operations.operations", Operation, (each) => each.getOperations?.operations)]],
  ]),
);

async function* only<T>(value: T): AsyncGenerator<T, void> {
  yield value;
}
