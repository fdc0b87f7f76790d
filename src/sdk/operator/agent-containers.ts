/** A client for the container calls of the Mesos agent API: launch, list, attach, wait and kill. */
import type { ClientRequest, IncomingMessage } from "node:http";
import { drained } from "../../util/async/drained.ts";
import { MesarchError, type ErrorCode } from "../../util/base/errors.ts";
import { CHANNEL_PATH, type ChannelRequest, decodeChannelError } from "../../core/model/task-channel.ts";
import type { TaskChannel } from "../../core/interfaces/task-channels.ts";
import { readBody } from "../../util/net/read-body.ts";
import { encodeRecord, RecordDecoder } from "../../wire/recordio.ts";
import {
  Call,
  type Call_AttachContainerInput as AttachInput,
  Call_AttachContainerInput_Type as InputType,
  Call_Type as CallType,
  ProcessIO,
  ProcessIO_Control_Type as ControlType,
  ProcessIO_Data_Type as DataType,
  ProcessIO_Type as ProcessIOType,
  Response,
  type Response_GetContainers_Container as Container,
} from "../../wire/gen/mesos/v1/agent/agent.ts";
import {
  type CommandInfo,
  type ContainerID,
  ContainerInfo_Type as ContainerType,
  type TTYInfo_WindowSize as WindowSize,
} from "../../wire/gen/mesos/v1/mesos.ts";
import { HttpClient, type HttpClientOptions, describeHttpError, readResponse } from "../transport/http-client.ts";
import { timeoutSignal } from "../../util/async/abort.ts";
import { startTimeout, scaled } from "../../util/async/timeout.ts";

const PATH = "/api/v1";
const PROTOBUF = "application/x-protobuf";
const RECORDS = "application/recordio";
const MAX_RECORD_BYTES = 16 * 1024 * 1024;
/** The longest response lists the containers, with about 1 KiB for each. */
const MAX_RESPONSE_BYTES = 64 * 1024 * 1024;
/** Agents send a heartbeat every 30 s. */
const IDLE_TIMEOUT_MS = 100_000;
const HEARTBEAT_MS = 30_000;
/** The longest wait for the reason why a stream was reset. */
const DIAGNOSIS_MS = 5_000;

export interface OutputPart {
  readonly from: "stdout" | "stderr";
  readonly data: Uint8Array;
}

/** The standard input of a container. */
export interface InputStream {
  /** Resolves when the stream can accept more data. */
  write(data: Uint8Array): Promise<void>;
  resize(size: WindowSize): void;
  /** Signals the end of input, if the container has no terminal. */
  end(): void;
  /** Resolves when the agent stops accepting input because the container has exited. Rejects with the agent's error otherwise. */
  readonly closed: Promise<void>;
  /** Detaches from the container. */
  detach(): void;
}

/** Rejections are `MesarchError`s. */
export class AgentContainers implements Disposable {
  readonly #http: HttpClient;
  readonly #address: string;

  /** `address` is the host:port of the agent's HTTP API. Get `options` from `agentHttp`. */
  constructor(address: string, options: HttpClientOptions = {}) {
    this.#http = new HttpClient(options);
    this.#address = address;
  }

  /** Launches a standalone or nested container. */
  async launch(containerId: ContainerID, command: CommandInfo): Promise<void> {
    await this.#call({ type: CallType.LAUNCH_CONTAINER, launchContainer: { containerId, command, resources: [], limits: {} } });
  }

