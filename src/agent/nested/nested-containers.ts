/**
 * Containers that are launched through the agent's API: in the container of a task, in one another, or by themselves. Each is a
 * run of its own, so it goes on when the agent ends; sessions alone end with it. All end with the container that they lie in.
 */
import { anySignal, delay, onAbort } from "../../async/abort.ts";
import type { Clock } from "../../async/clock.ts";
import { MesarchError } from "../../base/errors.ts";
import type { Random } from "../../base/random.ts";
import { excessOf } from "../../core/agent/statuses.ts";
import { parentName } from "../../model/container-ids.ts";
import { MAX_GRACE_MS } from "../../model/kill-grace.ts";
import { limits } from "../../model/limits.ts";
import { splitUser } from "../../model/run-user.ts";
import { valueOf } from "../../model/secrets.ts";
import { SIGKILL, SIGTERM } from "../../model/signals.ts";
import type { Containers, RunSpec, RunState } from "../../ports/containers.ts";
import type { Fetcher, FetchOrder } from "../../ports/fetcher.ts";
import type { ContainerEnd, ContainerInput, ContainerOrder, ContainerSeen, LaunchedContainers, Place } from "../../ports/launched-containers.ts";
import type { OpenRuns, RunOutput } from "../../ports/open-runs.ts";
import type { LaunchedSandboxes } from "../../ports/sandboxes.ts";
import type { RunGrant } from "../../wire/gen/mesarch/v1/registry.ts";
import { commandOf, limitsOf, terminalOf } from "../run-spec.ts";
import { ContainerShares } from "./container-shares.ts";
import { Held, isOver } from "./held.ts";
import { type KeptContainer, readKept, unknown, waitStatus } from "./kept-container.ts";

/** The container of a task, as far as others can lie in it. */
export interface TaskContainer extends Pick<RunSpec, "sandbox" | "environment" | "user" | "grant" | "terminal"> {
  readonly isRunning: boolean;
  /** For which the agent kills it. */
  readonly takenPorts?: readonly number[];
  /** Of the executor of a group, which has no process: runs of its tasks that go on. */
  readonly members?: readonly string[];
  /** Of the same: how it ended. */
  readonly end?: RunState | undefined;
}

export interface NestedOptions {
  /** Apart from those of tasks. */
  readonly containers: Containers;
  readonly streams: OpenRuns;
  /** Of tasks; undefined where there are none. */
  readonly taskStreams: OpenRuns | undefined;
  /** Of a task that is known to the agent, by its run. */
  readonly taskOf: (runId: string) => TaskContainer | undefined;
  readonly sandboxes: LaunchedSandboxes;
  readonly fetcher: Fetcher;
  /** Fires when the agent stops. */
  readonly signal: AbortSignal;
  readonly clock: Clock;
  readonly random: Random;
  /** Of what is tried again, or can be done without. */
  readonly onProblem: (about: string, error: unknown) => void;
}

/** Between two orders to end what is to be ended, if the first was not taken. */
const AGAIN_MS = 1_000;

/**
 * A container in a restricted task is restricted, too. The API has authorized the user that the request names, and only a caller that is
 * not bound by the task's grant can name root.
 */
function nestedGrant(grant: RunGrant, { command: { user }, isBoundByGrant = false }: ContainerOrder): RunGrant | undefined {
  if (!user) return grant;
  if (isBoundByGrant) return { ...grant, users: [...grant.users, splitUser(user).name] };
  return ["root", "0"].includes(splitUser(user).name) ? undefined : { ...grant, users: [...grant.users, user] };
}

export class NestedContainers implements LaunchedContainers {
  readonly #options: NestedOptions;
  /** By name, in the order in which they were launched; and those that have ended, as long as they are known. */
  readonly #held = new Map<string, Held>();
  readonly #byRun = new Map<string, Held>();
  readonly #ended = new Set<Held>();
  readonly #shares = new ContainerShares();
  /** Of those that are not started yet. */
  readonly #fetches = new Map<Held, AbortController>();
  /** The agent is gone, and takes nothing more. */
  #isLeaving = false;

  private constructor(options: NestedOptions) {
    this.#options = options;
  }

