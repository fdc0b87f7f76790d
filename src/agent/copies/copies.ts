/** Carries out the copy instructions of this agent's tasks (section 21). */
import type { Input } from "../../core/agent/input.ts";
import { type AgentState, type AgentTask, phaseOf } from "../../core/agent/state.ts";
import type { StepResult } from "../../core/agent/step.ts";
import { admitPlainTask } from "../../core/copies/admission.ts";
import { ownershipOf } from "../../core/copies/ownership.ts";
import { historyOf, type SetRecord, type VolumeSet } from "../../core/copies/set-record.ts";
import type { RunSpec, RunState } from "../../core/interfaces/containers.ts";
import type { CheckFetch, CopySource, CopyTransport, Ownership } from "../../core/interfaces/copy-transport.ts";
import type { LeaseWatchdog } from "../../core/interfaces/lease-watchdog.ts";
import type { SetKey, SnapshotStore } from "../../core/interfaces/snapshot-store.ts";
import type { CopyProblem } from "../../core/model/volumes/copy-tasks.ts";
import { Resources } from "../../core/model/resources/resources.ts";
import { volumeSpecOf } from "../../core/model/volumes/volume-spec.ts";
import type { Telemetry } from "../../telemetry/telemetry.ts";
import type { Clock } from "../../util/async/clock.ts";
import { memoized } from "../../util/base/memoized.ts";
import type { Random } from "../../util/base/random.ts";
import { runLogFields } from "../reporting/run-log-fields.ts";
import { heldMountsOf, instructionIn } from "../runs/launch-volumes.ts";
import type { Preparation } from "../runs/preparation/pipeline.ts";
import type { StandbyImages } from "../runs/standby-images.ts";
import { CopyTask, type Instructed } from "./copy-task.ts";
import { SnapshotFetcher } from "./fetching.ts";
import { follow } from "./following.ts";
import { Instructions } from "./instructions.ts";
import { Lease } from "./lease.ts";
import { problemOf, throwIfRefused } from "./problems.ts";
import { withSnapshot } from "./snapshot-mounts.ts";
import { SHORT_OF_SPACE, SnapshotSource } from "./source.ts";
import { nameOf, VolumeSets } from "./volume-sets.ts";

const KILLED_STATUS = 137;
const CUT_OFF = "this host could reach neither its copy nor its framework";

const READ_ONLY: CopyProblem = {
  code: "failed",
  message: "its volumes became read-only after a failed write, so it was stopped to mount them again",
};

export interface CopyPorts {
  readonly store: SnapshotStore<SetRecord>;
  readonly transport: CopyTransport;
  readonly watchdog: LeaseWatchdog;
  /** Default: no master answers. It is needed only where callers are authenticated. */
  readonly checkFetch?: CheckFetch | undefined;
}

export interface CopiesOptions extends CopyPorts {
  readonly state: Readonly<AgentState>;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Telemetry["log"];
  readonly signal: AbortSignal;
  readonly deliver: (input: Input) => void;
  readonly standbyImages: Pick<StandbyImages, "keep">;
  /** Kills a run without a grace period. */
  readonly kill: (runId: string) => void;
  /** Describes a failed disk that the run needs, if there is one. */
  readonly diskFailureOf: (runId: string) => string | undefined;
}

/** The owners of an agent's volumes, by name. */
const ownersIn = memoized((reserved: Resources) => {
  const resources = Resources.of(reserved.volumes()).toMesos({ reservations: "refined" });
  return new Map(resources.map((resource) => [nameOf(volumeSpecOf(resource)!), ownershipOf(resource)]));
});

export class Copies {
  /** Answers the requests of other agents. */
  readonly source: CopySource;
  readonly #options: CopiesOptions;
  readonly #sets: VolumeSets;
  readonly #fetcher: SnapshotFetcher;
  readonly #instructions: Instructions;
  /** The tasks with an instruction that have not ended, by run id. */
  readonly #tasks = new Map<string, CopyTask>();
  /** Receives the reports. During recovery they go to the machine directly. */
  #deliver: (input: Input) => void;

