/** What runs on a host. Tasks outlive the agent that started them, and tell of themselves like a witness would. */
import type { Containers, RunListener, RunSpec, RunState } from "../../../src/core/interfaces/containers.ts";
import type { Unrecorded } from "../../history/event.ts";
import { SimulatedHost } from "../../twins/simulated-containers.ts";
import { Chance } from "./chance.ts";
import type { SimDisk } from "./disk.ts";
import { type ExecutorEndpoint, SimExecutor } from "../actors/executors.ts";
import type { SimProcess, VirtualTime } from "./virtual-time.ts";
import { exitStatusOf, lengthOf } from "../actors/workload.ts";

export interface SimHostOptions {
  readonly seed: number;
  readonly name: string;
  readonly time: VirtualTime;
  readonly chance: Chance;
  readonly write: (event: Unrecorded) => void;
  /** The launch behind a task that an executor was given: only the agent knows. */
  readonly launchOf: (task: string) => string;
  /** A task with a process of its own has started. */
  readonly onTaskStarted: (runId: string, task: string, environment: RunSpec["environment"]) => void;
  readonly onTaskEnded?: (task: string) => void;
}

/** From the start of a monitor to its command. */
const START_MS = 8;
/** The longest time in which a watchdog notices the end of a holder. */
const GUEST_WATCH_MS = 1_000;
/** Each start of this command takes another time, and may fail until the cluster is healed. */
export const WORK_COMMAND = "work";
const WORK_MS: readonly number[] = [200, 1_500, 6_000, 15_000, 30_000];
const WORK_FAILURE_SHARE = 0.3;

export class SimHost extends SimulatedHost {
  readonly name: string;
  readonly #options: SimHostOptions;
  readonly #nonces = new Map<string, string>();
  readonly #executors = new Map<string, SimExecutor>();
  /** When each task began that has a process of its own. */
  readonly #begun = new Map<string, number>();
  /** The environment of each task that has ever started here, by its run. */
  readonly environments = new Map<string, RunSpec["environment"]>();
  /** Where an agent answers executors, while one does. */
  door: ExecutorEndpoint | undefined;
  /** Whether what runs here may be badly written: executors that start now, and tasks that fall ill. */
  mayFail = true;
  #serial = 0;

  constructor(options: SimHostOptions) {
    const { time } = options;
    super({ now: () => time.now, wall: () => time.now, after: (ms, callback) => time.after(ms, callback) });
    this.name = options.name;
    this.#options = options;
    this.runsAtOnce = false;
  }

