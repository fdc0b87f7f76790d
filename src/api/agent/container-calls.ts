/** The agent calls with which operators launch, wait for, kill, remove and attach to containers (Mesos 13.2). */
import { onAbort, withDeadline } from "../../util/async/abort.ts";
import { type Clock, systemClock } from "../../util/async/clock.ts";
import { type ErrorCode, errorTable, MesarchError, toMesarchError } from "../../util/base/errors.ts";
import { containerCall, type ContainerCall } from "../../core/validation/container-call.ts";
import { containerName } from "../../core/model/containers/container-ids.ts";
import type { ContainerInput, ContainerLaunchRequest, LaunchedContainers } from "../../core/interfaces/launched-containers.ts";
import type { RunOutput } from "../../core/interfaces/interactive-runs.ts";
import {
  type Call,
  Call_AttachContainerInput_Type as InputType,
  Call_Type as CallType,
  type ProcessIO,
  ProcessIO_Control_Type as ControlType,
  ProcessIO_Data_Type as DataType,
  ProcessIO_Type as ProcessIOType,
  Response_Type as ResponseType,
} from "../../wire/gen/mesos/v1/agent/agent.ts";
import type { AgentOutcome } from "./agent-outcome.ts";
import { Denied } from "../permission.ts";
import { status } from "../status.ts";

const NOT_ALLOWED = "Operators may not use the containers of this agent: see --allow-exec";
const SIGKILL = 9;
const MAX_SIGNAL = 64;

/** For these errors, Mesos returns a different HTTP status than the rest of the API does. */
const launchStatuses: Partial<Record<ErrorCode, number>> = { refused: 400, unavailable: 400, not_found: 400 };
const attachStatuses: Partial<Record<ErrorCode, number>> = { unavailable: 500 };
const removeStatuses: Partial<Record<ErrorCode, number>> = { conflict: 500 };

/** Handles a validated call. Returns undefined if it is not a container call. `signal` aborts when the client disconnects. */
export async function handleContainerCall(
  containers: LaunchedContainers | undefined,
  call: Call,
  signal: AbortSignal,
): Promise<AgentOutcome | undefined> {
  const payload = containerCall(call);
  if (payload === undefined) return undefined;
  if (containers === undefined) return status(403, NOT_ALLOWED);
  const name = containerName(payload.containerId!);
  switch (call.type) {
    case CallType.LAUNCH_CONTAINER:
    case CallType.LAUNCH_NESTED_CONTAINER:
      return withStatus(launchStatuses, async () => status((await containers.launch(launchRequestOf(name, payload.launch!))) ? 200 : 202, ""));
    case CallType.LAUNCH_NESTED_CONTAINER_SESSION:
      return withStatus(launchStatuses, async () => {
        const output = await containers.session(launchRequestOf(name, payload.launch!), signal);
        return output === undefined ? status(202, "") : { kind: "output", output: messagesOf(output) };
      });
    case CallType.WAIT_CONTAINER:
      return { kind: "response", response: { type: ResponseType.WAIT_CONTAINER, waitContainer: await containers.wait(name, signal) } };
    case CallType.WAIT_NESTED_CONTAINER:
      return {
        kind: "response",
        response: { type: ResponseType.WAIT_NESTED_CONTAINER, waitNestedContainer: await containers.wait(name, signal) },
      };
    case CallType.KILL_CONTAINER:
    case CallType.KILL_NESTED_CONTAINER:
      return kill(containers, name, (call.killContainer ?? call.killNestedContainer)?.signal ?? SIGKILL);
    case CallType.REMOVE_CONTAINER:
    case CallType.REMOVE_NESTED_CONTAINER:
      return withStatus(removeStatuses, async () => {
        await containers.remove(name);
        return status(200, "");
      });
    case CallType.ATTACH_CONTAINER_OUTPUT:
      return withStatus(attachStatuses, async () => ({ kind: "output", output: messagesOf(await containers.output(name, signal)) }));
    default:
      return undefined;
  }
}

/** The Mesos CLI gives up 30 s after it has sent its last input. */
const FINAL_RESPONSE_TIMEOUT_MS = 20_000;

/**
 * Streams a client's records to the input of the container named in the first record. If the records end with the input still open,
 * the response is immediate, and another client may attach. If the input was closed or the container ended first, the response follows
 * the last output, but after a closed input it waits only as long as clients do. `onBegin` is called when the client may start writing.
 */
