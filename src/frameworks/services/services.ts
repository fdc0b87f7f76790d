/** Runs the services machine during one term. It knows no transport and checks no permissions: the APIs on top of it do. */
import type { MoveRequest, RecoverRequest, TransferView } from "./copy-views.ts";
import { type MachineAccess, notifyWatchers } from "./machine-access.ts";
import { move, purgeCopy, recover } from "./machine/commands/copy-commands.ts";
import { randomUUID } from "node:crypto";
import { type Clock, type PipelineChange, type SchedulerEvent, systemClock, type TaskView, type Term } from "../../sdk/index.ts";
import type { Framework } from "../common/framework.ts";
import { loadStore } from "../common/load-store.ts";
import { MachineRunner, type Output } from "../common/machine-runner.ts";
import { withRecordFormat } from "../common/record-format.ts";
import { inOneStep, type Steps } from "../common/steps.ts";
import { LINEAGE_LENGTH } from "../routing/feed.ts";
import type { Definitions } from "./definitions/read-definitions.ts";
import { CURRENT_SERVICES_FEATURE } from "../../core/model/releases.ts";
import { SENT_FOR_PREVIOUS_RELEASE } from "../../core/model/rolling-upgrade.ts";
import { completeJournal, JOURNAL_PREFIX, withJournal } from "./journal.ts";
import { confirmTerm, lineageOf, startOf } from "./lineage.ts";
import { apply, type ApplyOptions } from "./machine/commands/apply.ts";
import * as commands from "./machine/commands/commands.ts";
import type { Feature } from "./machine/feature.ts";
import { ServicesMachine } from "./machine/machine.ts";
import { killOneOff, type OneOffRequest, renewOneOff, startOneOff } from "./machine/tasks/one-offs.ts";
import type { Queries } from "./machine/views/queries.ts";
import { MAX_READABLE_FORMAT, RECORD_FORMAT } from "./machine/records.ts";
import { putSecret, type PutSecretOptions, removeSecret, type RemoveSecretOptions } from "./machine/secrets/secrets.ts";
import { defaultSettings, type Settings } from "./machine/settings.ts";
import type { State } from "./machine/state.ts";
import { describeOrphan } from "./machine/instances/orphans.ts";
import type { AcceptOptions } from "./machine/commands/accept-writer.ts";
import { accept, beginImport, purge, restore, switchVolumes, wipe } from "./machine/commands/volume-commands.ts";
import { TaskLookups } from "./task-lookups.ts";
import type { ChangeOptions, ChangeResult, InstanceView, OneOffView, RemovalView, ServicesEvent } from "./views.ts";
import { clockOffsetOf } from "../common/clock-stamps.ts";
import { type HomeRelease, releaseHome } from "./machine/commands/release-home.ts";
import { onImport, onInstances, onRemoval, onSecret, onService, onTask, record, recorded, recordedChange } from "./recorded.ts";

export type { ApplyOptions } from "./machine/commands/apply.ts";
export { DeploymentConflictError } from "./machine/changes/proposal.ts";

export interface ServicesOptions {
  readonly features: readonly Feature[];
  readonly log: { warn(message: string, fields?: Readonly<Record<string, unknown>>): void };
  /** Asks the masters for a task. After a restore of etcd, discovery lists the instances that the store lacks only with its result. */
  readonly findTask?: ((taskId: string) => Promise<TaskView>) | undefined;
  /** Counts an event for the metrics. */
  readonly count?: ((event: string) => void) | undefined;
  /** The framework's own principal. Default: that of the term's session. */
  readonly principal?: string | undefined;
  /** Overrides timings and limits, for tests. */
  readonly settings?: Partial<Settings> | undefined;
  /** For tests and simulations. */
  readonly clock?: Clock | undefined;
  /** Returns a random UUID. For tests and simulations. */
  readonly newUuid?: (() => string) | undefined;
  /** Called with the machine's writes when it makes them, before they are stored. For simulations. */
  readonly onWrites?: ((writes: readonly PipelineChange[], queries: Queries) => void) | undefined;
}