  /** Lists the containers of tasks, with their resource usage. */
  async list(signal: AbortSignal, showNested: boolean = true): Promise<Container[]> {
    const call: Call = { type: CallType.GET_CONTAINERS, getContainers: { showNested } };
    return (await this.#call(call, signal)).getContainers?.containers ?? [];
  }

  /** Runs a command in a nested container. The output ends when the command exits, and the command is stopped if the reader leaves. */
  session(
    containerId: ContainerID,
    command: CommandInfo,
    windowSize: WindowSize | undefined,
    signal: AbortSignal,
  ): Promise<AsyncGenerator<OutputPart, void>> {
    const container = windowSize && { type: ContainerType.MESOS, volumes: [], networkInfos: [], ttyInfo: { windowSize } };
    return this.#output(
      { type: CallType.LAUNCH_NESTED_CONTAINER_SESSION, launchNestedContainerSession: { containerId, command, container } },
      signal,
    );
  }

  /** Streams a container's output from now on. */
  output(containerId: ContainerID, signal: AbortSignal): Promise<AsyncGenerator<OutputPart, void>> {
    return this.#output({ type: CallType.ATTACH_CONTAINER_OUTPUT, attachContainerOutput: { containerId } }, signal);
  }

  input(containerId: ContainerID): InputStream {
    const headers = { "Content-Type": RECORDS, "Message-Content-Type": PROTOBUF, Accept: PROTOBUF };
    const request = this.#http.openUpload(this.#address, { path: PATH, headers, silenceMs: 0 });
    const send = (attachContainerInput: AttachInput): boolean =>
      request.write(encodeRecord(Call.encode({ type: CallType.ATTACH_CONTAINER_INPUT, attachContainerInput }).finish()));
    const io = (processIo: ProcessIO): boolean => send({ type: InputType.PROCESS_IO, processIo });
    const data = (bytes: Uint8Array): boolean => io({ type: ProcessIOType.DATA, data: { type: DataType.STDIN, data: bytes } });
    send({ type: InputType.CONTAINER_ID, containerId });
    const heartbeats = setInterval(
      () => io({ type: ProcessIOType.CONTROL, control: { type: ControlType.HEARTBEAT, heartbeat: {} } }),
      HEARTBEAT_MS,
    ).unref();
    request.once("close", () => clearInterval(heartbeats));
    return {
      write: async (bytes) => {
        // An empty write is skipped, because it would signal the end of input.
        if (bytes.length === 0 || data(bytes) || request.destroyed) return;
        await drained(request);
      },
      resize: (windowSize) => void io({ type: ProcessIOType.CONTROL, control: { type: ControlType.TTY_INFO, ttyInfo: { windowSize } } }),
      end: () => void data(new Uint8Array()),
      closed: this.#awaitResponse(request).then(async (response) => void (await readResponse(response))),
      detach: () => void request.end(),
    };
  }