  override change(runId: string, state: RunState): void {
    const before = this.runs.get(runId)?.state.kind;
    super.change(runId, state);
    const { time, chance } = this.#options;
    if (state.kind === "starting") time.after(chance.tailed(START_MS), () => this.launch(runId));
    if (state.kind === "running" && before !== "running") this.#started(runId, state.pid);
    if (before === "running" && (state.kind === "exited" || state.kind === "lost")) this.#ended(runId, state);
    const holder = state.kind === "running" ? this.runs.get(runId)?.spec?.holder : undefined;
    if (holder !== undefined && this.runs.get(holder)?.state.kind !== "running") time.after(0, () => this.killGuests(holder));
    const hasEnded = before === "running" && state.kind !== "running";
    if (hasEnded && this.#guestsOf(runId).length > 0) time.after(GUEST_WATCH_MS, () => this.killGuests(runId));
  }

  /** Does the work of the guests' watchdogs (24.4). */
  killGuests(holder: string): void {
    for (const runId of this.#guestsOf(holder)) {
      const { state, killRequested: killed } = this.run(runId);
      const isMonitored = state.kind === "running" && state.monitored;
      this.change(runId, isMonitored ? { kind: "exited", status: 137, killed, endedAtMs: this.#options.time.now, orphaned: true } : { kind: "lost" });
    }
  }

  #guestsOf(holder: string): string[] {
    return [...this.runs].filter(([, { spec, state }]) => spec?.holder === holder && state.kind === "running").map(([runId]) => runId);
  }

  /** Tasks that run now, by task id; executors by their own. */
  get running(): ReadonlyMap<string, string> {
    const runs = [...this.runs].filter(([, { state }]) => state.kind === "running");
    return new Map(
      runs.flatMap(([runId, { spec }]) =>
        [taskOf(spec) || executorOf(spec), ...(this.#executors.get(runId)?.running ?? [])].map((id) => [id, runId] as const),
      ),
    );
  }

  /** Run directories are deleted; what runs goes on. */
  clear(): void {
    for (const [runId, { state }] of this.runs) if (state.kind !== "running") this.runs.delete(runId);
  }

  /** Undefined for a run that is over. */
  ageOf(runId: string): number | undefined {
    return this.runs.get(runId)?.state.kind === "running" ? this.#options.time.now - this.#begun.get(runId)! : undefined;
  }

  /** The task of this run lets its health check know that it is ill. */
  fellIll(runId: string): void {
    this.#say({ op: "witnessIll", value: { task: taskOf(this.runs.get(runId)?.spec) } }, runId);
  }

  signalled(runId: string, signal: string): void {
    const run = this.runs.get(runId);
    if (run?.state.kind !== "running" || this.#executors.has(runId)) return;
    this.#say({ op: "witnessSignal", value: { task: taskOf(run.spec), nonce: this.#nonces.get(runId) ?? "", signal } }, runId);
  }

  #started(runId: string, pid: number): void {
    const { time } = this.#options;
    const spec = this.runs.get(runId)?.spec;
    if (executorOf(spec) !== "") {
      this.#say({ op: "executorStart", value: { launch: runId, executor: executorOf(spec), agent: this.name } }, runId);
      return void this.#executors.set(runId, this.#executor(runId, pid, spec!));
    }
    this.environments.set(runId, spec?.environment ?? {});
    this.#begun.set(runId, time.now);
    this.#nonces.set(runId, this.#began(taskOf(spec), runId, pid));
    this.#options.onTaskStarted(runId, taskOf(spec), spec?.environment ?? {});
    const command = spec?.command.value === WORK_COMMAND ? this.#drawWork(runId) : (spec?.command.value ?? "");
    const ms = lengthOf(command);
    if (ms !== undefined) time.after(ms, () => this.runs.has(runId) && this.finish(runId, exitStatusOf(command)));
  }

  #drawWork(runId: string): string {
    const chance = new Chance(this.#options.seed, `work/${runId}`);
    return `run ${chance.pick(WORK_MS)} ${Number(this.mayFail && chance.happens(WORK_FAILURE_SHARE))}`;
  }

  #ended(runId: string, state: RunState): void {
    const executor = this.#executors.get(runId);
    if (executor !== undefined) {
      this.#executors.delete(runId);
      executor.died(state.kind === "lost");
      const status = state.kind === "exited" ? { status: state.status } : {};
      return this.#say(
        { op: "executorExit", value: { launch: runId, executor: executorOf(this.runs.get(runId)?.spec), agent: this.name, ...status } },
        runId,
      );
    }
    this.#options.onTaskEnded?.(taskOf(this.runs.get(runId)?.spec));
    const nonce = this.#nonces.get(runId) ?? "";
    const status = state.kind === "exited" ? state.status : -1;
    this.#say({ op: "witnessExit", value: { task: taskOf(this.runs.get(runId)?.spec), nonce, status } }, runId);
  }

  #executor(runId: string, pid: number, { environment }: RunSpec): SimExecutor {
    const { seed, time, launchOf } = this.#options;
    return new SimExecutor({
      run: runId,
      time,
      chance: new Chance(seed, `executor/${runId}`),
      disconnectChance: new Chance(seed, `moods/${runId}`),
      framework: environment["MESOS_FRAMEWORK_ID"]!,
      executor: environment["MESOS_EXECUTOR_ID"]!,
      endpoint: () => this.door,
      began: (task) => {
        const launch = launchOf(task);
        const nonce = this.#began(task, launch, pid);
        return (status, signal) => {
          if (signal !== undefined) this.#say({ op: "witnessSignal", value: { task, nonce, signal } }, launch);
          this.#say({ op: "witnessExit", value: { task, nonce, status } }, launch);
        };
      },
      exit: (status) => this.finish(runId, status),
      mayFail: this.mayFail,
    });
  }

  /** Returns what tells this start from others. */
  #began(task: string, launch: string, pid: number): string {
    const nonce = `${this.name}.${(this.#serial += 1)}`;
    this.#say({ op: "witnessStart", value: { task, launch, agent: this.name, pid, nonce } }, launch);
    return nonce;
  }