/** Launches wait above this share. A write that does not fit would end the term, and the next term would repeat it. */
const FULL_SHARE_OF_STORE = 0.95;

export const servicesInfo: Omit<Framework, "start"> = {
  name: "services",
  features: [...SENT_FOR_PREVIOUS_RELEASE.servicesFeatures, CURRENT_SERVICES_FEATURE],
  capabilities: ["GPU_RESOURCES", "REGION_AWARE", "RESERVATION_REFINEMENT"],
  // A safe drain then never kills an instance, even while this framework is down.
  labels: { "mesarch.moves_tasks": "true" },
  watchHosts: true,
  watchAgents: true,
};

/**
 * Every command resolves when its effect is stored, and rejects with `MesarchError`. "unavailable" means that the term has ended,
 * and that the command may or may not have been stored. Ids must be absolute; see `resolveId`.
 */
export class Services {
  /** Shows the newest state, which includes commands that are still being stored. */
  readonly queries: Queries;
  readonly machine: MachineAccess;
  /** Settles when the framework has stopped: it resolves if the term has ended, and rejects after a failure. */
  readonly done: Promise<void>;
  /** When the store was created, or restored with etcd. */
  readonly lineageSince: number;
  readonly #term: Term;
  readonly #options: ServicesOptions;
  readonly #clock: Clock;
  readonly #now: () => number;
  readonly #machine: ServicesMachine;
  readonly #runner: MachineRunner<ServicesEvent>;
  readonly #lookups: TaskLookups;
  readonly #listeners = new Set<(event: ServicesEvent) => void>();
  readonly #reconciled = Promise.withResolvers<void>();
  /** The next output has the writes of a command. */
  #hasCommand: boolean = false;

