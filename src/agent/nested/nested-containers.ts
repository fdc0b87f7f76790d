/**
 * Containers launched through the agent's API: nested in a task's container, nested in each other, or standalone. Each is a
 * separate run, so it survives an agent restart, unless it is a session. A nested container is killed when its parent ends.
 */
import { anySignal, delay, onAbort } from "../../util/async/abort.ts";
import type { Clock } from "../../util/async/clock.ts";
import { MesarchError } from "../../util/base/errors.ts";
import type { Random } from "../../util/base/random.ts";
import { excessOf } from "../../core/agent/statuses.ts";
import { parentName } from "../../core/model/containers/container-ids.ts";
import { MAX_GRACE_MS } from "../../core/model/kill-grace.ts";
import { limits } from "../../core/model/bounds/limits.ts";
import { splitUser } from "../../core/model/access/run-user.ts";
import { valueOf } from "../../core/model/access/secrets.ts";
import { SIGKILL, SIGTERM } from "../../core/model/containers/signals.ts";
import type { Containers, RunSpec, RunState } from "../../core/interfaces/containers.ts";
import type { Fetcher, FetchRequest } from "../../core/interfaces/fetcher.ts";
import type {
  ContainerExit,
  ContainerInput,
  ContainerLaunchRequest,
  ContainerSummary,
  LaunchedContainers,
  ContainerLocation,
  TaskChannelRequest,
} from "../../core/interfaces/launched-containers.ts";
import type { InteractiveRuns, RunOutput } from "../../core/interfaces/interactive-runs.ts";
import type { LaunchedSandboxes } from "../../core/interfaces/sandboxes.ts";
import type { ChannelTarget, TaskChannel, TaskChannels } from "../../core/interfaces/task-channels.ts";
import type { RunGrant } from "../../wire/gen/mesarch/v1/registry.ts";
import { commandOf, limitsOf, terminalOf } from "../runs/run-spec.ts";
import { ContainerShares } from "./container-shares.ts";
import { ContainerHandle, isFinalRunState } from "./container-handle.ts";
import { type ContainerRecord, parseContainerRecord, placeholderRecord, waitStatus } from "./container-record.ts";

/** The properties of a task's container that are needed to nest containers in it. */
export interface TaskContainer
  extends Pick<RunSpec, "sandbox" | "environment" | "user" | "grant" | "tenant" | "terminal">, Pick<ChannelTarget, "holdsPort"> {
  readonly isRunning: boolean;
  /** The unallocated ports for which the agent is killing the task. */
  readonly takenPorts?: readonly number[];
  /** Only for the executor of a task group, which has no process: the run ids of its active tasks. */
  readonly members?: readonly string[];
  /** Only for the executor of a task group: its final state. */
  readonly end?: RunState | undefined;
}

export interface NestedOptions {
  /** Separate from the `Containers` instance that runs tasks. */
  readonly containers: Containers;
  readonly streams: InteractiveRuns;
  /** The streams of tasks. Undefined if they are not available. */
  readonly taskStreams: InteractiveRuns | undefined;
  /** Looks up a task's container by run id. */
  readonly taskOf: (runId: string) => TaskContainer | undefined;
  readonly channels: TaskChannels;
  readonly sandboxes: LaunchedSandboxes;
  readonly fetcher: Fetcher;
  /** Resolves when this user of a restricted task has the identity of the task's owner (25.1). `fetches`: it will fetch URIs. */
  readonly isolateUser?: ((taskRunId: string, user: string, fetches: boolean) => Promise<void>) | undefined;
  /** Fires when the agent stops. */
  readonly signal: AbortSignal;
  readonly clock: Clock;
  readonly random: Random;
  /** Reports the failure of an operation that is retried or is not essential. */
  readonly onProblem: (about: string, error: unknown) => void;
}

/** The interval at which `endAll` repeats its kills, in case one failed. */
const KILL_RETRY_MS = 1_000;
/** A channel outlasts its task by this time, so that the client receives the last data. */
const CHANNEL_LINGER_MS = 2_000;

/**
 * A container in a restricted task is restricted, too. The API has authorized the user that the request names, and only a caller that is
 * not bound by the task's grant can name root.
 */
function nestedGrant(grant: RunGrant, { command: { user }, isBoundByGrant = false }: ContainerLaunchRequest): RunGrant | undefined {
  if (!user) return grant;
  if (isBoundByGrant) return { ...grant, users: [...grant.users, splitUser(user).name] };
  return ["root", "0"].includes(splitUser(user).name) ? undefined : { ...grant, users: [...grant.users, user] };
}

