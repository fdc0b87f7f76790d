/**
 * A task with a copy instruction, and its report (21.9).
 *
 * An instruction of release 0.4.0 lacks the field `grows` (21.11). It counts as having it if a volume has a generated name and exactly
 * 1 GiB.
 */
import type { Input } from "../../core/agent/input.ts";
import { type AgentTask, latestUpdate } from "../../core/agent/state.ts";
import { ownershipOf } from "../../core/copies/ownership.ts";
import { historyOf, replacedOf, stateOf, type VolumeSet } from "../../core/copies/set-record.ts";
import type { Ownership } from "../../core/interfaces/copy-transport.ts";
import type { SetKey } from "../../core/interfaces/snapshot-store.ts";
import { reportIn } from "../../core/model/volumes/copy-labels.ts";
import type { CopyInstruction, CopyReport, TransferWait } from "../../core/model/volumes/copy-tasks.ts";
import { DEFAULT_VOLUME_MIB, isGeneratedVolume } from "../../core/model/volumes/default-volumes.ts";
import { type VolumeMount, volumeMountsOf, type VolumeSpec } from "../../core/model/volumes/volume-spec.ts";
import type { Clock } from "../../util/async/clock.ts";
import type { Lease } from "./lease.ts";

const PROGRESS_MS = 5_000;

export type Instructed<Action extends CopyInstruction["action"]> = Extract<CopyInstruction, { action: Action }>;
type Send = Extract<Input, { kind: "copyReported" }>["send"];
/** The part of a report that belongs to the task, and not to its set. */
type Findings = Pick<CopyReport, "snapshot" | "leaseSeconds" | "progress" | "wait" | "problem" | "images">;

export interface CopyTaskOptions {
  readonly address: string;
  readonly clock: Clock;
  readonly find: (volume: SetKey) => VolumeSet | undefined;
  readonly deliver: (input: Input) => void;
}

export class CopyTask {
  readonly task: AgentTask;
  readonly instruction: CopyInstruction;
  readonly volumes: readonly VolumeSpec[];
  /** Its first volume, or the one that it reads. */
  readonly key: SetKey;
  findings: Findings;
  lease: Lease | undefined;
  readonly #options: CopyTaskOptions;
  readonly #stopping = new AbortController();
  #work: Promise<unknown> | undefined;

  /** After an agent restart, it continues from the task's last report. */
  constructor(task: AgentTask, instruction: CopyInstruction, options: CopyTaskOptions) {
    this.task = task;
    this.instruction = instruction;
    this.#options = options;
    this.volumes = volumeMountsOf(task.accepted.task!.resources).map(({ volume }) => volume);
    this.key = instruction.action === "read" ? { role: task.accepted.role, id: instruction.volumeId } : this.volumes[0]!;
    const { snapshot, leaseSeconds, problem } = reportIn(latestUpdate(task)?.status) ?? {};
    this.findings = { snapshot, leaseSeconds, problem };
  }

  get runId(): string {
    return this.task.run.id;
  }

  /** Whether a volume has the default size. The instructions of release 0.4.0 lack that fact, so the volumes themselves decide then. */
  get grows(): boolean {
    if (this.instruction.action !== "write") return false;
    const isDefault = ({ path, volume }: VolumeMount): boolean => isGeneratedVolume(path) && volume.bytes === DEFAULT_VOLUME_MIB * 1024 ** 2;
    return this.instruction.grows ?? volumeMountsOf(this.task.accepted.task!.resources).some(isDefault);
  }

  /** One for each of its volumes. */
  get ownerships(): Ownership[] {
    return this.task.accepted.task!.resources.filter(({ disk }) => disk?.persistence !== undefined).map(ownershipOf);
  }

  report(send: Send, findings: Findings = {}): void {
    this.findings = { ...this.findings, ...findings };
    this.#options.deliver({ kind: "copyReported", runId: this.runId, report: { ...this.#report(), ...this.#images() }, send });
  }

  /** Runs `work`, and reports the bytes that it counts once it takes long. The next report has no progress. */
  async withProgress<T>(work: (onProgress: (bytes: number) => void) => Promise<T>): Promise<T> {
    const { clock } = this.#options;
    let reportedAt = clock.now();
    try {
      return await work((bytes) => {
        if (clock.now() - reportedAt < PROGRESS_MS) return;
        reportedAt = clock.now();
        this.report("always", { progress: { bytes: Math.floor(bytes) } });
      });
    } finally {
      this.findings = { ...this.findings, progress: undefined };
    }
  }

  /** Resolves as `waiting` does, and reports the reason while that takes long. */
  async reportingWait<T>(wait: TransferWait | undefined, waiting: Promise<T>): Promise<T> {
    if (wait === undefined) return waiting;
    const cancel = this.#options.clock.after(PROGRESS_MS, () => this.report("always", { wait }));
    try {
      return await waiting;
    } finally {
      cancel();
      if (this.findings.wait !== undefined) this.report("always", { wait: undefined });
    }
  }

  /** Starts the work that lasts as long as the task, unless it has been started or stopped. It must not reject. */
  startOnce(work: (signal: AbortSignal) => Promise<unknown>): void {
    if (!this.#stopping.signal.aborted) this.#work ??= work(this.#stopping.signal);
  }

  /** Resolves when that work has ended. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#work;
  }

  /** Every report has them, because the framework takes a report without them for that of an older agent. */
  #images(): Pick<CopyReport, "images"> {
    const { instruction, findings } = this;
    return instruction.action === "follow" && instruction.images?.length ? { images: findings.images ?? { state: "fetching" } } : {};
  }

  #report(): CopyReport {
    const { address, find } = this.#options;
    const { action } = this.instruction;
    // A reader has no claim to the set until it has been admitted.
    const set = action === "read" && this.findings.snapshot === undefined ? undefined : find(this.key);
    if (set === undefined || set.state.isSeeding === true) return { address, snapshots: [], ...this.findings };
    const { source, began, lastRead } = set.state;
    const snapshots = historyOf(set);
    const replaced = replacedOf(set);
    return {
      address,
      state: stateOf(set.state),
      snapshots,
      ...(replaced.length > 0 && { replaced }),
      source,
      ...this.findings,
      ...(action === "write" && { snapshot: began }),
      ...(action === "read" && { lastRead }),
    };
  }
}