  /** Loads the stored state, and resolves when the states of its tasks are known, so that discovery never answers from partial knowledge. */
  static async start(given: Term, options: ServicesOptions): Promise<Services> {
    const { clock = systemClock, newUuid = randomUUID } = options;
    const now = steadyWallTime(clock);
    const term = await withRecordFormat(given, "services", RECORD_FORMAT, MAX_READABLE_FORMAT);
    const lineage = await lineageOf(term, newUuid, now());
    const settings = {
      ...defaultSettings,
      idPrefix: `${lineage.id}${newUuid().slice(LINEAGE_LENGTH, 24)}`,
      isRestored: lineage.isRestored,
      principal: options.principal || term.session.principal,
      term: { generation: term.generation, frameworkId: term.session.frameworkId },
      ...options.settings,
    };
    const machine = new ServicesMachine(settings, options.features, now());
    machine.clockOffset = clockOffsetOf(term, now());
    machine.isStoreFull = term.store.usage.bytes > term.store.usage.maxBytes * FULL_SHARE_OF_STORE;
    let hasJournal = false;
    const load = (key: string, value: Uint8Array): void => {
      hasJournal ||= key.startsWith(JOURNAL_PREFIX);
      if (!hasJournal) machine.load(key, value);
    };
    await loadStore(term.store, [JOURNAL_PREFIX, ...machine.loadOrder], { load }, clock);
    if (hasJournal) return completeJournal(term.store).then(() => Services.start(given, options));
    machine.finishLoading();
    const services = new Services(term, options, machine, now, startOf(term, lineage, now()));
    await Promise.race([services.#reconciled.promise, services.done]);
    return services;
  }

  private constructor(term: Term, options: ServicesOptions, machine: ServicesMachine, now: () => number, lineageSince: number) {
    this.lineageSince = lineageSince;
    this.#clock = options.clock ?? systemClock;
    this.#now = now;
    this.#options = options;
    this.#machine = machine;
    this.queries = machine.queries;
    this.#term = term;
    this.machine = {
      clock: guardedClock(this.#clock, (run) => this.#runner.guard(run)),
      read: (run) => machine.command(now(), run),
      readBetweenCommands: (run) => this.#runner.readBetweenCommands(() => machine.command(now(), run)),
      command: (run, needsSpace) => this.#command(run, needsSpace),
      commandInSteps: (run, needsSpace) => this.#commandInSteps(run, needsSpace),
      watchers: new Set(),
    };
    this.#lookups = new TaskLookups({
      findTask: options.findTask ?? ((): Promise<never> => Promise.reject(new Error("this instance cannot ask the masters"))),
      frameworkId: term.session.frameworkId,
      signal: term.signal,
      onResult: (taskId, task): void => this.#runner.input(() => machine.command(now(), (state) => describeOrphan(state, taskId, task))),
      onError: (error): void => options.log.warn("a task from before the restore cannot be looked up; retrying", { error }),
    });
    this.#runner = new MachineRunner(
      term,
      {
        handle: (event) => this.#handle(event),
        callFailed: (call, error) => machine.callFailed(call, error),
        take: (pending) => this.#take(pending),
      },
      { name: "services", log: options.log, clock: this.#clock, onEvent: (event) => this.#publish(event) },
    );
    this.done = this.#runner.done;
    this.#runner.start();
  }

  /** Fires when the term has ended. */
  get signal(): AbortSignal {
    return this.#term.signal;
  }

  /** Whether it has no connection to a leading master. A standby may then have taken over. */
  get isCutOff(): boolean {
    return this.#term.session.leader === undefined;
  }

  /** Resolves when all that `queries` has shown is stored, and this instance is still the active one. */
  async confirm(): Promise<void> {
    await this.#command(() => {});
    await confirmTerm(this.#term);
  }

  /** Creates or updates services and groups. Applying the same definitions again changes nothing. */
  apply(definitions: Definitions, options: ApplyOptions, run: typeof apply = apply): Promise<ChangeResult> {
    return this.#change("update", options, (state) => run(state, definitions, options), true);
  }

  scale(id: string, instances: number, options: ChangeOptions = {}): Promise<ChangeResult> {
    return this.#change(
      "scale",
      options,
      (state) => inOneStep(() => commands.scale(state, id, instances, options)),
      instances > (this.queries.definition(id)?.app.instances ?? 0),
    );
  }

  /** Replaces all instances of a service or a group in a rolling update. */
  restart(id: string, options: ChangeOptions = {}): Promise<ChangeResult> {
    return this.#change("restart", options, (state) => commands.restart(state, id, options), true);
  }

  /** Without a version, returns to the last other one that had a ready instance. */
  rollback(id: string, version?: string, options: commands.RollbackOptions = {}): Promise<ChangeResult> {
    return this.#change("rollback", options, (state) => inOneStep(() => commands.rollback(state, id, version, options)));
  }

  /** Removes a service, or a group with everything below it. Their persistent volumes are kept. */
  remove(id: string, options: ChangeOptions = {}): Promise<ChangeResult> {
    return this.#change("remove", options, (state) => commands.remove(state, id, options));
  }

  /** Defines a removed service again, with its volumes. `version` is that of its removal. */
  restore(id: string, version: string, options: ChangeOptions = {}): Promise<ChangeResult> {
    return this.#change("restore", options, (state) => inOneStep(() => restore(state, id, version, options)));
  }

  /** Destroys the kept volumes of a removed service. */
  purge(id: string, version: string): Promise<void> {
    return this.#command(recorded(onRemoval("data.purge", id, version), (state) => purge(state, id, version)));
  }

  /** Gives empty volumes to the index that has this one. Returns the removal that keeps its old ones, unless they are destroyed. */
  wipe(id: string, volumeId: string, options: { readonly keeps?: boolean } = {}): Promise<RemovalView | undefined> {
    return this.#command(
      recorded(onService(options.keeps === true ? "data.set-aside" : "data.wipe", id), (state) => wipe(state, id, volumeId, options)),
    );
  }

  /** Returns an index to the volumes of this removal. The result is the removal that keeps the volumes it leaves. */
  switchVolumes(id: string, version: string, options: ChangeOptions = {}): Promise<RemovalView | undefined> {
    return this.#command(recorded(onService("data.switch-back", id), (state) => switchVolumes(state, id, version, options)));
  }

