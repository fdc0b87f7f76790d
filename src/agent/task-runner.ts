/**
 * Carries out what the machine wants done to runs, one thing at a time for each launch and in order, and tells it what
 * came of it. What cannot be done now is tried again: only a start may fail, since only then nothing has happened.
 */
import { anySignal, delay } from "../async/abort.ts";
import type { Clock } from "../async/clock.ts";
import { insist } from "../async/insist.ts";
import { Places } from "../async/places.ts";
import { toMesarchError } from "../base/errors.ts";
import type { Random } from "../base/random.ts";
import type { Input } from "../core/agent/input.ts";
import type { Containers, RunLimits, RunSpec, RunState } from "../ports/containers.ts";
import type { Fetcher } from "../ports/fetcher.ts";
import type { ContainerWish, Provisioner } from "./provisioner.ts";
import { StartTrouble } from "./start-trouble.ts";

export interface TaskRunnerOptions {
  readonly containers: Containers;
  readonly fetcher: Fetcher;
  readonly provisioner: Provisioner;
  /** Holds the sandbox of a run to what it may take of the disk now. Absent: nobody does. */
  readonly limitDisk?: ((runId: string) => Promise<void>) | undefined;
  readonly deliver: (input: Input) => void;
  readonly onProblem: (runId: string, what: string, error: unknown) => void;
  readonly clock: Clock;
  readonly random: Random;
  readonly signal: AbortSignal;
}

/** Starts under way at a time: more would only make each of them slower. */
const MAX_STARTS = 32;
/** Runs looked at at a time: each takes a file descriptor. */
const MAX_INSPECTIONS = 64;
/** Before a start is refused that was not tried: what it was to use is offered again then, and may come back at once. */
const REFUSAL_MS = 1_000;

export class TaskRunner {
  readonly #options: TaskRunnerOptions;
  readonly #starts = new Places(MAX_STARTS);
  readonly #trouble = new StartTrouble();
  /** The last thing asked for each launch that has not come to an end. */
  readonly #busy = new Map<string, Promise<void>>();
  /** By run id; each ends what is made ready for it. */
  readonly #preparations = new Map<string, AbortController>();

  constructor(options: TaskRunnerOptions) {
    this.#options = options;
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
   * What it needs is made ready first: files in its sandbox, an image, networks. That may take long, and takes none of the few starts.
   *
   * @param prepare right before its process: for what that finds in its sandbox. Never rejects.
   */
  start(runId: string, plain: RunSpec, wish?: ContainerWish, prepare?: () => Promise<void>): void {
    const { containers, deliver, clock, signal } = this.#options;
    this.#enqueue(runId, async () => {
      if (this.#options.limitDisk !== undefined && !(await this.#limitDisk(runId))) return;
      const spec = await this.#makeReady(plain, wish);
      if (spec === undefined) return;
      const refusal = this.#trouble.refusal(clock.now());
      if (refusal !== undefined) {
        await delay(REFUSAL_MS, signal, clock);
        return deliver({ kind: "startFailed", runId, reason: refusal, isInvalid: false });
      }
      await this.#starts.take();
      try {
        await prepare?.();
        await containers.start(spec);
        this.#trouble.succeeded();
        deliver({ kind: "spawned", runId });
      } catch (error) {
        this.#startFailed(runId, error);
      } finally {
        this.#starts.giveBack();
      }
    });
  }

  /** Starts that are held back for earlier failures may be tried again. */
  hostRecovered(): void {
    this.#trouble.succeeded();
  }

  /** Before there is anything in its sandbox. False: that failed, which is told. */
  async #limitDisk(runId: string): Promise<boolean> {
    try {
      await this.#options.limitDisk!(runId);
      return true;
    } catch (error) {
      this.#options.deliver({ kind: "provisionFailed", runId, reason: `the disk limit of its sandbox cannot be set: ${inWords(error)}` });
      return false;
    }
  }

  /** Undefined if the run is not to be started: it lacks something, which is told, or nobody waits for it any more. */
  async #makeReady(spec: RunSpec, wish: ContainerWish | undefined): Promise<RunSpec | undefined> {
    const { fetcher, provisioner, deliver, signal } = this.#options;
    const uris = wish?.command.uris ?? [];
    const isContainer = wish !== undefined && provisioner.isNeededFor(wish);
    if (uris.length === 0 && !isContainer) return spec;
    const { runId, sandbox, user, grant } = spec;
    const preparation = new AbortController();
    this.#preparations.set(runId, preparation);
    using either = anySignal([preparation.signal, signal]);
    let failure: "fetchFailed" | "provisionFailed" = "fetchFailed";
    try {
      if (uris.length > 0) await fetcher.fetch({ runId, sandbox, user, uris, ...(grant && { grant }) }, either.signal);
      failure = "provisionFailed";
      const ready = isContainer ? await provisioner.provide(spec, wish, either.signal) : { spec, networks: undefined };
      if (either.signal.aborted) return undefined;
      if (ready.networks !== undefined) deliver({ kind: "networksJoined", runId, networks: ready.networks });
      return ready.spec;
    } catch (error) {
      if (!either.signal.aborted) deliver({ kind: failure, runId, reason: inWords(error) });
      return undefined;
    } finally {
      this.#preparations.delete(runId);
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
    deliver({ kind: "startFailed", runId, reason: `Could not be started: ${inWords(error)}`, isInvalid });
  }

  cancel(runId: string): void {
    const { containers, deliver } = this.#options;
    this.#preparations.get(runId)?.abort();
    this.#enqueue(runId, async () => {
      const won = await this.#insist(runId, "cancel", () => containers.cancel(runId));
      deliver({ kind: "cancelled", runId, won });
    });
  }

  kill(runId: string, graceMs: number): void {
    const { containers } = this.#options;
    this.#enqueue(runId, () => this.#insist(runId, "kill", () => containers.kill(runId, graceMs)));
  }

  /** Once it is started, and before anything that is asked of it later. */
  resize(runId: string, limits: RunLimits): void {
    const { containers, limitDisk, onProblem } = this.#options;
    if (containers.resize === undefined && limitDisk === undefined) return;
    const resized = async (): Promise<void> => {
      await containers.resize?.(runId, limits);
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
    this.#enqueue(runId, async () => {
      await this.#insist(runId, "remove", () => containers.remove(runId));
      // Its sandbox does not wait for a containerd that is away.
      then();
      await this.#insist(runId, "release the resources prepared for", () => provisioner.release(runId));
    });
  }

  /** Resolves when nothing is under way. */
  async idle(): Promise<void> {
    while (this.#busy.size > 0) await Promise.all(this.#busy.values());
  }

  #enqueue(runId: string, work: () => Promise<void>): void {
    const before = this.#busy.get(runId);
    const now = (before === undefined ? work() : before.then(work))
      // Only stopping ends up here.
      .catch((error: unknown) => void (this.#options.signal.aborted || this.#options.onProblem(runId, "run", error)))
      .then(() => {
        if (this.#busy.get(runId) === now) this.#busy.delete(runId);
      });
    this.#busy.set(runId, now);
  }

  #insist<T>(runId: string, what: string, attempt: () => Promise<T>): Promise<T> {
    const { clock, random, signal, onProblem } = this.#options;
    return insist(attempt, { clock, random, signal, onProblem: (error) => onProblem(runId, what, error) });
  }
}

function inWords(error: unknown): string {
  const { message, remedy } = toMesarchError(error);
  return remedy === undefined ? message : `${message}. ${remedy}`;
}
