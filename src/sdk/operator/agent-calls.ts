/** Calls to the agent of a task: its files, and signals. They do not depend on the masters. */
import { type ClientReadableStream, Metadata, type ServiceError } from "@grpc/grpc-js";
import { onAbort } from "../../util/async/abort.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { AgentOperatorServiceClient, type FileEntries, type LogChunk } from "../../wire/gen/mesarch/v1/agent_operator.ts";
import type { TaskView } from "../../wire/gen/mesarch/v1/operator.ts";
import { grpcError } from "../errors.ts";
import type { CallOptions } from "../scheduler/pending-calls.ts";
import type { OperatorConnection } from "./connection.ts";
import { CODE_KEY } from "../../core/model/metadata-keys.ts";
import { callTimeout } from "../../wire/call-timeout.ts";
import { startTimeout } from "../../util/async/timeout.ts";
import { ImageServiceClient, type ResolveImageRequest, type ResolveImageResponse } from "../../wire/gen/mesarch/v1/images.ts";

/** Matches gRPC's error for a call that cannot have been sent. */
export const NEVER_CONNECTED = /No connection established|Name resolution failed/;

/** The files in a task's sandbox. Paths are relative to it. Dispose of it to release the connection to the agent. */
export interface TaskFiles extends Disposable {
  /** Yields a directory's entries in batches, in no order. For another kind of file, it yields that file. */
  list(path: string): AsyncGenerator<FileEntries, undefined>;
  /** Yields as many bytes as the file had when it was opened. */
  read(path: string): AsyncGenerator<Uint8Array, undefined>;
}

type Connection = Pick<OperatorConnection, "agents" | "clock" | "timeoutMs">;

/** @internal */
export function openTaskFiles(connection: Connection, task: TaskView, options: CallOptions): TaskFiles {
  const launchId = launchIdOf(task);
  const agent = connection.agents.borrow(AgentOperatorServiceClient, task.agentAddress);
  const what = (path: string): string => `${path} of ${describe(task)}`;
  return {
    list: (path) => receive<FileEntries>(() => agent.client.listFiles({ launchId, path }), what(path), connection, options),
    async *read(path): AsyncGenerator<Uint8Array, undefined> {
      for await (const { data } of receive<LogChunk>(() => agent.client.readFile({ launchId, path }), what(path), connection, options)) yield data;
    },
    [Symbol.dispose]: () => agent[Symbol.dispose](),
  };
}

/** The timeout applies to the wait for each message, so neither a large file nor a slow consumer exceeds it. */
async function* receive<T>(
  open: () => ClientReadableStream<T>,
  what: string,
  connection: Connection,
  { signal, timeoutMs = connection.timeoutMs }: CallOptions,
): AsyncGenerator<T, undefined> {
  signal?.throwIfAborted();
  const stream = open().on("error", () => {});
  let isLate = false;
  const startTimer = (): (() => void) =>
    startTimeout(
      timeoutMs,
      () => {
        isLate = true;
        stream.cancel();
      },
      connection.clock,
    );
  let cancelTimer = startTimer();
  const stopListening = onAbort(signal, () => stream.cancel());
  try {
    for await (const message of stream as AsyncIterable<T>) {
      cancelTimer();
      yield message;
      cancelTimer = startTimer();
    }
  } catch (error) {
    signal?.throwIfAborted();
    throw isLate ? new MesarchError("timed_out", `${what}: no answer within ${timeoutMs} ms`) : grpcError(error as ServiceError, what);
  } finally {
    cancelTimer();
    stopListening();
    stream.cancel();
  }
}

/** @internal It is never retried, because the task would get the signal twice. */
export async function sendSignal(connection: Connection, task: TaskView, number: number, group: boolean, options: CallOptions): Promise<void> {
  const request = { launchId: launchIdOf(task), signal: number, group };
  options.signal?.throwIfAborted();
  using agent = connection.agents.borrow(AgentOperatorServiceClient, task.agentAddress);
  const { promise, resolve } = Promise.withResolvers<ServiceError | null>();
  const call = agent.client.signalTask(request, new Metadata(), callTimeout(options.timeoutMs ?? connection.timeoutMs), resolve);
  const error = await promise.finally(onAbort(options.signal, () => call.cancel()));
  if (error === null) return;
  options.signal?.throwIfAborted();
  const failure = grpcError(error, describe(task));
  // Only the agent's own refusal, or a connection that was never made, proves that nothing was sent.
  const isCertain = error.metadata.get(CODE_KEY).length > 0 || NEVER_CONNECTED.test(error.details);
  const isUncertain = !isCertain && (failure.code === "unavailable" || failure.code === "timed_out");
  if (!isUncertain) throw failure;
  throw new MesarchError(failure.code, failure.message, {
    cause: error,
    remedy: "The signal may have been delivered: check before you send it again.",
  });
}

/** @internal */
export async function resolveOnAgent(
  connection: Connection,
  address: string,
  request: ResolveImageRequest,
  options: CallOptions,
): Promise<ResolveImageResponse> {
  options.signal?.throwIfAborted();
  using agent = connection.agents.borrow(ImageServiceClient, address);
  const { promise, resolve, reject } = Promise.withResolvers<ResolveImageResponse>();
  const call = agent.client.resolveImage(request, new Metadata(), callTimeout(options.timeoutMs ?? connection.timeoutMs), (error, response) =>
    error === null ? resolve(response) : reject(grpcError(error, `agent ${address}`)),
  );
  return await promise.finally(onAbort(options.signal, () => call.cancel()));
}

function launchIdOf({ record, agentAddress }: TaskView): string {
  if (record !== undefined && agentAddress !== "") return record.launchId;
  throw new MesarchError("not_found", `the address of agent "${record?.agentId ?? ""}" is not known`, { remedy: "See: mesarch agent list" });
}

function describe({ record, agentAddress }: TaskView): string {
  return `task "${record?.info?.taskId?.value ?? ""}" at agent ${agentAddress}`;
}
