/**
 * Carries out what the machine wants done to runs, one thing at a time for each launch and in order, and tells it what
 * came of it. What cannot be done now is tried again: only a start may fail, since only then nothing has happened.
 */
import { anySignal, delay } from "../../util/async/abort.ts";
import type { Clock } from "../../util/async/clock.ts";
import { retryWithBackoff } from "../util/retry-with-backoff.ts";
import { KeyedQueue } from "../../util/async/keyed-queue.ts";
import { Semaphore } from "../../util/async/semaphore.ts";
import { toMesarchError } from "../../util/base/errors.ts";
import type { Random } from "../../util/base/random.ts";
import type { Containers, RunLimits, RunSpec, RunState } from "../../core/interfaces/containers.ts";
import { describeError, type Preparation, type PreparationStep, runSteps } from "./preparation/pipeline.ts";
import { preparationSteps, type StepDependencies } from "./preparation/steps.ts";
import type { ContainerRequest } from "./provisioner.ts";
import { StartTrouble } from "./start-trouble.ts";

export interface TaskRunnerOptions extends StepDependencies {
  readonly containers: Containers;
  readonly onProblem: (runId: string, what: string, error: unknown) => void;
  readonly clock: Clock;
  readonly random: Random;
  readonly signal: AbortSignal;
}

/** Gets the prepared specification, which has the variables of the image. */
type BeforeSpawn = (spec: RunSpec) => Promise<void>;

/** Starts under way at a time: more would only make each of them slower. */
const MAX_STARTS = 32;
/** Runs looked at at a time: each takes a file descriptor. */
const MAX_INSPECTIONS = 64;
/** Before a start is refused that was not tried: what it was to use is offered again then, and may come back at once. */
const REFUSAL_MS = 1_000;

export class TaskRunner {
  readonly #options: TaskRunnerOptions;
  readonly #steps: readonly PreparationStep[];
  readonly #starts = new Semaphore(MAX_STARTS);
  readonly #trouble = new StartTrouble();
  readonly #queue = new KeyedQueue();
  /** By run id, from the order to start until the process is spawned. */
  readonly #preparations = new Map<string, AbortController>();
  /** By run id, from its first resize until its end is ordered. A resize waits for the runtime, which must not delay a kill. */
  readonly #resizes = new Map<string, AbortController>();

  constructor(options: TaskRunnerOptions) {
    this.#options = options;
    this.#steps = preparationSteps(options);
  }

  /** The state of every run that is, or that the journal speaks of. Rejects as the adapter does. */
  async inspectAll(journaled: Iterable<string>): Promise<Map<string, RunState>> {
    const { containers } = this.#options;
    const runIds = new Set([...journaled, ...(await containers.list())]);
    const states = new Map<string, RunState>();
    const left = runIds.values();
    const inspectOneByOne = async (): Promise<void> => {
      for (const runId of left) states.set(runId, await containers.inspect(runId));
    };
    await Promise.all(Array.from({ length: MAX_INSPECTIONS }, inspectOneByOne));
    return states;
  }

  /** Tells of every change from now on, after the present state of each run. */
  watch(): void {
    this.#options.containers.watch((runId, state) => this.#options.deliver({ kind: "runChanged", runId, state }));
  }

