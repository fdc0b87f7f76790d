/** Runs the cron machine during one term. It knows no transport and checks no permissions: the API on top of it does. */
import type { Author } from "../../core/model/access/holder.ts";
import { type Clock, type MesarchError, type Owner, systemClock, type Term } from "../../sdk/index.ts";
import type { Framework, Log, ObjectCount } from "../common/framework.ts";
import { loadStore } from "../common/load-store.ts";
import { MachineRunner, type Output, pacer } from "../common/machine-runner.ts";
import { withRecordFormat } from "../common/record-format.ts";
import type { JobImage, ServiceAccess } from "../common/service-access.ts";
import { TURN_MS } from "../common/steps.ts";
import type { Demand } from "../common/waiting/demand.ts";
import type { JobSpec } from "./jobs/job.ts";
import type { JobDefinition } from "./jobs/read-job.ts";
import * as commands from "./machine/commands.ts";
import { checkTransfer, transferJob } from "./machine/owners.ts";
import { finishLookup } from "./machine/launches.ts";
import { CronMachine } from "./machine/machine.ts";
import { type HistoryEntry, keys, LOAD_ORDER, RECORD_FORMAT } from "./machine/records.ts";
import { stopRuns } from "./machine/runs.ts";
import { defaultSettings, type Settings } from "./machine/settings.ts";
import type { Job, Lookup, State, Time } from "./machine/state.ts";
import type { JobView } from "./machine/views.ts";
import { recorded } from "./recorded.ts";
import type { ReadAccess } from "./services-client.ts";
import { clockOffsetOf } from "../common/clock-stamps.ts";

export interface CronOptions {
  readonly log: Pick<Log, "warn">;
  /** Counts an event for the metrics. */
  readonly count?: ((event: string) => void) | undefined;
  readonly settings?: Partial<Settings> | undefined;
  /** Required if any job uses secrets or short names. */
  readonly readAccess?: ReadAccess | undefined;
  /** For tests and simulations. */
  readonly clock?: Clock | undefined;
}

export const cronInfo: Omit<Framework, "start"> = {
  name: "cron",
  features: ["health"],
  capabilities: ["GPU_RESOURCES", "REGION_AWARE", "RESERVATION_REFINEMENT", "REVOCABLE_RESOURCES"],
};

/** Bounds the output of one turn, also under a clock that stands still. */
const MAX_STEPS_PER_TURN = 100;
/** No further runs become due while this much is not stored yet, so that launches do not queue behind them. */
const MAX_BACKLOG_BYTES = 256 * 1024;
const BACKLOG_POLL_MS = 10;
const FULL_SHARE_OF_STORE = 0.95;
const utf8 = new TextDecoder();

/** Every command resolves when its effect is stored, and rejects with `MesarchError`. Queries include changes that are still being stored. */
export class Cron {
  /** Resolves when the term has ended, and rejects after a failure. */
  readonly done: Promise<void>;
  readonly #term: Term;
  readonly #clock: Clock;
  readonly #machine: CronMachine;
  readonly #runner: MachineRunner<string>;
  readonly #readAccess: ReadAccess | undefined;
  readonly #lookupResults = new Map<Lookup, ServiceAccess | MesarchError>();
  #isLoaded = false;

