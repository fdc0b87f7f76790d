/**
 * The API for writing an executor: a process that an agent starts to run a framework's tasks. If the agent restarts, the session
 * reconnects and resends the updates that the agent has not stored.
 */
import { randomBytes } from "node:crypto";
import type { ClientRequest, IncomingMessage } from "node:http";
import { setTimeout as pause } from "node:timers/promises";
import { MesarchError } from "../../util/base/errors.ts";
import { parseDuration } from "../../util/base/units.ts";
import { Call, Call_Type as CallType, Event, Event_Type as EventType } from "../../wire/gen/mesos/v1/executor/executor.ts";
import { type TaskInfo, type TaskState, type TaskStatus, TaskStatus_Source as Source } from "../../wire/gen/mesos/v1/mesos.ts";
import { idOf, invalidArgument, objectOf } from "../arguments.ts";
import { completeMessage } from "../messages.ts";
import { AgentClient } from "./agent-client.ts";
import { EventQueue } from "../scheduler/event-queue.ts";
import { type ExecutorEvent, executorEvents } from "./executor-events.ts";
import { type HttpResponse, describeHttpError, readResponse } from "../transport/http-client.ts";
import { onRecords } from "../transport/http-records.ts";
import * as keys from "../option-keys.ts";
import { checkOptions } from "../unknown-options.ts";

export interface ExecutorOptions {
  /** The environment variables that the agent set for this process. Default: `process.env`. */
  readonly env?: Readonly<Record<string, string | undefined>>;
}

/** Optional fields of a status update, which are passed on to the framework. */
export type UpdateOptions = Partial<Pick<TaskStatus, "message" | "data" | "healthy" | "labels" | "reason">>;

const PATH = "/api/v1/executor";
const PROTOBUF = { "Content-Type": "application/x-protobuf", Accept: "application/x-protobuf" };
/** An agent sends a heartbeat every 30 minutes. */
const IDLE_TIMEOUT_MS = 65 * 60_000;
const CALL_IDLE_TIMEOUT_MS = 30_000;
const DEFAULT_BACKOFF_MS = 2_000;
const REQUIRED_VARIABLES = ["MESOS_AGENT_ENDPOINT", "MESOS_FRAMEWORK_ID", "MESOS_EXECUTOR_ID"] as const;

/** Resolves once the agent accepts the subscription. Rejects if no agent started this process, or if the executor must shut down. */
export async function connectExecutor(options: ExecutorOptions = {}): Promise<ExecutorSession> {
  checkOptions("connectExecutor", options, keys.EXECUTOR);
  const env = objectOf("options", options).env ?? process.env;
  const missing = REQUIRED_VARIABLES.filter((name) => (env[name] ?? "") === "");
  if (missing.length > 0) {
    throw new MesarchError(
      "invalid",
      `this process was not started by an agent: ${missing.join(", ")} ${missing.length === 1 ? "is" : "are"} not set`,
      {
        remedy: "Launch it as the executor of a task.",
      },
    );
  }
  const session = new ExecutorSession(env);
  await session.subscribed;
  return session;
}

export class ExecutorSession implements AsyncDisposable {
  readonly frameworkId: string;
  readonly executorId: string;
  /** The events from the agent. Read them in a single loop. */
  readonly events: AsyncIterable<ExecutorEvent>;
  /** Settles with the first subscription. */
  readonly subscribed: Promise<void>;
  readonly #first = Promise.withResolvers<void>();
  /** The agent's addresses. The first one is tried next. */
  readonly #addresses: string[];
  readonly #backoffMs: number;
  readonly #recoveryMs: number;
  readonly #headers: Readonly<Record<string, string>>;
  readonly #client: AgentClient;
  readonly #queue = new EventQueue<ExecutorEvent>({ capacity: Infinity });
  /** Launched tasks for which no update has been acknowledged yet. */
  readonly #tasks = new Map<string, TaskInfo>();
  /** Unacknowledged updates by hexadecimal uuid, oldest first. They are resent until the agent has stored them. */
  readonly #updates = new Map<string, { readonly status: TaskStatus; readonly stored: PromiseWithResolvers<void> }>();
  readonly #closed = new AbortController();
  #stream: ClientRequest | undefined;
  #isShuttingDown = false;
  /** The tail of a serial queue. Calls are sent one at a time, because their order matters. */
  #last: Promise<unknown> = Promise.resolve();

