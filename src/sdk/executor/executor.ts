/**
 * Writes an executor: a process that an agent starts for a framework, to run its tasks. The agent may die and come back
 * meanwhile: the session finds it again, and repeats what it has not stored.
 */
import { randomBytes } from "node:crypto";
import type { ClientRequest, IncomingMessage } from "node:http";
import { setTimeout as pause } from "node:timers/promises";
import { MesarchError } from "../../base/errors.ts";
import { parseDuration } from "../../config/units.ts";
import { Call, Call_Type as CallType, Event, Event_Type as EventType } from "../../wire/gen/mesos/v1/executor/executor.ts";
import { type TaskInfo, type TaskState, type TaskStatus, TaskStatus_Source as Source } from "../../wire/gen/mesos/v1/mesos.ts";
import { idOf, invalidArgument, objectOf } from "../arguments.ts";
import { completeMessage } from "../messages.ts";
import { AgentClient } from "./agent-client.ts";
import { EventQueue } from "../scheduler/event-queue.ts";
import { type ExecutorEvent, executorEvents } from "./executor-events.ts";
import { type HttpAnswer, httpTrouble, readAnswer } from "../transport/http-client.ts";
import { onRecords } from "../transport/http-records.ts";

export interface ExecutorOptions {
  /** What the agent says to the process; default: `process.env`. */
  readonly env?: Readonly<Record<string, string | undefined>>;
}

/** What goes with a state, as its framework gets it. */
export type UpdateOptions = Partial<Pick<TaskStatus, "message" | "data" | "healthy" | "labels" | "reason">>;

const PATH = "/api/v1/executor";
const PROTOBUF = { "Content-Type": "application/x-protobuf", Accept: "application/x-protobuf" };
/** An agent says something every half an hour. */
const SILENCE_MS = 65 * 60_000;
const CALL_SILENCE_MS = 30_000;
const DEFAULT_BACKOFF_MS = 2_000;
const NEEDED = ["MESOS_AGENT_ENDPOINT", "MESOS_FRAMEWORK_ID", "MESOS_EXECUTOR_ID"] as const;

