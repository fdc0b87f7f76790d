/** A container that others may talk to, wait for or end. */
import { onAbort } from "../../async/abort.ts";
import { MesarchError } from "../../base/errors.ts";
import type { RunState } from "../../ports/containers.ts";
import type { ContainerInput } from "../../ports/launched-containers.ts";
import type { OpenRuns, RunOutput } from "../../ports/open-runs.ts";
import type { KeptContainer } from "./kept-container.ts";

/** What clients of Mesos look for. */
const NOT_OPEN = "I/O switchboard server was disabled for this container";

export class Held {
  readonly runId: string;
  #kept: KeptContainer;
  /** That of a task. */
  readonly isTask: boolean;
  /** Of a task that has ended: ports for which the agent killed it. */
  takenPorts: readonly number[] | undefined;
  /** It has been sent SIGTERM. */
  isStopping = false;
  readonly #streams: OpenRuns | undefined;
  readonly #started = Promise.withResolvers<void>();
  /** Those who wait for its end. They may come and go for as long as it runs. */
  readonly #waiting = new Set<() => void>();
  /** Those who are still being told what it wrote. */
  readonly #listeners = new Set<Promise<void>>();
  #state: RunState = { kind: "starting" };
  #hasWriter = false;

  constructor(runId: string, kept: KeptContainer, streams: OpenRuns | undefined, isTask = false) {
    this.runId = runId;
    this.#kept = kept;
    this.isTask = isTask;
    this.#streams = streams;
  }

  get kept(): KeptContainer {
    return this.#kept;
  }

  get name(): string {
    return this.kept.name;
  }

  get hasTerminal(): boolean {
    return this.kept.hasTerminal;
  }

  get isNested(): boolean {
    return this.kept.name.includes(".");
  }

  get isOver(): boolean {
    return isOver(this.#state);
  }

  get pid(): number | undefined {
    return this.#state.kind === "running" ? this.#state.pid : undefined;
  }

  /** Its command was seen, or its end. */
  get started(): Promise<void> {
    return this.#started.promise;
  }

  get streams(): OpenRuns {
    if (this.#streams === undefined) throw new MesarchError("unavailable", NOT_OPEN);
    return this.#streams;
  }

  is(state: RunState): void {
    this.#state = state;
    if (state.kind !== "starting") this.#started.resolve();
    if (!isOver(state)) return;
    // Many of those that have ended are kept, and this may be large.
    this.#kept = { ...this.#kept, environment: {} };
    for (const resolve of this.#waiting) resolve();
    this.#waiting.clear();
  }

  /** Resolves with how it ended, or with where it stands when the signal fires. */
  async ended(signal?: AbortSignal): Promise<RunState> {
    if (this.isOver || signal?.aborted === true) return this.#state;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#waiting.add(resolve);
    const stop = onAbort(signal, resolve);
    await promise;
    stop();
    this.#waiting.delete(resolve);
    return this.#state;
  }

  /** Throws where there is nothing to attach to. */
  mustBeOpen(): void {
    if (this.isOver) throw new MesarchError("unavailable", `Container ${this.name} has ended`);
    if (!this.hasTerminal && !this.kept.isSession) throw new MesarchError("unavailable", NOT_OPEN);
  }

  async *output(signal: AbortSignal): AsyncGenerator<RunOutput, void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#listeners.add(promise);
    try {
      yield* this.streams.output(this.runId, signal);
      // A session is over with its command, whether that still had an output or not.
      if (this.kept.isSession) await this.ended(signal);
    } finally {
      this.#listeners.delete(promise);
      resolve();
    }
  }

  async allSaid(signal: AbortSignal): Promise<void> {
    await this.ended(signal);
    await Promise.all(this.#listeners);
  }

  async input(): Promise<ContainerInput> {
    this.mustBeOpen();
    if (this.#hasWriter) throw new MesarchError("conflict", "Multiple input connections are not allowed");
    this.#hasWriter = true;
    if (!this.isTask) await this.started;
    const input = await this.streams.input(this.runId).catch(() => undefined);
    if (input === undefined) {
      this.#hasWriter = false;
      throw new MesarchError("unavailable", `Container ${this.name} no longer accepts input`);
    }
    return {
      isTerminal: this.hasTerminal,
      write: (data) => input.write(data),
      resize: (size) => this.streams.resize(this.runId, size),
      end: () => input.end(),
      [Symbol.dispose]: () => {
        input[Symbol.dispose]();
        this.#hasWriter = false;
      },
    };
  }
}

export function isOver({ kind }: RunState): boolean {
  return kind !== "absent" && kind !== "starting" && kind !== "running";
}