  constructor(env: Readonly<Record<string, string | undefined>>) {
    this.#addresses = [env["MESOS_DOMAIN_SOCKET"] ?? "", env["MESOS_AGENT_ENDPOINT"]!].filter((address) => address !== "");
    this.#client = new AgentClient(env["MESOS_SANDBOX"]);
    this.frameworkId = env["MESOS_FRAMEWORK_ID"]!;
    this.executorId = env["MESOS_EXECUTOR_ID"]!;
    const token = env["MESOS_EXECUTOR_AUTHENTICATION_TOKEN"];
    this.#headers = { ...PROTOBUF, ...(token && { Authorization: `Bearer ${token}` }) };
    this.#backoffMs = parseDuration(env["MESOS_SUBSCRIPTION_BACKOFF_MAX"] ?? "") ?? DEFAULT_BACKOFF_MS;
    // Without checkpointing, a restarted agent does not recover its executors, so there is no point in waiting.
    this.#recoveryMs = env["MESOS_CHECKPOINT"] === "1" ? (parseDuration(env["MESOS_RECOVERY_TIMEOUT"] ?? "") ?? Infinity) : 0;
    this.events = this.#queue;
    this.subscribed = this.#first.promise;
    this.subscribed.catch(() => {});
    void this.#run();
  }

