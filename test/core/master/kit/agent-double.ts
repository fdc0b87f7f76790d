/** An agent as the master sees it: it reports truthfully, runs nothing, and says what the test tells it to. */
import { ANONYMOUS, type Caller } from "../../../../src/core/model/access/caller.ts";
import { Digest } from "../../../../src/core/model/digest.ts";
import { Resources } from "../../../../src/core/model/resources/resources.ts";
import { isTerminal } from "../../../../src/core/model/task-state.ts";
import type { DiskReport, HeldTask, Launch, MasterMessage, Report, TaskUpdate } from "../../../../src/wire/gen/mesarch/v1/agents.ts";
import type { EpochId, Incarnation } from "../../../../src/wire/gen/mesarch/v1/registry.ts";
import type { AgentInfo, TaskStatus } from "../../../../src/wire/gen/mesos/v1/mesos.ts";
import { TaskState, TaskStatus_Source } from "../../../../src/wire/gen/mesos/v1/mesos.ts";
import type { Scenario } from "./scenario.ts";
import { OLDEST_PEER_RELEASE } from "../../../../src/core/model/releases.ts";

type Body = NonNullable<MasterMessage["body"]>;

export interface AgentOptions {
  readonly resources?: string;
  readonly hostname?: string;
  readonly address?: string;
  readonly info?: Partial<AgentInfo>;
  /** Answer `lead` and `listWanted`, pong pings, forget after a final acknowledgement. Default: true. */
  readonly automatic?: boolean;
  /** If false, `launch` and `settle` are only recorded, as if lost, and an epoch is stored only with `confirm`. Default: true. */
  readonly obeys?: boolean;
}

/** A task an agent holds. */
export interface Held {
  launch: Launch;
  state: TaskState;
  seq: number;
  uuid: Uint8Array;
  unstarted: boolean;
  /** Replaces fields of its entry in a list. */
  listedAs?: Partial<HeldTask>;
}

export class AgentDouble {
  readonly #scenario: Scenario;
  #options: AgentOptions;
  nonce: string;
  /** Further fields of every report. */
  readonly reported: Partial<Report> = {};
  readonly held = new Map<string, Held>();
  /** Who opens its streams. */
  caller: Caller = ANONYMOUS;
  readonly heard: Body[] = [];
  id = "";
  session = 0;
  confirmed = false;
  incarnation: Incarnation;
  storedEpoch: EpochId | undefined;
  #disks: DiskReport | undefined;
  #runtimeFailure: string | undefined;
  #uuids = 0;
  #lastUpdate: TaskUpdate | undefined;

  constructor(scenario: Scenario, options: AgentOptions = {}) {
    this.#scenario = scenario;
    this.#options = options;
    this.nonce = `n${scenario.random.hex(8)}`;
    this.incarnation = { starts: 1, nonce: scenario.random.hex(8) };
  }

  get hostname(): string {
    return this.#options.hostname ?? "host1";
  }