  /**
   * Prepares the run and starts it. A cancel at any time before the process is spawned prevents that. Preparation can take long,
   * so it does not count against `MAX_STARTS`.
   *
   * @param beforeSpawn writes what the process expects in its sandbox. Never rejects.
   */
  start(runId: string, spec: RunSpec, containerRequest: ContainerRequest, beforeSpawn?: BeforeSpawn): void {
    const cancellation = new AbortController();
    this.#preparations.set(runId, cancellation);
    this.#enqueue(runId, async () => {
      using either = anySignal([cancellation.signal, this.#options.signal]);
      try {
        const result = await runSteps(this.#steps, { spec, containerRequest }, either.signal);
        if (result.kind === "failed") this.#options.deliver(result.failure);
        if (result.kind === "ready") await this.#spawn(result.preparation, either.signal, beforeSpawn);
      } finally {
        if (this.#preparations.get(runId) === cancellation) this.#preparations.delete(runId);
      }
    });
  }

  /** Starts that are held back for earlier failures may be tried again. */
  hostRecovered(): void {
    this.#trouble.succeeded();
  }

  async #spawn({ spec, networks }: Preparation, signal: AbortSignal, beforeSpawn: BeforeSpawn | undefined): Promise<void> {
    const { containers, deliver, clock } = this.#options;
    const { runId } = spec;
    if (networks !== undefined) deliver({ kind: "networksJoined", runId, networks });
    const refusal = this.#trouble.refusal(clock.now());
    if (refusal !== undefined) {
      await delay(REFUSAL_MS, signal, clock).catch(() => {});
      if (!signal.aborted) deliver({ kind: "startFailed", runId, reason: refusal, isInvalid: false });
      return;
    }
    await this.#starts.acquire();
    try {
      if (!signal.aborted) await beforeSpawn?.(spec);
      signal.throwIfAborted();
      await containers.start(spec, signal);
      this.#trouble.succeeded();
      deliver({ kind: "spawned", runId });
    } catch (error) {
      if (!signal.aborted) this.#startFailed(runId, error);
    } finally {
      this.#starts.release();
    }
  }

  #startFailed(runId: string, error: unknown): void {
    const { deliver, clock, onProblem } = this.#options;
    const { code, message } = toMesarchError(error);
    const isInvalid = code === "invalid" || code === "refused";
    if (!isInvalid) {
      this.#trouble.failed(message, clock.now());
      onProblem(runId, "start", error);
    }
    deliver({ kind: "startFailed", runId, reason: `Could not be started: ${describeError(error)}`, isInvalid });
  }

  cancel(runId: string): void {
    const { containers, deliver } = this.#options;
    this.#preparations.get(runId)?.abort();
    this.#abortResizes(runId);
    this.#enqueue(runId, async () => {
      const won = await this.#insist(runId, "cancel", () => containers.cancel(runId));
      deliver({ kind: "cancelled", runId, won });
    });
  }

  kill(runId: string, graceMs: number): void {
    const { containers } = this.#options;
    this.#abortResizes(runId);
    this.#enqueue(runId, () => this.#insist(runId, "kill", () => containers.kill(runId, graceMs)));
  }

  /** Once it is started, and before anything that is asked of it later. */
  resize(runId: string, limits: RunLimits): void {
    const { containers, limitDisk, onProblem } = this.#options;
    if (containers.resize === undefined && limitDisk === undefined) return;
    const cancellation = this.#resizes.getOrInsertComputed(runId, () => new AbortController());
    const resized = async (): Promise<void> => {
      using either = anySignal([cancellation.signal, this.#options.signal]);
      await containers.resize?.(runId, limits, either.signal).catch((error: unknown) => {
        if (!either.signal.aborted) throw error;
      });
      await limitDisk?.(runId);
    };
    this.#enqueue(runId, () => resized().catch((error: unknown) => onProblem(runId, "resize", error)));
  }

  /** What is left of them is tried again with its removal. */
  freeNetworks(runId: string): void {
    const { provisioner, onProblem } = this.#options;
    this.#enqueue(runId, () => provisioner.freeNetworks(runId).catch((error: unknown) => onProblem(runId, "release the networks of", error)));
  }

  /** Removes the run; `then` is called when it is gone. */
  remove(runId: string, then: () => void): void {
    const { containers, provisioner } = this.#options;
    this.#abortResizes(runId);
    this.#enqueue(runId, async () => {
      await this.#insist(runId, "remove", () => containers.remove(runId));
      // Its sandbox does not wait for a containerd that is away.
      then();
      await this.#insist(runId, "release the resources prepared for", () => provisioner.release(runId));
    });
  }

  /** Resolves when nothing is under way. */
  idle(): Promise<void> {
    return this.#queue.idle();
  }

  #abortResizes(runId: string): void {
    this.#resizes.get(runId)?.abort();
    this.#resizes.delete(runId);
  }

  #enqueue(runId: string, work: () => Promise<void>): void {
    const { signal, onProblem } = this.#options;
    this.#queue.run(runId, work).catch((error: unknown) => {
      // Work is expected to reject only while the agent stops.
      if (!signal.aborted) onProblem(runId, "run", error);
    });
  }

  #insist<T>(runId: string, what: string, attempt: () => Promise<T>): Promise<T> {
    const { clock, random, signal, onProblem } = this.#options;
    return retryWithBackoff(attempt, { clock, random, signal, onProblem: (error) => onProblem(runId, what, error) });
  }
}