  /** Begins to move an instance to the host of its copy, or to another one. `queries.copies` shows the progress. */
  move(id: string, request: MoveRequest, options: ChangeOptions = {}): Promise<TransferView> {
    return this.#command(recorded(onService("data.move", id), (state) => move(state, id, request, options)));
  }

  /** Begins to recover an instance from a snapshot. With `as`, the new service shows the progress. */
  recover(id: string, request: RecoverRequest, options: ChangeOptions = {}): Promise<TransferView> {
    const described = request.as === undefined ? onService("data.recover", id) : onService("data.clone", id, request.as);
    return this.#command(
      recorded(described, (state) => recover(state, id, request, options)),
      request.as !== undefined,
    );
  }

  /** Destroys a copy that is kept beside a current one. */
  purgeCopy(id: string, index: number, host: string): Promise<void> {
    return this.#command(recorded(onService("data.purge-copy", id), (state) => purgeCopy(state, id, index, host)));
  }

  /** Stops the instance of the index that has this volume, until `accept`. */
  beginImport(id: string, volumeId: string): Promise<void> {
    return this.#command(recorded(onImport(id, volumeId), (state) => beginImport(state, id, volumeId)));
  }

  /** Lets an index start on any host, without the files in its host paths. */
  releaseHome(id: string, release: HomeRelease): Promise<void> {
    return this.#command(recorded(onService("data.release-host", id), (state) => releaseHome(state, id, release)));
  }

  /** Lets an index, or all, serve clients after a loss or an import. Returns the indexes that were waiting for this. */
  accept(id: string, index?: number, options: AcceptOptions = {}): Promise<number[]> {
    return this.#command(recorded(onService("data.accept", id), (state) => accept(state, id, index, options)));
  }

  /** Returns the deployment's services to their definitions before it, and removes those that it created. */
  cancelDeployment(deploymentId: string, options: ChangeOptions = {}): Promise<ChangeResult> {
    return this.#change("rollback", options, (state) => commands.cancelDeployment(state, deploymentId, options));
  }

  /** Ends the deployment without a rollback. Definitions stay, and instances keep their versions. */
  endDeployment(deploymentId: string, options: ChangeOptions = {}): Promise<ChangeResult> {
    return this.#change("cancel", options, (state) => commands.endDeployment(state, deploymentId, options));
  }

  /** Stops instances, which are then replaced. With `wipe`, the replacements get new volumes. */
  kill(taskIds: readonly string[], options: { readonly wipe?: boolean | undefined } = {}): Promise<InstanceView[]> {
    const wipes = options.wipe === true;
    return this.#command(recorded(onInstances(taskIds, wipes), (state) => commands.kill(state, taskIds, wipes)));
  }

  /** Stops instances, and scales their services down by as many. */
  killAndScale(taskIds: readonly string[], options: ChangeOptions = {}): Promise<ChangeResult> {
    return this.#change("scale", options, (state) => commands.killAndScale(state, taskIds, options));
  }

  /** Launches a command with a service's definition. It is dropped unless `renewOneOff` is called while it waits. */
  startOneOff(request: OneOffRequest): Promise<OneOffView> {
    return this.#command((state) => {
      const view = startOneOff(state, request);
      if (request.isForBackups !== true) record(state, [onTask(state, "service.run", request.app.id, view.taskId)]);
      return view;
    });
  }

  renewOneOff(taskId: string): OneOffView {
    return this.#machine.command(this.#now(), (state) => renewOneOff(state, taskId));
  }

  killOneOff(taskId: string): Promise<void> {
    return this.#command((state) => killOneOff(state, taskId));
  }

  resetBackoff(id: string): Promise<void> {
    return this.#command((state) => commands.resetBackoff(state, id));
  }

  /** Only services and jobs that `principal` owns can use the secret. Resolves with whether its value has changed. */
  putSecret(principal: string, name: string, value: Uint8Array, options: PutSecretOptions = {}): Promise<boolean> {
    return this.#command(
      recorded(onSecret(principal, name, value), (state) => putSecret(state, principal, name, value, options)),
      true,
    );
  }

  removeSecret(principal: string, name: string, options: RemoveSecretOptions = {}): Promise<void> {
    return this.#command(recorded(onSecret(principal, name), (state) => removeSecret(state, principal, name, options)));
  }

  /** Calls the listener with each event once its cause is stored. Returns a function that ends the subscription. */
  subscribe(listener: (event: ServicesEvent) => void): () => void {
    this.#listeners.add(listener);
    return (): void => void this.#listeners.delete(listener);
  }

  #change(verb: string, options: ChangeOptions, run: (state: State) => Steps<ChangeResult>, needsSpace: boolean = false): Promise<ChangeResult> {
    return this.#commandInSteps(recordedChange(verb, options, run), needsSpace);
  }

  #command<T>(run: (state: State) => T, needsSpace: boolean = false): Promise<T> {
    return this.#runner.command(() => {
      const result = this.#machine.command(this.#now(), run);
      this.#hasCommand = true;
      return result;
    }, needsSpace);
  }

  #commandInSteps<T>(run: (state: State) => Steps<T>, needsSpace: boolean = false): Promise<T> {
    return this.#runner.commandInSteps(this.#stepsOf(run), needsSpace);
  }

  *#stepsOf<T>(run: (state: State) => Steps<T>): Steps<T> {
    const result = yield* this.#machine.command(this.#now(), run);
    this.#hasCommand = true;
    return result;
  }

  #handle(event: SchedulerEvent): void {
    this.#machine.isStoreFull = this.#runner.isStoreFullerThan(FULL_SHARE_OF_STORE);
    if (event.type === "subscribed") this.#machine.clockOffset = clockOffsetOf(this.#term, this.#now());
    this.#machine.handle(event, this.#now());
  }

  #take(pendingBytes: number): Output<ServicesEvent> {
    this.#machine.isStoreFull = this.#runner.isStoreFullerThan(FULL_SHARE_OF_STORE);
    const { writes, calls, events, abandoned, lookups, wakeAt } = this.#machine.take(this.#now());
    this.#options.onWrites?.(writes, this.queries);
    if (this.#machine.isReconciled) this.#reconciled.resolve();
    notifyWatchers(this.machine);
    for (const taskId of abandoned) this.#options.log.warn("a task belongs to no service, and is left running", { taskId });
    for (const taskId of lookups) void this.#lookups.lookUp(taskId);
    const { bytes, maxBytes } = this.#term.store.usage;
    const lists = this.#hasCommand ? withJournal(writes, maxBytes - bytes - pendingBytes) : [writes];
    this.#hasCommand = false;
    return { writes: lists, calls, events, wakeAt: wakeAt === undefined ? undefined : this.#clock.now() + Math.ceil(wakeAt - this.#now()) };
  }

  #publish(event: ServicesEvent): void {
    const name = metricName(event);
    if (name !== undefined) this.#options.count?.(name);
    for (const listener of this.#listeners) {
      try {
        listener(event);
      } catch (error) {
        this.#options.log.warn("an event listener failed", { error });
      }
    }
  }
}

/** The timers of the feeds and of the ACME issuer call the machine. */
function guardedClock(clock: Clock, guard: (run: () => void) => void): Clock {
  return { ...clock, now: () => clock.now(), wall: () => clock.wall(), after: (ms, run) => clock.after(ms, () => guard(run)) };
}

/** Returns a source of milliseconds since 1970 that never goes back, even if the host's clock is set. */
function steadyWallTime(clock: Clock): () => number {
  const origin = Math.round(clock.wall() - clock.now());
  return () => origin + Math.floor(clock.now());
}

function metricName(event: ServicesEvent): string | undefined {
  if (event.type !== "instance") return `${event.type}_${event.change}`;
  return event.change === "status" ? event.instance.state?.toLowerCase() : undefined;
}