  /**
   * @internal Opens a channel to a port or the files of a task. The signal closes it. Its output has an empty part where the task's side
   * has finished writing, and ends when both sides have.
   */
  async channel({ value = "" }: ContainerID, wanted: ChannelRequest, signal: AbortSignal): Promise<TaskChannel> {
    const query = new URLSearchParams({ container: value });
    for (const [name, each] of Object.entries(wanted)) query.set(name, String(each));
    const request = this.#http.openUpload(this.#address, { path: `${CHANNEL_PATH}?${query}`, silenceMs: 0, signal });
    const response = await this.#awaitResponse(request).catch((error: MesarchError) => {
      request.destroy();
      throw decodeChannelError(error.message) ?? error;
    });
    return {
      output: channelData(this.#parts(response, signal)),
      write: async (bytes) => {
        if (!request.destroyed && !request.write(bytes)) await drained(request);
      },
      end: () => void request.end(),
    };
  }

  /** Resolves to the container's wait(2) status, or undefined if the status is unknown. */
  async wait(containerId: ContainerID, signal: AbortSignal): Promise<number | undefined> {
    return (await this.#call({ type: CallType.WAIT_CONTAINER, waitContainer: { containerId } }, signal)).waitContainer?.exitStatus;
  }

  async kill(containerId: ContainerID, signal: number): Promise<void> {
    await this.#call({ type: CallType.KILL_CONTAINER, killContainer: { containerId, signal } });
  }

  [Symbol.dispose](): void {
    this.#http[Symbol.dispose]();
  }

  async #call(call: Call, signal?: AbortSignal): Promise<Response> {
    const headers = { "Content-Type": PROTOBUF, Accept: PROTOBUF };
    const request = this.#http.open(this.#address, {
      path: PATH,
      body: Call.encode(call).finish(),
      headers,
      silenceMs: 0,
      ...(signal && { signal }),
    });
    const { bytes, isTruncated } = await readBody(await this.#awaitResponse(request), MAX_RESPONSE_BYTES);
    if (isTruncated) throw new MesarchError("exhausted", `the response of the agent at ${this.#address} is larger than ${MAX_RESPONSE_BYTES} bytes`);
    return Response.decode(bytes);
  }

  async #output(call: Call, signal: AbortSignal): Promise<AsyncGenerator<OutputPart, void>> {
    const headers = { "Content-Type": PROTOBUF, Accept: RECORDS, "Message-Accept": PROTOBUF };
    const request = this.#http.open(this.#address, { path: PATH, body: Call.encode(call).finish(), headers, silenceMs: 0, signal });
    return this.#parts(await this.#awaitResponse(request), signal);
  }

  async *#parts(response: IncomingMessage, signal: AbortSignal): AsyncGenerator<OutputPart, void> {
    const records = new RecordDecoder(MAX_RECORD_BYTES);
    // The idle timeout runs only while waiting for a chunk, so that a slow consumer does not trigger it.
    const onIdle = (): void => void response.destroy(new Error("nothing was said"));
    const chunks = response[Symbol.asyncIterator]() as AsyncIterator<Buffer>;
    for (;;) {
      const cancelTimeout = startTimeout(IDLE_TIMEOUT_MS, onIdle);
      const next = await chunks
        .next()
        .catch(async (error: Error) => {
          const rejection = signal.aborted ? undefined : await this.#credentialError();
          throw rejection ?? new MesarchError("unavailable", `the agent at ${this.#address} ended the connection`, { cause: error });
        })
        .finally(cancelTimeout);
      if (next.done === true) return;
      for (const record of records.push(next.value)) {
        const { data } = ProcessIO.decode(record);
        if (data?.data !== undefined) yield { from: data.type === DataType.STDERR ? "stderr" : "stdout", data: data.data };
      }
    }
  }

  /** An agent resets the streams of a caller whose credentials are no longer valid. Only a new request gets the reason. */
  async #credentialError(): Promise<MesarchError | undefined> {
    return this.#call({ type: CallType.GET_VERSION }, timeoutSignal(scaled(DIAGNOSIS_MS))).then(
      () => undefined,
      (error: unknown) => (error instanceof MesarchError && error.code === "unauthenticated" ? error : undefined),
    );
  }

  async #awaitResponse(request: ClientRequest): Promise<IncomingMessage> {
    const { promise, resolve, reject } = Promise.withResolvers<IncomingMessage>();
    request.on("response", resolve).on("error", (error) => {
      reject(new MesarchError("unavailable", `the agent at ${this.#address} ${describeHttpError(error)}`, { cause: error }));
    });
    const response = await promise;
    if (response.statusCode === 200) return response;
    const { status, text } = await readResponse(response);
    throw new MesarchError(codes[status] ?? "unavailable", text);
  }
}

async function* channelData(parts: AsyncIterable<OutputPart>): AsyncGenerator<Uint8Array, void> {
  for await (const { from, data } of parts) {
    if (from === "stderr") throw decodeChannelError(Buffer.from(data).toString()) ?? new MesarchError("internal", "the agent sent an invalid error");
    yield data;
  }
}

const codes: Readonly<Record<number, ErrorCode>> = {
  400: "invalid",
  401: "unauthenticated",
  403: "refused",
  404: "not_found",
  409: "conflict",
  429: "exhausted",
  501: "refused",
};
