/** Containers of one agent: launched, talked to and waited for by the API that agents have of Mesos. */
import type { ClientRequest, IncomingMessage } from "node:http";
import { drained } from "../../async/drained.ts";
import { MesarchError, type ErrorCode } from "../../base/errors.ts";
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
import { HttpClient, type HttpClientOptions, httpTrouble, readAnswer } from "../transport/http-client.ts";

const PATH = "/api/v1";
const PROTOBUF = "application/x-protobuf";
const RECORDS = "application/recordio";
const MAX_RECORD_BYTES = 16 * 1024 * 1024;
/** Agents say something every 30 s. */
const SILENCE_MS = 100_000;
const HEARTBEAT_MS = 30_000;
/** The longest wait for the reason why a stream was reset. */
const DIAGNOSIS_MS = 5_000;

export interface OutputPart {
  readonly from: "stdout" | "stderr";
  readonly data: Uint8Array;
}

/** What goes in to a container. */
export interface InputStream {
  /** Resolves when more is taken. */
  write(data: Uint8Array): Promise<void>;
  resize(size: WindowSize): void;
  /** Of the input itself, where that is no terminal. */
  end(): void;
  /** Resolves when the agent takes nothing more, because the container has ended. Rejects with what it says instead. */
  readonly over: Promise<void>;
  /** Lets go of the container. */
  detach(): void;
}

/** Rejections are `MesarchError`s. */
export class AgentContainers implements Disposable {
  readonly #http: HttpClient;
  readonly #address: string;

  /** `address`: host:port of the agent's HTTP API; `options`: how it is spoken to, see `agentHttp`. */
  constructor(address: string, options: HttpClientOptions = {}) {
    this.#http = new HttpClient(options);
    this.#address = address;
  }

  /** A container of its own, or in another one. */
  async launch(containerId: ContainerID, command: CommandInfo): Promise<void> {
    await this.#ask({ type: CallType.LAUNCH_CONTAINER, launchContainer: { containerId, command, resources: [], limits: {} } });
  }

