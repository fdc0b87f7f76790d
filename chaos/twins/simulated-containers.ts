import { assert } from "../../src/util/base/assert.ts";
import { systemClock, type Clock } from "../../src/util/async/clock.ts";
import type { Containers, RunListener, RunSpec, RunState } from "../../src/core/interfaces/containers.ts";

interface SimulatedRun {
  spec: RunSpec | undefined;
  state: RunState;
  killRequested: boolean;
  killDue: number;
  cancelKill: () => void;
}

/** What a host does with tasks, without any process. Runs survive the adapters over it, as they do on a real one. */
export class SimulatedHost {
  readonly clock: Clock;
  readonly runs = new Map<string, SimulatedRun>();
  readonly listeners = new Set<RunListener>();
  /** Whether a command ends on TERM. */
  obeysTerm: (spec: RunSpec) => boolean = () => true;
  /** Whether the command runs as soon as it is started; otherwise `launch` lets it. */
  runsAtOnce = true;
  #failures: Error[] = [];
  #nextPid = 1000;

  constructor(clock: Clock = systemClock) {
    this.clock = clock;
  }

  open(): SimulatedContainers {
    return new SimulatedContainers(this);
  }

  /** The next `start` rejects with `error`. */
  failNextStart(error: Error): void {
    this.#failures.push(error);
  }

  takeFailure(): Error | undefined {
    return this.#failures.shift();
  }

  /** A starting run becomes running. */
  launch(runId: string): void {
    const run = this.runs.get(runId);
    if (run?.state.kind === "starting") this.change(runId, { kind: "running", pid: (this.#nextPid += 1), monitored: true });
  }

  /** The command of a running run ends; without a monitor its status is lost. */
  finish(runId: string, status: number): void {
    const run = this.run(runId);
    if (run.state.kind !== "running") return;
    const { killRequested: killed } = run;
    this.change(runId, run.state.monitored ? { kind: "exited", status, killed, endedAtMs: this.clock.wall() } : { kind: "lost" });
  }

  /** The monitor dies; the command, if it runs, goes on. */
  killMonitor(runId: string): void {
    const { state } = this.run(runId);
    if (state.kind === "running") this.change(runId, { ...state, monitored: false });
    if (state.kind === "starting") this.change(runId, { kind: "neverRan" });
  }

  /** The host restarts: nothing of what ran is left. Open adapters would not have survived it. */
  reboot(): void {
    this.listeners.clear();
    for (const [runId, { state }] of this.runs) {
      if (state.kind === "starting" || state.kind === "running") this.change(runId, { kind: "lost" });
    }
  }

  run(runId: string): SimulatedRun {
    let run = this.runs.get(runId);
    if (!run) {
      run = { spec: undefined, state: { kind: "absent" }, killRequested: false, killDue: Infinity, cancelKill: () => {} };
      this.runs.set(runId, run);
    }
    return run;
  }

  change(runId: string, state: RunState): void {
    const run = this.run(runId);
    run.state = state;
    if (state.kind !== "running" && state.kind !== "starting") run.cancelKill();
    for (const listener of this.listeners) listener(runId, state);
  }
}

/** The twin of `ProcessContainers` over a `SimulatedHost`. */
export class SimulatedContainers implements Containers {
  readonly #host: SimulatedHost;
  #listener: RunListener | undefined;
  #disposed = false;

  constructor(host: SimulatedHost) {
    this.#host = host;
  }

  async start(spec: RunSpec): Promise<void> {
    const failure = this.#host.takeFailure();
    if (failure) throw failure;
    const { runId } = spec;
    const run = this.#host.run(runId);
    if (run.state.kind !== "absent") return;
    run.spec = spec;
    this.#host.change(runId, run.killRequested ? { kind: "neverRan" } : { kind: "starting" });
    if (this.#host.runsAtOnce) queueMicrotask(() => this.#host.launch(runId));
  }

  async cancel(runId: string): Promise<boolean> {
    const run = this.#host.run(runId);
    if (run.state.kind === "absent") this.#host.change(runId, { kind: "cancelled" });
    return run.state.kind === "cancelled";
  }

  async inspect(runId: string): Promise<RunState> {
    return this.#host.runs.get(runId)?.state ?? { kind: "absent" };
  }

  async list(): Promise<string[]> {
    return [...this.#host.runs.keys()];
  }

  async kill(runId: string, graceMs: number): Promise<void> {
    const host = this.#host;
    const run = host.run(runId);
    run.killRequested = true;
    if (run.state.kind === "starting") return host.change(runId, { kind: "neverRan" });
    if (run.state.kind !== "running") return;
    if (!run.spec || host.obeysTerm(run.spec)) return host.finish(runId, 143);
    const due = host.clock.now() + graceMs;
    if (due >= run.killDue) return;
    run.cancelKill();
    run.killDue = due;
    run.cancelKill = host.clock.after(graceMs, () => host.finish(runId, 137));
  }

  watch(listener: RunListener): void {
    assert(!this.#listener, "runs have one listener");
    const told = new Set<string>();
    this.#listener = (runId, state) => {
      told.add(runId);
      listener(runId, state);
    };
    this.#host.listeners.add(this.#listener);
    queueMicrotask(() => {
      if (this.#disposed) return;
      for (const [runId, { state }] of this.#host.runs) if (!told.has(runId)) listener(runId, state);
    });
  }

  async remove(runId: string): Promise<void> {
    this.#host.runs.delete(runId);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#disposed = true;
    if (this.#listener) this.#host.listeners.delete(this.#listener);
  }
}