  get #address(): string {
    return this.#options.address ?? "127.0.0.1:7051";
  }

  get #obeys(): boolean {
    return this.#options.obeys ?? true;
  }

  /** Takes effect with its next message. */
  configure(options: AgentOptions): void {
    this.#options = { ...this.#options, ...options };
  }

  /** Another process with the same id, nonce and incarnation, but without tasks or a stream. */
  copy(): AgentDouble {
    const { id, nonce, incarnation, storedEpoch } = this;
    return Object.assign(new AgentDouble(this.#scenario, this.#options), { id, nonce, incarnation, storedEpoch, reported: { ...this.reported } });
  }

  /** Opens a stream and greets; reports as soon as it is led. */
  connect(): void {
    this.session = this.#scenario.newSession(this);
    this.confirmed = false;
    this.#scenario.step({
      kind: "agentOpened",
      session: this.session,
      caller: this.caller,
      greeting: {
        protocol: 5,
        agentId: this.id,
        incarnation: this.incarnation,
        clusterId: "c1",
        storedEpoch: this.storedEpoch,
        address: this.#address,
      },
    });
  }

  /** The stream breaks. */
  disconnect(): void {
    this.confirmed = false;
    this.#scenario.step({ kind: "agentClosed", session: this.session });
    this.#scenario.settle();
  }

  /** The agent process starts anew; its tasks go on. */
  restart(): void {
    this.incarnation = { starts: this.incarnation.starts + 1, nonce: this.#scenario.random.hex(8) };
  }

  /** For an agent that is not automatic. It reports its digest. */
  connectAndReport(): void {
    this.connect();
    this.report();
  }

  /** For an agent that is not automatic. The new process connects and lists its tasks. */
  restartAndList(): void {
    this.disconnect();
    this.restart();
    this.connect();
    this.report({ listed: true });
  }

  report(more: Partial<Report> = {}, withInfos = false): void {
    const digest = Digest.of(this.held.keys());
    const resources = Resources.parse(this.#options.resources ?? "cpus:4;mem:4096");
    if (!resources.ok) throw new Error(resources.error);
    const storedEpoch = this.storedEpoch;
    if (this.#obeys) this.storedEpoch = { ...this.#scenario.state.epoch };
    this.#scenario.step({
      kind: "agentReport",
      session: this.session,
      report: {
        agentId: this.id,
        clusterId: "c1",
        incarnation: this.incarnation,
        info: { hostname: this.hostname, resources: resources.value.toMesos(), attributes: [], port: 5051, ...this.#options.info },
        address: this.#address,
        registrationNonce: this.nonce,
        version: OLDEST_PEER_RELEASE,
        storedEpoch,
        tasks: { count: digest.count, sum: digest.sumText },
        listed: false,
        held: [],
        ...this.reported,
        ...more,
        ...(more.listed === true ? { held: this.list(withInfos) } : {}),
      },
    });
  }

  list(withInfos: boolean): HeldTask[] {
    return [...this.held.values()].map(({ launch, state, seq, unstarted, listedAs }) => ({
      launchId: launch.launchId,
      frameworkId: launch.framework?.id?.value ?? "",
      taskId: launch.task?.taskId?.value ?? "",
      state,
      seq,
      unstarted,
      ...(withInfos ? { info: launch.task, framework: launch.framework } : {}),
      traceparent: "",
      role: launch.role,
      runId: launch.runId,
      group: launch.group,
      ...listedAs,
    }));
  }

  /** Holds a task, whether or not a master sent the launch. */
  holdLaunch(launch: Launch, state: TaskState = TaskState.TASK_STAGING, unstarted = false): Held {
    const held = { launch, state, seq: 0, uuid: new Uint8Array(), unstarted };
    this.held.set(launch.launchId, held);
    return held;
  }

  /** For an agent that does not obey by itself: accepts the last launch of this task. */
  hold(taskId: string, state?: TaskState, unstarted?: boolean): Launch {
    const launch = this.of("launch").findLast(({ task }) => task?.taskId?.value === taskId);
    if (launch === undefined) throw new Error(`agent ${this.id} has received no launch of '${taskId}'`);
    return this.holdLaunch(this.#withFramework(launch), state, unstarted).launch;
  }

  /** Accepts the launch, and reports TASK_RUNNING without the optional timestamp. */
  run(taskId: string): void {
    this.hold(taskId);
    this.update(taskId, TaskState.TASK_RUNNING, { timestamp: undefined });
  }

  /** Drops the task, and reports that. */
  forget(taskId: string): void {
    this.#forget(this.byTask(taskId).launch);
  }

  /** Answers the last ping of this session. */
  pong(): void {
    this.#scenario.step({ kind: "agentPong", session: this.session, sequence: this.received("ping").at(-1)!.sequence });
  }

  /** Its automatic pongs repeat the report. */
  reportDisks(disks: DiskReport | undefined): void {
    this.#disks = disks;
    this.#scenario.step({ kind: "agentPong", session: this.session, sequence: 0, disks });
  }

  /** Its automatic pongs repeat the failure. */
  reportRuntime(runtimeFailure: string | undefined): void {
    this.#runtimeFailure = runtimeFailure;
    this.#scenario.step({ kind: "agentPong", session: this.session, sequence: 0, runtimeFailure });
  }

  /** Says an update about the task of this id. */
  update(taskId: string | undefined, state: TaskState, more: Partial<TaskStatus> = {}, latest: TaskState = state): TaskStatus {
    const held = this.byTask(taskId);
    held.state = latest;
    held.seq += 1;
    held.uuid = new Uint8Array(16).fill(++this.#uuids);
    const status: TaskStatus = {
      taskId: taskId === undefined ? undefined : { value: taskId },
      agentId: { value: this.id },
      state,
      source: TaskStatus_Source.SOURCE_EXECUTOR,
      uuid: held.uuid,
      timestamp: 1,
      ...more,
    };
    this.say(taskId, status, held.seq);
    return status;
  }

  /** Says, or repeats, an update as it stands. */
  say(taskId: string | undefined, status: TaskStatus, seq: number): void {
    const { launch, state } = this.byTask(taskId);
    this.sendUpdate({ launchId: launch.launchId, seq, status, latestState: state, traceparent: "" });
  }

  /** Sends its last update again, even if it has forgotten the task. The task may have reached a later state meanwhile. */
  resendUpdate(latestState: TaskState = this.#lastUpdate!.latestState): void {
    const held = this.held.get(this.#lastUpdate!.launchId);
    if (held !== undefined) held.state = latestState;
    this.sendUpdate({ ...this.#lastUpdate!, latestState });
  }

  sendUpdate(update: TaskUpdate): void {
    this.#lastUpdate = update;
    this.#scenario.step({ kind: "agentUpdate", session: this.session, update });
    this.#scenario.settle();
  }

  /** Says the head of a task's updates again, as agents do until it is acknowledged (7.1). */
  repeat(taskId: string): void {
    const held = this.byTask(taskId);
    if (held.seq === 0) return;
    const { state, uuid, seq } = held;
    const status = { taskId: { value: taskId }, agentId: { value: this.id }, state, source: TaskStatus_Source.SOURCE_EXECUTOR, uuid, timestamp: 1 };
    this.say(taskId, status, seq);
  }

  /** `undefined` stands for the only executor. */
  byTask(taskId: string | undefined): Held {
    const found = [...this.held.values()].filter(({ launch }) => launch.task?.taskId?.value === taskId);
    if (found.length !== 1) throw new Error(`agent ${this.id} holds ${found.length} tasks '${taskId}'`);
    return found[0]!;
  }

  of<C extends Body["$case"]>($case: C): Extract<Body, { $case: C }>["value"][] {
    return this.heard.filter((body) => body.$case === $case).map((body) => body.value as never);
  }

  /** Like `of`, but only what the current leader sent in one session. */
  received<C extends Body["$case"]>($case: C, session = this.session): Extract<Body, { $case: C }>["value"][] {
    const bodies = this.#scenario.output.filter((output) => output.kind === "agent" && output.session === session).map(({ message }) => message.body);
    return bodies.filter((body) => body?.$case === $case).map((body) => body.value);
  }

  hear({ body }: MasterMessage): void {
    if (body === undefined) return;
    this.heard.push(body);
    const automatic = this.#options.automatic ?? true;
    switch (body.$case) {
      case "lead":
        if (automatic) this.report();
        break;
      case "listWanted":
        if (automatic) this.report({ listed: true }, body.value.withInfos);
        break;
      case "confirm":
        this.id = body.value.agentId;
        this.confirmed = true;
        if (!this.#obeys) this.storedEpoch = { ...this.#scenario.state.epoch };
        break;
      case "launch":
        if (this.#obeys && !this.held.has(body.value.launchId)) this.holdLaunch(this.#withFramework(body.value));
        break;
      case "settle":
        if (!this.#obeys) break;
        for (const launchId of [...body.value.cancel, ...body.value.forget]) this.held.delete(launchId);
        for (const launchId of body.value.start) this.held.get(launchId)!.unstarted = false;
        break;
      case "ping":
        if (automatic)
          this.#scenario.step({
            kind: "agentPong",
            session: this.session,
            sequence: body.value.sequence,
            disks: this.#disks,
            runtimeFailure: this.#runtimeFailure,
          });
        break;
      case "acknowledge": {
        const held = this.held.get(body.value.launchId);
        if (!automatic || held === undefined || !isTerminal(held.state)) break;
        this.#forget(held.launch);
        break;
      }
    }
  }

  #forget(launch: Launch): void {
    this.held.delete(launch.launchId);
    this.#leaveGroup(launch);
    this.#scenario.step({ kind: "agentForgot", session: this.session, launchIds: [launch.launchId] });
  }

  /** The others are a group of their own now (6.9). */
  #leaveGroup({ group }: Launch): void {
    if (group === undefined) return;
    for (const held of this.held.values()) {
      const { launch } = held;
      if (launch.group?.id === group.id) held.launch = { ...launch, group: { ...group, size: launch.group.size - 1 } };
    }
  }

  /** The master sends a FrameworkInfo only with the first of its tasks. */
  #withFramework(launch: Launch): Launch {
    const framework = launch.framework ?? this.of("launch").find((first) => first.framework?.id?.value === launch.frameworkId)?.framework;
    return { ...launch, framework };
  }

  closed(): void {
    this.confirmed = false;
  }
}