  /** Finds again what earlier processes of the agent launched. Rejects as `Containers` does. */
  static async open(options: NestedOptions): Promise<NestedContainers> {
    const nested = new NestedContainers(options);
    const { containers, streams } = options;
    for (const runId of await containers.list()) {
      const { kept } = nested.#hold(new Held(runId, readKept(await streams.note(runId)) ?? unknown(runId), streams));
      nested.#shares.restore(runId, kept);
    }
    containers.watch((runId, state) => nested.#changed(runId, state));
    // Those that an agent could not see to when it died.
    for (const held of nested.#byRun.values()) if (held.kept.isSession) void nested.#dismiss(held);
    return nested;
  }

  /** Tasks are known: what lies in none that runs has to end. */
  begin(): void {
    for (const held of this.#held.values()) if (held.isNested && !this.#isThere(parentName(held.name)!)) void this.#end(held);
  }

  /** Resolves when nothing runs any more that was launched here, and nothing will. Rejects when the agent stops. */
  async endAll(): Promise<void> {
    const { clock, signal } = this.#options;
    this.#isLeaving = true;
    for (;;) {
      const living = [...this.#held.values()].filter((held) => !held.isTask && !held.isOver);
      if (living.length === 0) return;
      for (const held of living) void this.#end(held);
      await Promise.race([Promise.all(living.map((held) => held.ended())), delay(AGAIN_MS, signal, clock)]);
    }
  }

  /** Also called for the runs of tasks that nothing lies in. */
  taskChanged(runId: string, state: RunState): void {
    if (!isOver(state)) return;
    const held = this.#held.get(runId) ?? this.#hold(this.#taskHeld(runId));
    if (!held.isTask) return;
    held.takenPorts = this.#options.taskOf(runId)?.takenPorts;
    this.#over(held, state);
  }

  /** Whether this run's sandbox is needed. */
  holds(runId: string): boolean {
    return this.#byRun.has(runId);
  }

  /** Undefined for a container that has none of its own. */
  sandboxOf(given: string): string | undefined {
    const name = this.#nameOf(given);
    const task = this.#options.taskOf(name);
    if (task !== undefined) return task.sandbox;
    const { runId = "", kept } = this.#held.get(name) ?? {};
    return this.#byRun.has(runId) && !kept!.isSession ? kept!.sandbox : undefined;
  }

  async launch(order: ContainerOrder): Promise<boolean> {
    return (await this.#start(order, false)) !== undefined;
  }

  async session(order: ContainerOrder, signal: AbortSignal): Promise<AsyncIterable<RunOutput> | undefined> {
    const held = await this.#start(order, true);
    if (held === undefined) return undefined;
    onAbort(signal, () => void this.#dismiss(held));
    return held.output(signal);
  }

  async wait(name: string, signal: AbortSignal): Promise<ContainerEnd> {
    const held = this.#find(name);
    const state = await held.ended(signal);
    return { exitStatus: waitStatus(state, held.hasTerminal), ...excessOf(state, held.takenPorts) };
  }

  async kill(name: string, signal: number): Promise<boolean> {
    const held = this.#find(name);
    const { members } = (held.isTask && this.#options.taskOf(held.runId)) || {};
    if (members !== undefined) return (await Promise.all(members.map((each) => this.kill(each, signal)))).includes(true);
    if (!held.isTask && !this.#fetches.has(held)) await held.started;
    return this.#giveUp(held) || (!held.isOver && this.#signal(held, signal));
  }

  /** The first SIGTERM begins a grace period that the caller ends with SIGKILL, so a server outlives the shell that started it. */
  async #signal(held: Held, signal: number): Promise<boolean> {
    const { containers } = this.#options;
    if (held.isTask || held.kept.isSession) return held.streams.signal(held.runId, signal);
    if (signal === SIGTERM && !held.isStopping) {
      await containers.kill(held.runId, MAX_GRACE_MS);
      held.isStopping = true;
      return true;
    }
    const isSent = await held.streams.signal(held.runId, signal);
    if (isSent || signal !== SIGKILL) return isSent;
    // Only its first process has ended.
    await containers.kill(held.runId, 0);
    return true;
  }

  async remove(name: string): Promise<void> {
    if (this.#isRemoved(this.#nameOf(name))) return;
    const held = this.#find(name);
    if (!held.isOver) throw new MesarchError("conflict", `container ${name} has not ended yet`);
    if (held.isTask) throw new MesarchError("refused", `container ${name} belongs to a task, and is removed by the agent`);
    void this.#forget(held);
    if (!held.kept.isSession) await this.#options.sandboxes.remove(held.runId, held.kept.place);
  }

  async list(): Promise<ContainerSeen[]> {
    const { containers, clock } = this.#options;
    const running = [...this.#held.values()].filter((held) => !held.isTask && !held.isOver);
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
    const held = this.#find(name);
    held.mustBeOpen();
    return held.output(signal);
  }

  async over(name: string, signal: AbortSignal): Promise<void> {
    await this.#find(name).allSaid(signal);
  }

  placeOf(given: string): Place {
    const name = this.#nameOf(given);
    const [root] = name.split(".");
    const held = this.#held.get(name);
    const isTask = this.#isTask(name);
    // Who launches another one under the name of one that has ended does not do so as that one's user.
    const living = held?.isOver === true ? undefined : held;
    const { kept } = [living, this.#held.get(parentName(name) ?? "")].find((each) => each?.isTask === false) ?? {};
    return { isKnown: isTask || held !== undefined, isTask, task: this.#isTask(root!) ? root : undefined, user: kept?.user };
  }

  taskOf(runId: string): string | undefined {
    const root = this.#byRun.get(runId)?.kept.root;
    return root === undefined || root === runId ? undefined : root;
  }

  /** Undefined if one of that name goes on. It is about to run. */
  async #start(order: ContainerOrder, isSession: boolean): Promise<Held | undefined> {
    const { command, container } = order;
    if (this.#isLeaving) throw new MesarchError("unavailable", "this agent was marked gone by an operator, and no longer launches containers");
    const name = this.#nameOf(order.name);
    const before = this.#held.get(name);
    const isTaken = before !== undefined && (before.isTask || !before.isOver);
    if (isTaken || this.#options.taskOf(name) !== undefined) return undefined;
    const { containers, streams, sandboxes, random } = this.#options;
    const inside = parentName(name);
    const parent = inside === undefined ? undefined : this.#parent(inside);
    // What is fetched comes into an empty sandbox, and a session is in that of its container.
    if (isSession && command.uris.length > 0) {
      throw new MesarchError("invalid", "a session cannot fetch URIs, because it shares the sandbox of its parent container", {
        remedy: "Launch it without uris.",
      });
    }
    const runId = random.hex(16);
    const sandbox = isSession ? parent!.sandbox : sandboxes.path(runId);
    const terminal = container?.ttyInfo && terminalOf(container.ttyInfo);
    const user = command.user || parent?.user;
    const grant = parent?.grant && nestedGrant(parent.grant, order);
    const kept: KeptContainer = {
      name,
      root: parent?.root ?? runId,
      sandbox,
      environment: {
        // Who looks into a container sees what is seen there.
        ...(isSession ? parent!.environment : { MESOS_SANDBOX: sandbox }),
        ...Object.fromEntries(command.environment?.variables.map((variable) => [variable.name, valueOf(variable)]) ?? []),
      },
      ...(user && { user }),
      ...(grant && { grant }),
      ...(parent !== undefined && !isSession && { place: { sandbox: parent.sandbox, name: name.slice(inside!.length + 1) } }),
      hasTerminal: terminal !== undefined,
      isSession,
      ...(order.consumer && { consumer: order.consumer }),
    };
    this.#shares.acquire(runId, kept);
    const isFree = before && this.#forget(before);
    const held = this.#hold(new Held(runId, kept, streams));
    try {
      // The next agent is to find one of that name at most.
      await isFree;
      if (command.uris.length > 0) await this.#fetch(held, { runId, sandbox, user, uris: command.uris, ...(grant && { grant }) });
      await containers.start({
        runId,
        command: commandOf(command),
        environment: kept.environment,
        sandbox,
        ...(user && { user }),
        ...(grant && { grant }),
        ...(command.user && { userInside: command.user }),
        ...(terminal && { terminal }),
        ...(parent === undefined ? { limits: limitsOf(order) } : { within: parent.root }),
        attended: isSession,
        note: JSON.stringify(kept),
      });
    } catch (error) {
      void this.#forget(held);
      throw error;
    }
    if (kept.place !== undefined) await this.#attempt(runId, () => sandboxes.show(runId, kept.place!));
    if (this.#isLeaving || (inside !== undefined && !this.#isThere(inside))) void this.#end(held);
    return held;
  }

  async #fetch(held: Held, order: FetchOrder): Promise<void> {
    const fetch = new AbortController();
    this.#fetches.set(held, fetch);
    using either = anySignal([fetch.signal, this.#options.signal]);
    try {
      await this.#options.fetcher.fetch(order, either.signal);
    } finally {
      this.#fetches.delete(held);
    }
  }

  /** True if it was not started yet: then it never is. */
  #giveUp(held: Held): boolean {
    const fetch = this.#fetches.get(held);
    fetch?.abort(new MesarchError("cancelled", `container ${held.name} was killed before it was started`));
    return fetch !== undefined;
  }

  #parent(name: string): KeptContainer {
    const held = this.#held.get(name);
    if (held !== undefined && !held.isTask && !held.isOver) return held.kept;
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

  /** Or never was: whoever asks again may have had no answer. */
  #isRemoved(name: string): boolean {
    const [root] = name.split(".");
    return root !== name && !this.#held.has(name) && (this.#held.has(root!) || this.#isTask(root!));
  }

  #isThere(name: string): boolean {
    const held = this.#held.get(name);
    return held === undefined || held.isTask ? this.#options.taskOf(name)?.isRunning === true : !held.isOver;
  }

  /** The container of a task in a group lies in that of its executor, and goes by its own name here. */
  #nameOf(given: string): string {
    const parts = given.split(".");
    const task = parts.findLastIndex((part) => this.#isTask(part));
    return parts.slice(Math.max(0, task)).join(".");
  }

  #isTask(name: string): boolean {
    return this.#held.get(name)?.isTask === true || this.#options.taskOf(name) !== undefined;
  }

  #find(given: string): Held {
    const name = this.#nameOf(given);
    const known = this.#held.get(name);
    if (known !== undefined) return known;
    const task = this.#options.taskOf(name);
    if (task === undefined) throw new MesarchError("not_found", `Container ${name} cannot be found`);
    const held = this.#hold(this.#taskHeld(name));
    if (task.end !== undefined) this.#over(held, task.end);
    return held;
  }

  #taskHeld(runId: string): Held {
    const { taskOf, taskStreams } = this.#options;
    const hasTerminal = taskOf(runId)?.terminal !== undefined;
    return new Held(runId, { name: runId, root: runId, sandbox: "", environment: {}, hasTerminal, isSession: false }, taskStreams, true);
  }

  #hold(held: Held): Held {
    this.#held.set(held.name, held);
    if (!held.isTask) this.#byRun.set(held.runId, held);
    return held;
  }

  #changed(runId: string, state: RunState): void {
    const held = this.#byRun.get(runId);
    if (held === undefined) return;
    // Its monitor died before it took the start mark: nobody else will.
    if (state.kind === "absent") void this.#attempt(runId, () => this.#options.containers.cancel(runId));
    else if (isOver(state)) this.#over(held, state);
    else held.is(state);
  }

  #over(held: Held, state: RunState): void {
    if (held.isOver) return;
    held.is(state);
    this.#ended.add(held);
    this.#shares.release(held.runId);
    for (const other of [...this.#held.values()]) if (parentName(other.name) === held.name) void this.#end(other);
    for (const oldest of this.#ended) {
      if (this.#ended.size <= limits.endedContainers) return;
      void this.#forget(oldest);
    }
  }

  async #end(held: Held): Promise<void> {
    if (this.#giveUp(held) || held.isOver) return;
    await this.#attempt(held.runId, () => this.#options.containers.kill(held.runId, 0));
  }

  async #dismiss(session: Held): Promise<void> {
    await this.#end(session);
    await session.ended();
    await this.#drop(session.runId);
  }

  /** Resolves when its marks on disk are gone. */
  #forget(held: Held): Promise<void> {
    // For those who wait for one that could not be started.
    if (!held.isOver) held.is({ kind: "neverRan" });
    this.#held.delete(held.name);
    this.#byRun.delete(held.runId);
    this.#ended.delete(held);
    this.#shares.release(held.runId);
    return held.isTask ? Promise.resolve() : this.#drop(held.runId);
  }

  /** Its marks on disk: what is known of its end stays in memory. */
  async #drop(runId: string): Promise<void> {
    const { containers, sandboxes } = this.#options;
    await this.#attempt(runId, () => containers.remove(runId));
    await sandboxes.forgotten(runId);
  }

  async #attempt(runId: string, act: () => Promise<unknown>): Promise<void> {
    await act().catch((error: unknown) => this.#options.onProblem(`run ${runId}`, error));
  }
}