  static async start(term: Term, options: CronOptions): Promise<Cron> {
    const cron = new Cron(await withRecordFormat(term, "cron", RECORD_FORMAT), options);
    await Promise.race([cron.#load(), cron.done]);
    return cron;
  }

  private constructor(term: Term, { log, count = () => {}, settings, readAccess, clock = systemClock }: CronOptions) {
    const { generation, number, session } = term;
    this.#term = term;
    this.#clock = clock;
    this.#readAccess = readAccess;
    const machine = new CronMachine({ ...defaultSettings, ...settings }, { generation, number, frameworkId: session.frameworkId }, this.#now());
    this.#machine = machine;
    this.#runner = new MachineRunner(
      term,
      {
        handle: (event) => machine.handle(event, this.#now()),
        callFailed: (call, error) => machine.callFailed(call, error),
        take: (pendingBytes) => this.#take(pendingBytes),
      },
      { name: "cron", log, clock, onEvent: count },
    );
    this.done = this.#runner.done;
  }

  names(): string[] {
    return this.#machine.names();
  }

  view(name: string): JobView | undefined {
    return this.#machine.view(name, this.#clock.wall());
  }

  /** Returns the job's next due times, at most `count`. A paused job has none. */
  upcoming(name: string, count: number): number[] {
    return this.#machine.upcoming(name, count);
  }

  demandOf(spec: JobSpec): Demand {
    return this.#machine.demandOf(spec, this.#now().wall);
  }

  hasDependents(name: string): boolean {
    return this.#machine.hasDependents(name);
  }

  uploadedImages(): JobImage[] {
    return this.#machine.uploadedImages();
  }

  counts(): ObjectCount[] {
    return this.#machine.counts();
  }

  /** Newest first. It includes every entry that `view` has shown before the call. */
  async history(name: string): Promise<HistoryEntry[]> {
    await this.#runner.command(() => {});
    const { entries } = await this.#term.store.list({ prefix: keys.history(name) });
    return entries.map(({ value }) => JSON.parse(utf8.decode(value)) as HistoryEntry).reverse();
  }

  /** An existing job keeps its owner. With `isCreateOnly`, a different job of the same name is a "conflict". */
  apply(definition: JobDefinition, owner: Owner, isCreateOnly: boolean = false, author?: Author): Promise<commands.ApplyAction> {
    const run = recorded("update", definition.spec.name, (state) => commands.apply(state, definition, owner, isCreateOnly, author));
    return this.#runner.command(() => this.#machine.command(this.#now(), run), true);
  }

  /** Throws what `apply` would reject with. */
  checkApply(definition: JobDefinition, owner: Owner): void {
    this.#machine.command(this.#now(), (state) => commands.checkApply(state, definition, owner));
  }

  /** Gives the jobs with these names to their new owners, which have the principal `to`. */
  transfer(owners: ReadonlyMap<string, Owner>, to: string, isDryRun: boolean): Promise<void> {
    return this.#runner.command(() =>
      this.#machine.command(this.#now(), (state) => {
        const byJob = new Map(Array.from(owners, ([name, owner]) => [commands.jobNamed(state, name), owner]));
        checkTransfer(state, [...byJob.keys()], to);
        const moved = new Set(owners.keys());
        if (!isDryRun) for (const [job, owner] of byJob) recorded("transfer", job.name, () => transferJob(state, job, owner, moved))(state);
      }),
    );
  }

  remove(name: string): Promise<void> {
    return this.#change("remove", name, commands.remove);
  }

  /** Resolves with whether the job changed. */
  setPaused(name: string, isPaused: boolean): Promise<boolean> {
    return this.#change(isPaused ? "pause" : "resume", name, (state, job) => commands.setPaused(state, job, isPaused));
  }

  /** Resolves with the number of the run. */
  runNow(name: string, options: Parameters<typeof commands.runNow>[2] = {}): Promise<number> {
    return this.#change("run", name, (state, job) => commands.runNow(state, job, options), options.arguments !== undefined);
  }

  /** Stops the job's waiting and running runs. */
  kill(name: string): Promise<void> {
    return this.#change("kill", name, (state, job) => stopRuns(state, job, "a user killed it"));
  }

  markSucceeded(name: string): Promise<void> {
    return this.#change("mark-succeeded", name, commands.markSucceeded);
  }

  #change<T>(verb: string, name: string, run: (state: State, job: Job) => T, needsSpace: boolean = false): Promise<T> {
    const command = recorded(verb, name, (state) => run(state, commands.jobNamed(state, name)));
    return this.#runner.command(() => this.#machine.command(this.#now(), command), needsSpace);
  }

  async #load(): Promise<void> {
    await loadStore(this.#term.store, LOAD_ORDER, this.#machine, this.#clock);
    const pace = pacer(this.#clock);
    while (!this.#term.signal.aborted && this.#machine.activateNext(this.#now())) {
      void this.#runner.flush();
      await pace();
    }
    this.#isLoaded = true;
    this.#runner.start();
  }

  #take(pendingBytes: number): Output<string> {
    const { bytes, maxBytes } = this.#term.store.usage;
    const startedAt = this.#clock.now();
    this.#machine.storeBytes = maxBytes;
    this.#machine.isStoreFull = bytes + pendingBytes > maxBytes * FULL_SHARE_OF_STORE;
    for (const [lookup, result] of this.#lookupResults) this.#machine.command(this.#now(), (state) => finishLookup(state, lookup, result));
    this.#lookupResults.clear();
    if (!this.#isLoaded || pendingBytes > MAX_BACKLOG_BYTES) return { ...this.#machine.take(this.#now()), wakeAt: startedAt + BACKLOG_POLL_MS };
    for (let steps = 0; steps < MAX_STEPS_PER_TURN && this.#clock.now() < startedAt + TURN_MS; steps += 1) {
      if (!this.#machine.advance(this.#now())) break;
    }
    for (const lookup of this.#machine.takeLookups()) void this.#lookUp(lookup);
    return this.#machine.take(this.#now());
  }

  /** The result is applied in `#take`, where a failure of the machine ends the term. */
  async #lookUp(lookup: Lookup): Promise<void> {
    this.#lookupResults.set(lookup, await this.#readAccess!(lookup.request));
    await this.#runner.flush();
  }

  #now(): Time {
    const wall = Math.floor(this.#clock.wall());
    return { wall, monotonic: this.#clock.now(), clockOffset: clockOffsetOf(this.#term, wall) };
  }
}