/** Resolves once the agent has taken it. Rejects where the process was not started by an agent, or is not to go on. */
export async function connectExecutor(options: ExecutorOptions = {}): Promise<ExecutorSession> {
  const env = objectOf("options", options).env ?? process.env;
  const missing = NEEDED.filter((name) => (env[name] ?? "") === "");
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
  /** One loop reads them. */
  readonly events: AsyncIterable<ExecutorEvent>;
  /** Settles with the first subscription. */
  readonly subscribed: Promise<void>;
  readonly #first = Promise.withResolvers<void>();
  /** Of the agent: the first is tried next. */
  readonly #addresses: string[];
  readonly #backoffMs: number;
  readonly #recoveryMs: number;
  readonly #headers: Readonly<Record<string, string>>;
  readonly #client: AgentClient;
  readonly #queue = new EventQueue<ExecutorEvent>({ capacity: Infinity });
  /** Launched, and nothing of theirs was acknowledged yet. */
  readonly #tasks = new Map<string, TaskInfo>();
  /** By uuid in hex, oldest first: said until the agent has stored them. */
  readonly #updates = new Map<string, { readonly status: TaskStatus; readonly stored: PromiseWithResolvers<void> }>();
  readonly #over = new AbortController();
  #stream: ClientRequest | undefined;
  /** It was asked to end. */
  #isLast = false;
  /** Calls go out one after the other, as their order counts. */
  #last: Promise<unknown> = Promise.resolve();

  constructor(env: Readonly<Record<string, string | undefined>>) {
    this.#addresses = [env["MESOS_DOMAIN_SOCKET"] ?? "", env["MESOS_AGENT_ENDPOINT"]!].filter((address) => address !== "");
    this.#client = new AgentClient(env["MESOS_SANDBOX"]);
    this.frameworkId = env["MESOS_FRAMEWORK_ID"]!;
    this.executorId = env["MESOS_EXECUTOR_ID"]!;
    const token = env["MESOS_EXECUTOR_AUTHENTICATION_TOKEN"];
    this.#headers = { ...PROTOBUF, ...(token && { Authorization: `Bearer ${token}` }) };
    this.#backoffMs = parseDuration(env["MESOS_SUBSCRIPTION_BACKOFF_MAX"] ?? "") ?? DEFAULT_BACKOFF_MS;
    // Without `checkpoint` an agent that is gone is gone for good.
    this.#recoveryMs = env["MESOS_CHECKPOINT"] === "1" ? (parseDuration(env["MESOS_RECOVERY_TIMEOUT"] ?? "") ?? Infinity) : 0;
    this.events = this.#queue;
    this.subscribed = this.#first.promise;
    this.subscribed.catch(() => {});
    void this.#run();
  }

  /** Tells the state of a task. Resolves once the agent has stored it, and answers for it from then on. */
  async update(task: string | TaskInfo, state: TaskState, options: UpdateOptions = {}): Promise<void> {
    if (this.#over.signal.aborted) return;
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

  /** To the framework. It may get lost. */
  async message(data: Uint8Array): Promise<void> {
    if (!(data instanceof Uint8Array)) throw invalidArgument("data", "a Uint8Array", data);
    await this.#post({ type: CallType.MESSAGE, message: { data } });
  }

  /** Ends the connection. Updates that the agent has not stored are lost: wait for them before. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#end(undefined);
    await this.#last;
  }

  /** Keeps a subscription, until somebody ends it. */
  async #run(): Promise<void> {
    for (let lostAt = performance.now(); !this.#over.signal.aborted;) {
      const wasSubscribed = await this.#subscribe();
      if (wasSubscribed) lostAt = performance.now();
      if (this.#over.signal.aborted) return;
      if (this.#isLast) return this.#end(undefined);
      if (performance.now() - lostAt >= this.#recoveryMs) return this.#end("the agent did not come back in time");
      await pause(Math.random() * this.#backoffMs, undefined, { signal: this.#over.signal }).catch(() => {});
    }
  }

  /** Resolves when a subscription has ended: whether there was one. */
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
      silenceMs: SILENCE_MS,
      signal: this.#over.signal,
    });
    this.#stream = request;
    request.on("error", () => {
      this.#addresses.push(this.#addresses.shift()!);
      resolve(false);
    });
    request.on("response", (answer: IncomingMessage) => {
      if (answer.statusCode !== 200)
        return void readAnswer(answer)
          .then(
            (refusal) => this.#refused(refusal),
            () => {},
          )
          .then(() => resolve(false));
      onRecords(
        answer,
        (record) => this.#heard(Event.decode(record)),
        () => resolve(true),
      );
    });
    return promise;
  }

  /** An agent that starts has not found its executors yet. */
  #refused({ status, text }: HttpAnswer): void {
    if (status < 500) this.#end(`the agent refused this executor: ${text}`);
  }

  #heard(event: Event): void {
    if (event.type === EventType.SUBSCRIBED) return this.#first.resolve();
    if (event.acknowledged !== undefined) return this.#acknowledged(event.acknowledged);
    for (const each of executorEvents(event)) {
      if (each.type === "shutdown") return this.#shutDown(each.reason);
      if (each.type === "launch") this.#tasks.set(each.task.taskId?.value ?? "", each.task);
      this.#queue.deliver(each);
    }
  }

  /** Until the agent ends the connection, it hears what becomes of the tasks. Nobody waits for that connection. */
  #shutDown(reason: string): void {
    this.#isLast = true;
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
    const said = this.#last.then(async () => {
      if (this.#over.signal.aborted) return;
      const question = { path: PATH, body: this.#encode(call), headers: this.#headers, silenceMs: CALL_SILENCE_MS, signal: this.#over.signal };
      const { status, text } = await this.#client.ask(this.#addresses[0]!, question);
      if (status !== 202) throw new Error(text);
    });
    // Whatever was not taken is said again with the next subscription.
    this.#last = said.catch((error: Error) => void this.#stream?.destroy(new Error(httpTrouble(error))));
    return this.#last as Promise<void>;
  }

  /** `reason`: somebody else wants it to end. */
  #end(reason: string | undefined): void {
    if (this.#over.signal.aborted) return;
    if (reason !== undefined) this.#queue.deliver({ type: "shutdown", reason });
    this.#queue.end();
    this.#over.abort();
    this.#first.reject(new MesarchError("refused", reason ?? "the session was closed"));
    for (const { stored } of this.#updates.values()) stored.resolve();
    this.#client[Symbol.dispose]();
  }

  #encode(call: Partial<Call>): Uint8Array {
    return Call.encode({ ...call, executorId: { value: this.executorId }, frameworkId: { value: this.frameworkId } }).finish();
  }
}