  /** Sends a status update. Resolves once the agent has stored it; from then on the agent is responsible for its delivery. */
  async update(task: string | TaskInfo, state: TaskState, options: UpdateOptions = {}): Promise<void> {
    checkOptions("ExecutorSession.update", options, keys.UPDATE);
    if (this.#closed.signal.aborted) return;
    const taskId = idOf("task", typeof task === "string" ? task : objectOf("task", task).taskId?.value);
    if (state === undefined || state === null) throw invalidArgument("state", "a TaskState", state);
    const uuid = randomBytes(16);
    const common = { taskId: { value: taskId }, executorId: { value: this.executorId }, source: Source.SOURCE_EXECUTOR };
    const status = completeMessage<TaskStatus>("mesos.v1.TaskStatus", { ...options, ...common, state, uuid, timestamp: Date.now() / 1000 }, "");
    const stored = Promise.withResolvers<void>();
    this.#updates.set(uuid.toString("hex"), { status, stored });
    void this.#post({ type: CallType.UPDATE, update: { status } });
    await stored.promise;
  }

  /** Sends a message to the framework. Delivery is not guaranteed. */
  async message(data: Uint8Array): Promise<void> {
    if (!(data instanceof Uint8Array)) throw invalidArgument("data", "a Uint8Array", data);
    await this.#post({ type: CallType.MESSAGE, message: { data } });
  }

  /** Closes the connection. Updates that the agent has not stored are lost, so await them first. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#end(undefined);
    await this.#last;
  }

  /** Subscribes again after each disconnection, until the session ends. */
  async #run(): Promise<void> {
    for (let lostAt = performance.now(); !this.#closed.signal.aborted;) {
      const wasSubscribed = await this.#subscribe();
      if (wasSubscribed) lostAt = performance.now();
      if (this.#closed.signal.aborted) return;
      if (this.#isShuttingDown) return this.#end(undefined);
      if (performance.now() - lostAt >= this.#recoveryMs) return this.#end("the agent did not come back in time");
      await pause(Math.random() * this.#backoffMs, undefined, { signal: this.#closed.signal }).catch(() => {});
    }
  }

  /** Subscribes once. Resolves when the connection ends, to whether the agent had accepted the subscription. */
  #subscribe(): Promise<boolean> {
    const { promise, resolve } = Promise.withResolvers<boolean>();
    const subscribe = {
      unacknowledgedTasks: [...this.#tasks.values()],
      unacknowledgedUpdates: [...this.#updates.values()].map(({ status }) => ({ status })),
    };
    const body = this.#encode({ type: CallType.SUBSCRIBE, subscribe });
    const request = this.#client.open(this.#addresses[0]!, {
      path: PATH,
      body,
      headers: this.#headers,
      silenceMs: IDLE_TIMEOUT_MS,
      signal: this.#closed.signal,
    });
    this.#stream = request;
    request.on("error", () => {
      this.#addresses.push(this.#addresses.shift()!);
      resolve(false);
    });
    request.on("response", (response: IncomingMessage) => {
      if (response.statusCode !== 200)
        return void readResponse(response)
          .then(
            (refusal) => this.#refused(refusal),
            () => {},
          )
          .then(() => resolve(false));
      onRecords(
        response,
        (record) => this.#onEvent(Event.decode(record)),
        () => resolve(true),
      );
    });
    return promise;
  }

  /** A 5xx status is retried, because a starting agent has not recovered its executors yet. */
  #refused({ status, text }: HttpResponse): void {
    if (status < 500) this.#end(`the agent refused this executor: ${text}`);
  }

  #onEvent(event: Event): void {
    if (event.type === EventType.SUBSCRIBED) return this.#first.resolve();
    if (event.acknowledged !== undefined) return this.#acknowledged(event.acknowledged);
    for (const each of executorEvents(event)) {
      if (each.type === "shutdown") return this.#shutDown(each.reason);
      if (each.type === "launch") this.#tasks.set(each.task.taskId?.value ?? "", each.task);
      this.#queue.deliver(each);
    }
  }

  /** Task updates can still be sent until the agent closes the connection. That connection no longer keeps the process alive. */
  #shutDown(reason: string): void {
    this.#isShuttingDown = true;
    this.#queue.deliver({ type: "shutdown", reason });
    this.#queue.end();
    this.#first.reject(new MesarchError("refused", reason));
    this.#stream?.socket?.unref();
  }

  #acknowledged({ taskId, uuid = new Uint8Array() }: NonNullable<Event["acknowledged"]>): void {
    const key = Buffer.from(uuid).toString("hex");
    this.#tasks.delete(taskId?.value ?? "");
    this.#updates.get(key)?.stored.resolve();
    this.#updates.delete(key);
  }

  #post(call: Partial<Call>): Promise<void> {
    const sent = this.#last.then(async () => {
      if (this.#closed.signal.aborted) return;
      const request = { path: PATH, body: this.#encode(call), headers: this.#headers, silenceMs: CALL_IDLE_TIMEOUT_MS, signal: this.#closed.signal };
      const { status, text } = await this.#client.request(this.#addresses[0]!, request);
      if (status !== 202) throw new Error(text);
    });
    // A failed call closes the stream. The next subscription resends all unacknowledged updates.
    this.#last = sent.catch((error: Error) => void this.#stream?.destroy(new Error(describeHttpError(error))));
    return this.#last as Promise<void>;
  }

  /** `reason` is set if the application did not end the session itself, and is delivered as a shutdown event. */
  #end(reason: string | undefined): void {
    if (this.#closed.signal.aborted) return;
    if (reason !== undefined) this.#queue.deliver({ type: "shutdown", reason });
    this.#queue.end();
    this.#closed.abort();
    this.#first.reject(new MesarchError("refused", reason ?? "the session was closed"));
    for (const { stored } of this.#updates.values()) stored.resolve();
    this.#client[Symbol.dispose]();
  }

  #encode(call: Partial<Call>): Uint8Array {
    return Call.encode({ ...call, executorId: { value: this.executorId }, frameworkId: { value: this.frameworkId } }).finish();
  }
}
