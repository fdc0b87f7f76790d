/** The in-memory handle of a container, through which clients attach to it, wait for it or kill it. */
import { onAbort } from "../../util/async/abort.ts";
import { MesarchError } from "../../util/base/errors.ts";
import type { RunState } from "../../core/interfaces/containers.ts";
import type { ContainerInput } from "../../core/interfaces/launched-containers.ts";
import type { InteractiveRuns, RunOutput } from "../../core/interfaces/interactive-runs.ts";
import type { ContainerRecord } from "./container-record.ts";

/** Mesos clients match on this message. */
const NOT_ATTACHABLE = "I/O switchboard server was disabled for this container";

export class ContainerHandle {
  readonly runId: string;
  #record: ContainerRecord;
  /** Whether this is a task's container. */
  readonly isTask: boolean;
  /** Set when a task has ended: the unallocated ports for which the agent killed it. */
  takenPorts: readonly number[] | undefined;
  /** Whether the container has been sent SIGTERM. */
  isStopping = false;
  readonly #streams: InteractiveRuns | undefined;
  readonly #started = Promise.withResolvers<void>();
  /** Callers waiting for the container to end. A cancelled wait removes its entry, because the container can run indefinitely. */
  readonly #waiting = new Set<() => void>();
  /** One promise for each output stream that is still being read. */
  readonly #outputReaders = new Set<Promise<void>>();
  #state: RunState = { kind: "starting" };
  #hasWriter = false;

  constructor(runId: string, record: ContainerRecord, streams: InteractiveRuns | undefined, isTask = false) {
    this.runId = runId;
    this.#record = record;
    this.isTask = isTask;
    this.#streams = streams;
  }

  get record(): ContainerRecord {
    return this.#record;
  }

  get name(): string {
    return this.record.name;
  }

  get hasTerminal(): boolean {
    return this.record.hasTerminal;
  }

  get isNested(): boolean {
    return this.record.name.includes(".");
  }

  get hasEnded(): boolean {
    return isFinalRunState(this.#state);
  }

  get pid(): number | undefined {
    return this.#state.kind === "running" ? this.#state.pid : undefined;
  }

  /** Resolves when the container's command is running or has ended. */
  get started(): Promise<void> {
    return this.#started.promise;
  }

  get streams(): InteractiveRuns {
    if (this.#streams === undefined) throw new MesarchError("unavailable", NOT_ATTACHABLE);
    return this.#streams;
  }

  setState(state: RunState): void {
    this.#state = state;
    if (state.kind !== "starting") this.#started.resolve();
    if (!isFinalRunState(state)) return;
    // Many ended containers stay in memory, so drop the environment, which can be large.
    this.#record = { ...this.#record, environment: {} };
    for (const resolve of this.#waiting) resolve();
    this.#waiting.clear();
  }

  /** Resolves with the final state, or with the current state if the signal fires first. */
  async ended(signal?: AbortSignal): Promise<RunState> {
    if (this.hasEnded || signal?.aborted === true) return this.#state;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#waiting.add(resolve);
    const stop = onAbort(signal, resolve);
    await promise;
    stop();
    this.#waiting.delete(resolve);
    return this.#state;
  }

  /** Throws `unavailable` if the container has ended, or is not a session and has no terminal. */
  assertAttachable(): void {
    if (this.hasEnded) throw new MesarchError("unavailable", `Container ${this.name} has ended`);
    if (!this.hasTerminal && !this.record.isSession) throw new MesarchError("unavailable", NOT_ATTACHABLE);
  }

  async *output(signal: AbortSignal): AsyncGenerator<RunOutput, void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#outputReaders.add(promise);
    try {
      yield* this.streams.output(this.runId, signal);
      // A session ends when its command exits, even if the command closed its output earlier.
      if (this.record.isSession) await this.ended(signal);
    } finally {
      this.#outputReaders.delete(promise);
      resolve();
    }
  }

  async outputDrained(signal: AbortSignal): Promise<void> {
    await this.ended(signal);
    await Promise.all(this.#outputReaders);
  }

  async input(): Promise<ContainerInput> {
    this.assertAttachable();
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

export function isFinalRunState({ kind }: RunState): boolean {
  return kind !== "absent" && kind !== "starting" && kind !== "running";
}