export async function attachInput(
  containers: LaunchedContainers | undefined,
  records: AsyncIterator<Call>,
  first: Call,
  signal: AbortSignal,
  onBegin: () => void,
  clock: Clock = systemClock,
): Promise<AgentOutcome> {
  if (first.attachContainerInput?.type !== InputType.CONTAINER_ID) return status(400, "Expecting 'attach_container_input.type' to be CONTAINER_ID");
  if (containers === undefined) return status(403, NOT_ALLOWED);
  const name = containerName(first.attachContainerInput.containerId!);
  return withStatus(attachStatuses, async () => {
    using input = await containers.input(name);
    onBegin();
    const containerEnded = containers.over(name, signal).then(() => status(200, ""));
    const copying = copyInput(records, input);
    // Errors in records that arrive after the response are ignored.
    copying.catch(() => {});
    const hasEndedInput = await Promise.race([containerEnded, copying]);
    if (typeof hasEndedInput === "object") return hasEndedInput;
    if (!hasEndedInput) return status(200, "");
    using deadline = withDeadline(signal, FINAL_RESPONSE_TIMEOUT_MS, clock);
    const timedOut = new Promise<AgentOutcome>((resolve) => void onAbort(deadline.signal, () => resolve(status(200, ""))));
    return await Promise.race([containerEnded, timedOut]);
  });
}

/** Copies records to the container's input. Resolves to true if the client closed the input. */
async function copyInput(records: AsyncIterator<Call>, input: ContainerInput): Promise<boolean> {
  let hasEnded = false;
  for (let next = await records.next(); next.done !== true; next = await records.next()) {
    const { data, control } = processIOOf(next.value);
    const size = control?.ttyInfo?.windowSize;
    if (size !== undefined) await input.resize({ rows: size.rows ?? 0, columns: size.columns ?? 0 });
    if (data?.data === undefined || hasEnded) continue;
    // A terminal cannot be closed this way: its end-of-file is a control character.
    hasEnded = data.data.length === 0 && !input.isTerminal;
    if (hasEnded) input.end();
    else await input.write(data.data);
  }
  return hasEnded;
}

function processIOOf({ type, attachContainerInput: payload }: Call): ProcessIO {
  const expecting = (field: string, what = "present"): MesarchError => new MesarchError("invalid", `Expecting '${field}' to be ${what}`);
  if (type !== CallType.ATTACH_CONTAINER_INPUT) throw expecting("type", "ATTACH_CONTAINER_INPUT");
  if (payload?.type !== InputType.PROCESS_IO) throw expecting("attach_container_input.type", "PROCESS_IO");
  const io = payload.processIo;
  if (io === undefined) throw expecting("attach_container_input.process_io");
  if (io.type === ProcessIOType.DATA) {
    if (io.data?.type !== DataType.STDIN) throw expecting("process_io.data.type", "STDIN");
    if (io.data.data === undefined) throw expecting("process_io.data.data");
  } else if (io.type === ProcessIOType.CONTROL) {
    if (io.control?.type === undefined) throw expecting("process_io.control.type");
    if (io.control.type === ControlType.TTY_INFO && io.control.ttyInfo?.windowSize === undefined) throw expecting("tty_info.window_size");
  } else throw expecting("process_io.type");
  return io;
}

async function kill(containers: LaunchedContainers, name: string, signal: number): Promise<AgentOutcome> {
  if (signal < 1 || signal > MAX_SIGNAL) return status(400, `There is no signal ${signal}`);
  const existed = await containers.kill(name, signal);
  return existed ? status(200, "") : status(404, `Container '${name}' cannot be found (or is already killed)`);
}

function launchRequestOf(
  name: string,
  { command, container, resources = [], limits = {} }: NonNullable<ContainerCall["launch"]>,
): ContainerLaunchRequest {
  return { name, command: command!, container, resources, limits };
}

async function withStatus(codes: Partial<Record<ErrorCode, number>>, act: () => Promise<AgentOutcome>): Promise<AgentOutcome> {
  try {
    return await act();
  } catch (error) {
    const { code, message } = toMesarchError(error);
    if (code === "internal" || error instanceof Denied) throw error;
    return status(codes[code] ?? errorTable[code].http, message);
  }
}

async function* messagesOf(output: AsyncIterable<RunOutput>): AsyncGenerator<ProcessIO, void> {
  for await (const { from, data } of output) {
    yield { type: ProcessIOType.DATA, data: { type: from === "stdout" ? DataType.STDOUT : DataType.STDERR, data } };
  }
}