  #say(what: Pick<Unrecorded, "op" | "value">, runId: string): void {
    this.#options.write({ actor: `witness/${runId}`, kind: "observe", ...what } as Unrecorded);
  }
}

function taskOf(spec: RunSpec | undefined): string {
  return spec?.environment["MESOS_TASK_ID"] ?? "";
}

/** A command also has this variable, but is no executor. */
function executorOf(spec: RunSpec | undefined): string {
  return taskOf(spec) === "" ? (spec?.environment["MESOS_EXECUTOR_ID"] ?? "") : "";
}

/** A host's containers as one agent process uses them: nothing of it after the process has died. */
export class SimContainers implements Containers {
  readonly #host: SimHost;
  readonly #inner: Containers;
  readonly #process: SimProcess;
  readonly #ordered: (order: "launch" | "kill" | "cancel", runId: string) => void;
  readonly #disk: SimDisk;

  constructor(host: SimHost, process: SimProcess, disk: SimDisk, ordered: (order: "launch" | "kill" | "cancel", runId: string) => void) {
    this.#host = host;
    this.#inner = host.open();
    this.#process = process;
    this.#disk = disk;
    this.#ordered = ordered;
    process.onDeath(() => void this.#inner[Symbol.asyncDispose]());
  }

  start(spec: RunSpec): Promise<void> {
    return this.#act(() => {
      this.#ordered("launch", spec.runId);
      return this.#inner.start(spec);
    });
  }

  cancel(runId: string): Promise<boolean> {
    return this.#act(() => {
      this.#ordered("cancel", runId);
      return this.#inner.cancel(runId);
    });
  }

  kill(runId: string, graceMs: number): Promise<void> {
    return this.#act(() => {
      this.#ordered("kill", runId);
      this.#host.signalled(runId, "TERM");
      return this.#inner.kill(runId, graceMs);
    });
  }

  abort(runId: string): void {
    this.#disk.time.after(1, () => {
      if (!this.#process.alive || this.#host.runs.get(runId)?.state.kind !== "running") return;
      this.#host.signalled(runId, "KILL");
      this.#host.finish(runId, 137);
    });
  }

  killWithoutDisk(runId: string, graceMs: number, onEnded: () => void): void {
    const isRunning = (): boolean => this.#host.runs.get(runId)?.state.kind === "running";
    const endAfter = (ms: number, status: number): void =>
      void this.#disk.time.after(ms, () => {
        if (!this.#process.alive) return;
        if (isRunning()) this.#host.finish(runId, status);
        this.#process.deliver(onEnded);
      });
    this.#disk.time.after(1, () => {
      if (!this.#process.alive) return;
      if (!isRunning()) return this.#process.deliver(onEnded);
      const run = this.#host.run(runId);
      this.#ordered("kill", runId);
      this.#host.signalled(runId, "TERM");
      run.killRequested = true;
      if (run.spec === undefined || this.#host.obeysTerm(run.spec)) endAfter(0, 143);
      else endAfter(graceMs, 137);
    });
  }

  inspect(runId: string): Promise<RunState> {
    return this.#act(() => this.#inner.inspect(runId));
  }

  list(): Promise<string[]> {
    return this.#act(() => this.#inner.list());
  }

  remove(runId: string): Promise<void> {
    return this.#act(() => this.#inner.remove(runId));
  }

  watch(listener: RunListener): void {
    this.#inner.watch((runId, state) => this.#disk.whenWorking(() => this.#process.deliver(() => listener(runId, state))));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#inner[Symbol.asyncDispose]();
  }

  /** What is done takes a moment, in which the process may die. */
  #act<T>(act: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const work = (): void => {
        if (!this.#process.alive) return;
        act().then(
          (value) => this.#process.deliver(() => resolve(value)),
          (error: unknown) => this.#process.deliver(() => reject(error as Error)),
        );
      };
      this.#disk.time.after(1, () => this.#disk.whenWorking(work));
    });
  }
}