  /** Those of tasks, with what they use. */
  async list(signal: AbortSignal): Promise<Container[]> {
    const call: Call = { type: CallType.GET_CONTAINERS, getContainers: { showNested: true } };
    return (await this.#ask(call, signal)).getContainers?.containers ?? [];
  }

  /** Runs a command in a container. It ends with the returned output, or when that is no longer read. */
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

  /** What a container shows from now on. */
  output(containerId: ContainerID, signal: AbortSignal): Promise<AsyncGenerator<OutputPart, void>> {
    return this.#output({ type: CallType.ATTACH_CONTAINER_OUTPUT, attachContainerOutput: { containerId } }, signal);
  }

  input(containerId: ContainerID): InputStream {
    const headers = { "Content-Type": RECORDS, "Message-Content-Type": PROTOBUF, Accept: PROTOBUF };
    const sent = this.#http.pour(this.#address, { path: PATH, headers, silenceMs: 0 });
    const say = (attachContainerInput: AttachInput): boolean =>
      sent.write(encodeRecord(Call.encode({ type: CallType.ATTACH_CONTAINER_INPUT, attachContainerInput }).finish()));
    const io = (processIo: ProcessIO): boolean => say({ type: InputType.PROCESS_IO, processIo });
    const data = (bytes: Uint8Array): boolean => io({ type: ProcessIOType.DATA, data: { type: DataType.STDIN, data: bytes } });
    say({ type: InputType.CONTAINER_ID, containerId });
    const beats = setInterval(
      () => io({ type: ProcessIOType.CONTROL, control: { type: ControlType.HEARTBEAT, heartbeat: {} } }),
      HEARTBEAT_MS,
    ).unref();
    sent.once("close", () => clearInterval(beats));
    return {
      write: async (bytes) => {
        // An empty one would be the end.
        if (bytes.length === 0 || data(bytes) || sent.destroyed) return;
        await drained(sent);
      },
      resize: (windowSize) => void io({ type: ProcessIOType.CONTROL, control: { type: ControlType.TTY_INFO, ttyInfo: { windowSize } } }),
      end: () => void data(new Uint8Array()),
      over: this.#answered(sent).then(async (answer) => void (await readAnswer(answer))),
      detach: () => void sent.end(),
    };
  }

  /** Its status as wait(2) tells it; undefined if nobody knows it. */
  async wait(containerId: ContainerID, signal: AbortSignal): Promise<number | undefined> {
    return (await this.#ask({ type: CallType.WAIT_CONTAINER, waitContainer: { containerId } }, signal)).waitContainer?.exitStatus;
  }

  async kill(containerId: ContainerID, signal: number): Promise<void> {
    await this.#ask({ type: CallType.KILL_CONTAINER, killContainer: { containerId, signal } });
  }

  [Symbol.dispose](): void {
    this.#http[Symbol.dispose]();
  }

  async #ask(call: Call, signal?: AbortSignal): Promise<Response> {
    const headers = { "Content-Type": PROTOBUF, Accept: PROTOBUF };
    const sent = this.#http.open(this.#address, { path: PATH, body: Call.encode(call).finish(), headers, silenceMs: 0, ...(signal && { signal }) });
    const chunks: Buffer[] = [];
    for await (const chunk of (await this.#answered(sent)) as AsyncIterable<Buffer>) chunks.push(chunk);
    return Response.decode(Buffer.concat(chunks));
  }

  async #output(call: Call, signal: AbortSignal): Promise<AsyncGenerator<OutputPart, void>> {
    const headers = { "Content-Type": PROTOBUF, Accept: RECORDS, "Message-Accept": PROTOBUF };
    const sent = this.#http.open(this.#address, { path: PATH, body: Call.encode(call).finish(), headers, silenceMs: 0, signal });
    return this.#parts(await this.#answered(sent), signal);
  }

  async *#parts(answer: IncomingMessage, signal: AbortSignal): AsyncGenerator<OutputPart, void> {
    const records = new RecordDecoder(MAX_RECORD_BYTES);
    // Only while we listen: it may be us who take their time.
    const silent = (): void => void answer.destroy(new Error("nothing was said"));
    const chunks = answer[Symbol.asyncIterator]() as AsyncIterator<Buffer>;
    for (;;) {
      const timer = setTimeout(silent, SILENCE_MS);
      const next = await chunks
        .next()
        .catch(async (error: Error) => {
          const rejection = signal.aborted ? undefined : await this.#credentialError();
          throw rejection ?? new MesarchError("unavailable", `the agent at ${this.#address} ended the connection`, { cause: error });
        })
        .finally(() => clearTimeout(timer));
      if (next.done === true) return;
      for (const record of records.push(next.value)) {
        const { data } = ProcessIO.decode(record);
        if (data?.data !== undefined) yield { from: data.type === DataType.STDERR ? "stderr" : "stdout", data: data.data };
      }
    }
  }

  /** An agent resets the streams of a caller whose credentials are no longer valid. Only a new request gets the reason. */
  async #credentialError(): Promise<MesarchError | undefined> {
    return this.#ask({ type: CallType.GET_VERSION }, AbortSignal.timeout(DIAGNOSIS_MS)).then(
      () => undefined,
      (error: unknown) => (error instanceof MesarchError && error.code === "unauthenticated" ? error : undefined),
    );
  }

  async #answered(sent: ClientRequest): Promise<IncomingMessage> {
    const { promise, resolve, reject } = Promise.withResolvers<IncomingMessage>();
    sent.on("response", resolve).on("error", (error) => {
      reject(new MesarchError("unavailable", `the agent at ${this.#address} ${httpTrouble(error)}`, { cause: error }));
    });
    const answer = await promise;
    if (answer.statusCode === 200) return answer;
    const { status, text } = await readAnswer(answer);
    throw new MesarchError(codes[status] ?? "unavailable", text);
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