export class NestedContainers implements LaunchedContainers {
  readonly #options: NestedOptions;
  /** Containers by name, in launch order. Includes ended containers until they are removed or evicted. */
  readonly #byName = new Map<string, ContainerHandle>();
  readonly #byRun = new Map<string, ContainerHandle>();
  readonly #ended = new Set<ContainerHandle>();
  readonly #shares = new ContainerShares();
  /** Aborts the fetch of each container that has not started yet. */
  readonly #fetches = new Map<ContainerHandle, AbortController>();
  /** Set when the agent was marked gone. Launches are then rejected. */
  #isGone = false;

  private constructor(options: NestedOptions) {
    this.#options = options;
  }

  /** Recovers the containers that earlier agent processes launched. Propagates the errors of `Containers`. */
  static async open(options: NestedOptions): Promise<NestedContainers> {
    const nested = new NestedContainers(options);
    const { containers, streams } = options;
    for (const runId of await containers.list()) {
      const { record } = nested.#register(
        new ContainerHandle(runId, parseContainerRecord(await streams.note(runId)) ?? placeholderRecord(runId), streams),
      );
      nested.#shares.restore(runId, record);
    }
    containers.watch((runId, state) => nested.#changed(runId, state));
    // Sessions that remain from an earlier process have lost their connection.
    for (const handle of nested.#byRun.values()) if (handle.record.isSession) void nested.#closeSession(handle);
    return nested;
  }

  /** Call after tasks have been recovered. Kills the nested containers whose parent is no longer running. */
  begin(): void {
    for (const handle of this.#byName.values()) if (handle.isNested && !this.#isRunning(parentName(handle.name)!)) void this.#terminate(handle);
    // An earlier release did not record the users of its nested containers.
    for (const { runId, record, hasEnded } of this.#byRun.values()) {
      const isOther = record.user !== this.#options.taskOf(record.root)?.user;
      if (isOther && !hasEnded) void this.#attempt(runId, () => this.#isolateUser(record, false));
    }
  }

  /** Kills all launched containers and blocks new launches. Resolves when all have ended; rejects if the agent stops first. */
  async endAll(): Promise<void> {
    const { clock, signal } = this.#options;
    this.#isGone = true;
    for (;;) {
      const active = [...this.#byName.values()].filter((handle) => !handle.isTask && !handle.hasEnded);
      if (active.length === 0) return;
      for (const handle of active) void this.#terminate(handle);
      await Promise.race([Promise.all(active.map((handle) => handle.ended())), delay(KILL_RETRY_MS, signal, clock)]);
    }
  }

  /** Called for every task run, including runs without nested containers. */
  taskChanged(runId: string, state: RunState): void {
    if (!isFinalRunState(state)) return;
    const handle = this.#byName.get(runId) ?? this.#register(this.#createTaskHandle(runId));
    if (!handle.isTask) return;
    handle.takenPorts = this.#options.taskOf(runId)?.takenPorts;
    this.#markEnded(handle, state);
  }

  /** Whether this run's sandbox is needed. */
  holds(runId: string): boolean {
    return this.#byRun.has(runId);
  }

  /** Returns undefined if the container has no sandbox of its own. */
  sandboxOf(fullName: string): string | undefined {
    const name = this.#nameOf(fullName);
    const task = this.#options.taskOf(name);
    if (task !== undefined) return task.sandbox;
    const { runId = "", record } = this.#byName.get(name) ?? {};
    return this.#byRun.has(runId) && !record!.isSession ? record!.sandbox : undefined;
  }

  async launch(request: ContainerLaunchRequest): Promise<boolean> {
    return (await this.#start(request, false)) !== undefined;
  }

  async session(request: ContainerLaunchRequest, signal: AbortSignal): Promise<AsyncIterable<RunOutput> | undefined> {
    const handle = await this.#start(request, true);
    if (handle === undefined) return undefined;
    onAbort(signal, () => void this.#closeSession(handle));
    return handle.output(signal);
  }

  async channel({ runId, request, consumer = { key: "", tier: "open" } }: TaskChannelRequest, signal: AbortSignal): Promise<TaskChannel> {
    const { taskOf, channels, clock } = this.#options;
    const task = taskOf(runId);
    if (task?.isRunning !== true || task.members !== undefined) throw new MesarchError("unavailable", "the task is not running");
    const closed = new AbortController();
    const close = (): void => closed.abort(new MesarchError("unavailable", "the task has ended"));
    void this.#find(runId)
      .ended(signal)
      .then(() => delay(CHANNEL_LINGER_MS, signal, clock))
      .then(close, close);
    return channels.open({ ...task, runId }, request, consumer, closed.signal);
  }

  async wait(name: string, signal: AbortSignal): Promise<ContainerExit> {
    const handle = this.#find(name);
    const state = await handle.ended(signal);
    return { exitStatus: waitStatus(state, handle.hasTerminal), ...excessOf(state, handle.takenPorts) };
  }

  async kill(name: string, signal: number): Promise<boolean> {
    const handle = this.#find(name);
    const { members } = (handle.isTask && this.#options.taskOf(handle.runId)) || {};
    if (members !== undefined) return (await Promise.all(members.map((each) => this.kill(each, signal)))).includes(true);
    if (!handle.isTask && !this.#fetches.has(handle)) await handle.started;
    return this.#abortFetch(handle) || (!handle.hasEnded && this.#signal(handle, signal));
  }

  /** The first SIGTERM begins a grace period that the caller ends with SIGKILL, so a server outlives the shell that started it. */
  async #signal(handle: ContainerHandle, signal: number): Promise<boolean> {
    const { containers } = this.#options;
    if (handle.isTask || handle.record.isSession) return handle.streams.signal(handle.runId, signal);
    if (signal === SIGTERM && !handle.isStopping) {
      await containers.kill(handle.runId, MAX_GRACE_MS);
      handle.isStopping = true;
      return true;
    }
    const isSent = await handle.streams.signal(handle.runId, signal);
    if (isSent || signal !== SIGKILL) return isSent;
    // Only its first process has ended.
    await containers.kill(handle.runId, 0);
    return true;
  }

  async remove(name: string): Promise<void> {
    if (this.#isRemoved(this.#nameOf(name))) return;
    const handle = this.#find(name);
    if (!handle.hasEnded) throw new MesarchError("conflict", `container ${name} has not ended yet`);
    if (handle.isTask) throw new MesarchError("refused", `container ${name} belongs to a task, and is removed by the agent`);
    void this.#forget(handle);
    if (!handle.record.isSession) await this.#options.sandboxes.remove(handle.runId, handle.record.place);
  }

  async list(): Promise<ContainerSummary[]> {
    const { containers, clock } = this.#options;
    const running = [...this.#byName.values()].filter((handle) => !handle.isTask && !handle.hasEnded);
    const used = await containers.usage?.(running.map(({ runId }) => runId));
    const about = { timestamp: clock.wall() / 1000, diskStatistics: [], netTrafficControlStatistics: [] };
    return running.map(({ runId, name, isNested, pid }) => {
      const usage = used?.get(runId);
      return { name, pid, isStandalone: !isNested, usage: usage && { ...about, ...usage } };
    });
  }

  async input(name: string): Promise<ContainerInput> {
    return this.#find(name).input();
  }

  async output(name: string, signal: AbortSignal): Promise<AsyncIterable<RunOutput>> {
    const handle = this.#find(name);
    handle.assertAttachable();
    return handle.output(signal);
  }

  async over(name: string, signal: AbortSignal): Promise<void> {
    await this.#find(name).outputDrained(signal);
  }

  placeOf(fullName: string): ContainerLocation {
    const name = this.#nameOf(fullName);
    const [root] = name.split(".");
    const handle = this.#byName.get(name);
    const isTask = this.#isTask(name);
    // A launch that reuses the name of an ended container does not inherit that container's user.
    const active = handle?.hasEnded === true ? undefined : handle;
    const { record } = [active, this.#byName.get(parentName(name) ?? "")].find((each) => each?.isTask === false) ?? {};
    return { isKnown: isTask || handle !== undefined, isTask, task: this.#isTask(root!) ? root : undefined, user: record?.user };
  }

  taskOf(runId: string): string | undefined {
    const root = this.#byRun.get(runId)?.record.root;
    return root === undefined || root === runId ? undefined : root;
  }

  /** Resolves when the start has been requested. Resolves with undefined if the name belongs to a task or an active container. */
  async #start(request: ContainerLaunchRequest, isSession: boolean): Promise<ContainerHandle | undefined> {
    const { command, container } = request;
    if (this.#isGone) throw new MesarchError("unavailable", "this agent was marked gone by an operator, and no longer launches containers");
    const name = this.#nameOf(request.name);
    const previous = this.#byName.get(name);
    const isTaken = previous !== undefined && (previous.isTask || !previous.hasEnded);
    if (isTaken || this.#options.taskOf(name) !== undefined) return undefined;
    const { containers, streams, sandboxes, random } = this.#options;
    const parentId = parentName(name);
    const parent = parentId === undefined ? undefined : this.#parent(parentId);
    // The fetcher needs an empty sandbox, but a session uses the sandbox of its parent.
    if (isSession && command.uris.length > 0) {
      throw new MesarchError("invalid", "a session cannot fetch URIs, because it shares the sandbox of its parent container", {
        remedy: "Launch it without uris.",
      });
    }
    const runId = random.hex(16);
    const sandbox = isSession ? parent!.sandbox : sandboxes.path(runId);
    const terminal = container?.ttyInfo && terminalOf(container.ttyInfo);
    const user = command.user || parent?.user;
    const grant = parent?.grant && nestedGrant(parent.grant, request);
    const record: ContainerRecord = {
      name,
      root: parent?.root ?? runId,
      sandbox,
      environment: {
        // A session is used to inspect its parent, so it inherits the parent's environment.
        ...(isSession ? parent!.environment : { MESOS_SANDBOX: sandbox }),
        ...Object.fromEntries(command.environment?.variables.map((variable) => [variable.name, valueOf(variable)]) ?? []),
      },
      ...(user && { user }),
      ...(grant && { grant }),
      ...(parent !== undefined && !isSession && { place: { sandbox: parent.sandbox, name: name.slice(parentId!.length + 1) } }),
      hasTerminal: terminal !== undefined,
      isSession,
      ...(request.consumer && { consumer: request.consumer }),
    };
    this.#shares.acquire(runId, record);
    const removal = previous && this.#forget(previous);
    const handle = this.#register(new ContainerHandle(runId, record, streams));
    try {
      // Remove the old container first, so that a restarted agent finds at most one with this name.
      await removal;
      if (command.user && command.uris.length === 0) {
        await this.#isolateUser(record, false);
        // The parent may have ended meanwhile, and the identity with it.
        if (parentId !== undefined) this.#parent(parentId);
      }
      const tenant = this.#options.taskOf(record.root)?.tenant;
      if (command.uris.length > 0)
        await this.#fetch(handle, { runId, sandbox, user, uris: command.uris, ...(grant && { grant }), ...(tenant && { tenant }) });
      await containers.start({
        runId,
        command: commandOf(command),
        environment: record.environment,
        sandbox,
        ...(user && { user }),
        ...(grant && { grant }),
        ...(command.user && { userInside: command.user }),
        ...(terminal && { terminal }),
        ...(parent === undefined ? { limits: limitsOf(request) } : { within: parent.root }),
        attended: isSession,
        note: JSON.stringify(record),
      });
    } catch (error) {
      void this.#forget(handle);
      throw error;
    }
    if (record.place !== undefined) await this.#attempt(runId, () => sandboxes.show(runId, record.place!));
    if (this.#isGone || (parentId !== undefined && !this.#isRunning(parentId))) void this.#terminate(handle);
    return handle;
  }

  async #isolateUser({ root, user, grant }: ContainerRecord, fetches: boolean): Promise<void> {
    if (grant !== undefined && user !== undefined) await this.#options.isolateUser?.(root, user, fetches);
  }

  async #fetch(handle: ContainerHandle, request: FetchRequest): Promise<void> {
    const fetch = new AbortController();
    this.#fetches.set(handle, fetch);
    using either = anySignal([fetch.signal, this.#options.signal]);
    try {
      await this.#isolateUser(handle.record, true);
      // The identity ends with the task.
      if (handle.isNested && !this.#isRunning(parentName(handle.name)!)) this.#abortFetch(handle);
      either.signal.throwIfAborted();
      await this.#options.fetcher.fetch(request, either.signal);
    } finally {
      this.#fetches.delete(handle);
    }
  }

  /** Aborts the container's fetch, so that it never starts. Returns false if no fetch is in progress. */
  #abortFetch(handle: ContainerHandle): boolean {
    const fetch = this.#fetches.get(handle);
    fetch?.abort(new MesarchError("cancelled", `container ${handle.name} was killed before it was started`));
    return fetch !== undefined;
  }

  #parent(name: string): ContainerRecord {
    const handle = this.#byName.get(name);
    if (handle !== undefined && !handle.isTask && !handle.hasEnded) return handle.record;
    const task = this.#options.taskOf(name);
    if (task?.isRunning !== true) throw new MesarchError("invalid", `container ${name} is not running, so nothing can be launched in it`);
    if (task.members !== undefined) {
      throw new MesarchError(
        "invalid",
        `container ${name} belongs to a task group's executor, which has no process: use the container of one of the group's tasks as the parent`,
      );
    }
    const { sandbox, environment, user, grant } = task;
    return {
      name,
      root: name,
      sandbox,
      environment,
      ...(user !== undefined && { user }),
      ...(grant && { grant }),
      hasTerminal: false,
      isSession: false,
    };
  }

  /** Whether a nested container was removed or never existed. Removal is idempotent, because a client may retry after a lost response. */
  #isRemoved(name: string): boolean {
    const [root] = name.split(".");
    return root !== name && !this.#byName.has(name) && (this.#byName.has(root!) || this.#isTask(root!));
  }

  #isRunning(name: string): boolean {
    const handle = this.#byName.get(name);
    return handle === undefined || handle.isTask ? this.#options.taskOf(name)?.isRunning === true : !handle.hasEnded;
  }

  /** Strips the ancestors of a task from a name. Mesos nests a group's task in its executor's container, but here the task is a root. */
  #nameOf(fullName: string): string {
    const parts = fullName.split(".");
    const task = parts.findLastIndex((part) => this.#isTask(part));
    return parts.slice(Math.max(0, task)).join(".");
  }

  #isTask(name: string): boolean {
    return this.#byName.get(name)?.isTask === true || this.#options.taskOf(name) !== undefined;
  }

  #find(fullName: string): ContainerHandle {
    const name = this.#nameOf(fullName);
    const known = this.#byName.get(name);
    if (known !== undefined) return known;
    const task = this.#options.taskOf(name);
    if (task === undefined) throw new MesarchError("not_found", `Container ${name} cannot be found`);
    const handle = this.#register(this.#createTaskHandle(name));
    if (task.end !== undefined) this.#markEnded(handle, task.end);
    return handle;
  }

  #createTaskHandle(runId: string): ContainerHandle {
    const { taskOf, taskStreams } = this.#options;
    const hasTerminal = taskOf(runId)?.terminal !== undefined;
    return new ContainerHandle(runId, { name: runId, root: runId, sandbox: "", environment: {}, hasTerminal, isSession: false }, taskStreams, true);
  }

  #register(handle: ContainerHandle): ContainerHandle {
    this.#byName.set(handle.name, handle);
    if (!handle.isTask) this.#byRun.set(handle.runId, handle);
    return handle;
  }

  #changed(runId: string, state: RunState): void {
    const handle = this.#byRun.get(runId);
    if (handle === undefined) return;
    // The monitor died before it claimed the start mark, so the run will never start.
    if (state.kind === "absent") void this.#attempt(runId, () => this.#options.containers.cancel(runId));
    else if (isFinalRunState(state)) this.#markEnded(handle, state);
    else handle.setState(state);
  }

  #markEnded(handle: ContainerHandle, state: RunState): void {
    if (handle.hasEnded) return;
    handle.setState(state);
    this.#ended.add(handle);
    this.#shares.release(handle.runId);
    for (const other of [...this.#byName.values()]) if (parentName(other.name) === handle.name) void this.#terminate(other);
    for (const oldest of this.#ended) {
      if (this.#ended.size <= limits.endedContainers) return;
      void this.#forget(oldest);
    }
  }

  async #terminate(handle: ContainerHandle): Promise<void> {
    if (this.#abortFetch(handle) || handle.hasEnded) return;
    await this.#attempt(handle.runId, () => this.#options.containers.kill(handle.runId, 0));
  }

  async #closeSession(session: ContainerHandle): Promise<void> {
    await this.#terminate(session);
    await session.ended();
    await this.#removeFromDisk(session.runId);
  }

  /** Resolves when the run's marks have been removed from disk. */
  #forget(handle: ContainerHandle): Promise<void> {
    // Wakes the callers that are waiting for a container that failed to start.
    if (!handle.hasEnded) handle.setState({ kind: "neverRan" });
    this.#byName.delete(handle.name);
    this.#byRun.delete(handle.runId);
    this.#ended.delete(handle);
    this.#shares.release(handle.runId);
    return handle.isTask ? Promise.resolve() : this.#removeFromDisk(handle.runId);
  }

  /** Removes the run's marks from disk. Its final state stays in memory. */
  async #removeFromDisk(runId: string): Promise<void> {
    const { containers, sandboxes } = this.#options;
    await this.#attempt(runId, () => containers.remove(runId));
    await sandboxes.forgotten(runId);
  }

  async #attempt(runId: string, act: () => Promise<unknown>): Promise<void> {
    await act().catch((error: unknown) => this.#options.onProblem(`run ${runId}`, error));
  }
}