  constructor(options: CopiesOptions) {
    const { state, store, transport, clock, signal, log } = options;
    const agentId = (): string => state.identity.agentId;
    const ownerOf = (volume: SetKey): Ownership | undefined => ownersIn(state.reservations.reserved).get(nameOf(volume));
    this.#options = options;
    this.#deliver = options.deliver;
    const sets = new VolumeSets({
      store,
      clock,
      signal,
      isReading: (runId) => state.tasks.get(runId)?.ended === false,
      evictReader: (runId) => {
        this.#tasks.get(runId)?.report("ifChanged", { problem: SHORT_OF_SPACE });
        options.kill(runId);
      },
      onShortage: (key) => this.#writerOf(key)?.report("ifChanged", { problem: SHORT_OF_SPACE }),
      onReadOnly: (set) => this.#endUsers(set),
      onProblem: ({ id }, error) => log.warn("cannot check the space and the snapshots of a volume; retrying", { volume: id, error }),
    });
    this.#sets = sets;
    this.#fetcher = new SnapshotFetcher({ sets, transport, clock, address: state.settings.address, agentId });
    this.#instructions = new Instructions({
      sets,
      fetcher: this.#fetcher,
      clock,
      ownershipOf: ownerOf,
      isSharing: ({ task, volumes }) => this.#isInUse(volumes, task),
    });
    this.source = new SnapshotSource({
      sets,
      clock,
      signal,
      agentId,
      checkFetch: options.checkFetch ?? (async (): Promise<undefined> => undefined),
      ownershipOf: ownerOf,
      isInUse: (key) => this.#isInUse([key]),
      leaseOf: (key) => this.#writerOf(key)?.lease,
      onRound: (key) => {
        const writer = this.#writerOf(key);
        if (writer?.findings.problem?.code === "full") writer.report("ifChanged", { problem: undefined });
      },
    });
  }

  /** Called before the machine learns what became of the runs, so that the statuses which it then makes have their reports. */
  async recover(runs: ReadonlyMap<string, RunState>, step: (input: Input) => void): Promise<void> {
    const { state, store, watchdog, deliver } = this.#options;
    this.#deliver = step;
    for (const { run } of [...state.tasks.values()]) {
      const task = this.#taskOf(run.id);
      if (task === undefined) continue;
      const { instruction } = task;
      const is = runs.get(run.id) ?? { kind: "absent" };
      const set = store.find(task.key);
      if (instruction.action === "write" && set?.state.role === "writer" && (await watchdog.endOf(run.id)) !== undefined) {
        task.findings = { ...task.findings, leaseSeconds: instruction.leaseSeconds };
      }
      if (instruction.action === "read") task.findings = { ...task.findings, snapshot: set?.state.readers?.[run.id] };
      const isDone = (instruction.action === "handover" || instruction.action === "seal") && ["starting", "running", "exited"].includes(is.kind);
      if (isDone && set !== undefined) task.findings = { snapshot: historyOf(set).at(-1) };
      if (set?.state.role === "writer" && task.grows) await store.allowGrowth?.(set.key);
      if (isFinal(is)) await this.#finish(task, is);
      else task.report("never");
    }
    this.#deliver = deliver;
    for (const { key } of store.list()) this.#sets.watch(key);
  }

  /** A preparation step. It must precede the step that gives the run its volumes. */
  prepare(preparation: Preparation, signal: AbortSignal): Preparation | Promise<Preparation> {
    const { spec, containerRequest } = preparation;
    const task = this.#taskOf(spec.runId);
    if (task !== undefined) return this.#carryOut(task, spec, signal).then((prepared) => ({ ...preparation, spec: prepared }));
    const { own = [], group } = containerRequest.volumes ?? {};
    const volumes = [...own, ...(group?.mounts ?? [])].map(({ volume }) => volume);
    return volumes.length === 0 ? preparation : this.requireUsable(volumes).then(() => preparation);
  }

  /** Rejects unless a task without an instruction may use the volumes (21.2). */
  async requireUsable(volumes: readonly SetKey[]): Promise<void> {
    for (const volume of volumes) await this.#sets.exclusively(volume, (set) => throwIfRefused(admitPlainTask(set)));
  }

  /** Gives a task its first report, so that it has one even if an earlier step of its preparation fails. */
  starting(runId: string): void {
    this.#taskOf(runId)?.report("never");
  }

  /** Passes the change on. The end of a task waits until its rounds and renewals have stopped, and follows its last report. */
  runChanged(input: Extract<Input, { kind: "runChanged" }>): void {
    const { deliver } = this.#options;
    const task = this.#tasks.get(input.runId);
    if (task !== undefined && isFinal(input.state)) return void this.#finish(task, input.state).then(() => deliver(input));
    deliver(input);
    if (task !== undefined && input.state.kind === "running") this.#accompany(task);
  }

  /** Called after each step of the machine, before its outputs. */
  stepped({ writes, ended }: StepResult): void {
    if (this.#tasks.size === 0) return;
    for (const write of writes) {
      const record = write.kind === "record" ? write.record.record : undefined;
      const task = record?.$case === "update" ? this.#tasks.get(record.value.launchId) : undefined;
      task?.lease?.updateMade(task.task.updates.map(({ seq }) => seq));
    }
    for (const { task: launch } of ended) {
      const task = this.#tasks.get(launch.run.id);
      if (task === undefined) continue;
      this.#tasks.delete(task.runId);
      void task.stop();
      const set = task.instruction.action === "read" ? this.#sets.store.find(task.key) : undefined;
      if (set !== undefined) this.#sets.watch(set.key);
    }
  }

  /** Acknowledgements would keep the lease of a writer whose disk has failed, and so prevent its recovery. */
  acknowledged(runId: string, seq: number): void {
    if (this.#options.diskFailureOf(runId) === undefined) this.#tasks.get(runId)?.lease?.acknowledged(seq);
  }

  /** Call it after the signal has fired. The leases stay with the watchdog. */
  async stop(): Promise<void> {
    await Promise.all([...this.#tasks.values()].map((task) => task.stop()));
    await this.#sets.stop();
  }

  /** Returns undefined unless the run has a task with an instruction that has not ended. */
  #taskOf(runId: string): CopyTask | undefined {
    const { state, store, clock } = this.#options;
    const launch = state.tasks.get(runId);
    const instruction = launch?.ended === false ? instructionIn(launch) : undefined;
    if (instruction !== undefined && !this.#tasks.has(runId)) {
      const deliver = (input: Input): void => this.#deliver(input);
      this.#tasks.set(runId, new CopyTask(launch!, instruction, { address: state.settings.address, clock, find: (key) => store.find(key), deliver }));
    }
    return this.#tasks.get(runId);
  }

  async #carryOut(task: CopyTask, spec: RunSpec, signal: AbortSignal): Promise<RunSpec> {
    const { instruction } = task;
    task.findings = {};
    try {
      switch (instruction.action) {
        case "write":
          await this.#instructions.write(task, instruction, signal);
          await this.#acquireLease(task, instruction, signal);
          return spec;
        case "follow":
          await this.#instructions.becomeCopy(task, instruction, signal);
          return spec;
        case "handover":
          await this.#instructions.handover(task, instruction, signal);
          return spec;
        case "seal":
          await this.#instructions.seal(task, instruction, signal);
          return spec;
        case "read":
          return withSnapshot(spec, instruction.paths, await this.#instructions.read(task, instruction));
      }
    } catch (error) {
      if (!signal.aborted) task.findings = { ...task.findings, problem: problemOf(error) };
      throw error;
    } finally {
      task.report("never");
    }
  }

  async #acquireLease(task: CopyTask, { leaseSeconds }: Instructed<"write">, signal: AbortSignal): Promise<void> {
    if (leaseSeconds === undefined || this.#sets.store.find(task.key) === undefined) return;
    task.findings = { ...task.findings, leaseSeconds };
    const lease = this.#leaseFor(task, leaseSeconds);
    await lease.acquire(signal);
    task.startOnce((stopped) => lease.keep(stopped));
  }

  #leaseFor(task: CopyTask, leaseSeconds: number): Lease {
    const { state, watchdog, clock, random, log, kill, diskFailureOf } = this.#options;
    const { runId, task: launch } = task;
    return (task.lease ??= new Lease({
      runId,
      lengthMs: leaseSeconds * 1000,
      watchdog,
      clock,
      random,
      mayRenew: () => !launch.ended && launch.killGraceMs === undefined,
      sendStatus: () => void (diskFailureOf(runId) ?? task.report("always")),
      kill: () => kill(runId),
      onProblem: (error) => log.warn("cannot renew the lease of a task", { ...runLogFields(state, runId), error }),
    }));
  }

  /** Starts what accompanies a running task, also after an agent restart. */
  #accompany(task: CopyTask): void {
    const { transport, clock, standbyImages } = this.#options;
    const { instruction } = task;
    const { leaseSeconds } = task.findings;
    if (instruction.action === "follow") {
      task.startOnce((signal) => {
        // The end of the task does not wait for a pull, because a recovery waits for that end.
        void standbyImages.keep(task.task, instruction.images ?? [], (images) => task.report("ifChanged", { images }), signal);
        return follow(task, instruction, { sets: this.#sets, fetcher: this.#fetcher, transport, clock }, signal);
      });
    } else if (leaseSeconds !== undefined) task.startOnce((signal) => this.#leaseFor(task, leaseSeconds).keep(signal));
    task.report("ifChanged");
  }

  /** Never rejects. */
  async #finish(task: CopyTask, run: RunState): Promise<void> {
    const { watchdog, diskFailureOf } = this.#options;
    await task.stop();
    const endedByItself = run.kind === "exited" && !run.killed && run.status !== KILLED_STATUS;
    const mayHaveExpired = task.findings.leaseSeconds !== undefined && !endedByItself;
    const until = mayHaveExpired ? await watchdog.endOf(task.runId).catch(() => undefined) : undefined;
    const problem: CopyProblem = { code: "expired", message: `its lease expired: ${diskFailureOf(task.runId) ?? CUT_OFF}` };
    task.report("never", watchdog.now() >= (until ?? Infinity) ? { problem } : {});
  }

  /** The next task mounts the image again. One that is still starting is about to do that. */
  #endUsers({ key, state: { readers = {} } }: VolumeSet): void {
    const writer = this.#writerOf(key);
    const users = [writer, ...Object.keys(readers).map((runId) => this.#tasks.get(runId))];
    for (const task of users) {
      if (task === undefined || phaseOf(task.task) !== "running") continue;
      task.report("ifChanged", { problem: READ_ONLY });
      this.#options.log.warn("stopping a task whose volume has become read-only", runLogFields(this.#options.state, task.runId));
      this.#options.kill(task.runId);
    }
  }

  #writerOf(key: SetKey): CopyTask | undefined {
    const isKey = ({ role, id }: SetKey): boolean => role === key.role && id === key.id;
    return this.#tasks.values().find(({ instruction, volumes }) => instruction.action === "write" && volumes.some(isKey));
  }

  /** Whether a task that has not ended has one of the volumes, or another volume of their set. */
  #isInUse(volumes: readonly SetKey[], except?: AgentTask): boolean {
    const names = new Set(volumes.map((volume) => this.#nameOfSet(volume)));
    const hasOne = (task: AgentTask): boolean => heldMountsOf(task).some(({ volume }) => names.has(this.#nameOfSet(volume)));
    return this.#options.state.tasks.values().some((task) => task !== except && !task.ended && hasOne(task));
  }

  #nameOfSet(volume: SetKey): string {
    return nameOf(this.#sets.store.find(volume)?.key ?? volume);
  }
}

function isFinal({ kind }: RunState): boolean {
  return kind !== "absent" && kind !== "starting" && kind !== "running";
}
