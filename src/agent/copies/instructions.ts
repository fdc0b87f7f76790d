/** Applies each instruction to its set before the task's process starts (21.2-21.5, 21.8). Each is safe to repeat after a crash. */
import { admitReceiver, admitSeal, admitWrite, requireWriter } from "../../core/copies/admission.ts";
import { isSameOwnership, mayRead } from "../../core/copies/ownership.ts";
import { isShort, replacedAfterRollback, withReplaced } from "../../core/copies/retention.ts";
import { positionOf, requireReached } from "../../core/copies/rollback.ts";
import { ancestryAfter, historyOf, nextSnapshotId, outdated, type SetRecord, type VolumeSet } from "../../core/copies/set-record.ts";
import type { Ownership } from "../../core/interfaces/copy-transport.ts";
import type { SetKey } from "../../core/interfaces/snapshot-store.ts";
import { latestOf, type SnapshotId } from "../../core/model/volumes/copy-tasks.ts";
import type { Clock } from "../../util/async/clock.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { sameContent } from "../../util/base/same-content.ts";
import type { CopyTask, Instructed } from "./copy-task.ts";
import type { SnapshotFetcher } from "./fetching.ts";
import { CopyError, problemOf, throwIfRefused } from "./problems.ts";
import { SHORT_OF_SPACE } from "./source.ts";
import { nameOf, type VolumeSets } from "./volume-sets.ts";

export interface InstructionsOptions {
  readonly sets: VolumeSets;
  readonly fetcher: SnapshotFetcher;
  readonly clock: Clock;
  readonly ownershipOf: (volume: SetKey) => Ownership | undefined;
  /** Whether another task that has not ended has a volume of this task or of its set. */
  readonly isSharing: (task: CopyTask) => boolean;
}

export class Instructions {
  readonly #options: InstructionsOptions;
  readonly #sets: VolumeSets;

  constructor(options: InstructionsOptions) {
    this.#options = options;
    this.#sets = options.sets;
  }

  /** Afterwards the set is the writer of the instruction's generation, or the volumes are plain directories. */
  async write(task: CopyTask, instruction: Instructed<"write">, signal: AbortSignal): Promise<void> {
    const { store } = this.#sets;
    const { lineage, generation, name, keep, seed, dissolve = false } = instruction;
    const writer: SetRecord = { lineage, generation, role: "writer", name, keep };
    const needsSeed = await this.#withSet(task, signal, async (set) => {
      const hasPlainFiles = seed !== undefined && set === undefined && (await store.hasFiles(task.volumes));
      const admission = admitWrite(set, instruction, hasPlainFiles);
      if (admission.kind === "refuse") throw new CopyError(admission.problem);
      if (admission.kind === "convert") {
        if (!dissolve) await this.#orReport(task, signal, () => this.#create(task, writer, signal));
      } else if (admission.kind === "seed") {
        if (set === undefined) await this.#create(task, { lineage, generation: 0, role: "copy", isSeeding: true }, signal);
      } else if (admission.kind === "restore") {
        this.#requireAlone(task);
        await this.#restore(set!, admission.snapshot, writer);
      } else if (admission.kind === "raise") {
        const ancestry = ancestryAfter(set!.state, generation, positionOf(set!));
        await this.#sets.update(set!.key, { ...writer, began: undefined, leaseSerial: undefined, ancestry });
      } else if (!sameContent([set!.state.name, set!.state.keep], [name, keep])) await this.#sets.update(set!.key, { name, keep });
      return admission.kind === "seed";
    });
    if (needsSeed) await this.#seed(task, seed!, writer, signal);
    const set = store.find(task.key);
    if (set === undefined) return;
    if (dissolve) await this.#sets.exclusively(set.key, () => this.#orReport(task, signal, () => this.#dissolve(task, set.key, signal)));
    else if (task.grows) await store.allowGrowth?.(set.key);
    this.#sets.watch(set.key);
  }

  /** Afterwards the set is a copy of the instruction's generation. */
  becomeCopy(task: CopyTask, instruction: Instructed<"follow" | "handover">, signal: AbortSignal): Promise<void> {
    const { lineage, generation } = instruction;
    return this.#withSet(task, signal, async (set) => {
      throwIfRefused(admitReceiver(set, instruction));
      this.#requireAlone(task);
      const keep = instruction.action === "follow" ? instruction.keep : set?.state.keep;
      const name = instruction.name ?? set?.state.name;
      if (set === undefined) return this.#create(task, { lineage, generation, role: "copy", name, keep }, signal);
      const handedOver = set.state.generation === generation ? set.state.handedOver : undefined;
      await this.#sets.update(set.key, { generation, name, keep, handedOver, replaced: replacedAfterRollback(set, instruction.rolledBackIn) });
      if (set.hasLiveFiles) await this.#sets.store.deleteLiveFiles(set.key);
    });
  }

  async handover(task: CopyTask, instruction: Instructed<"handover">, signal: AbortSignal): Promise<void> {
    const { source, lineage, generation, reached } = instruction;
    await this.becomeCopy(task, instruction, signal);
    task.report("never", {
      snapshot: await this.#options.fetcher.fetch(task, { purpose: "handover", source, lineage, generation, reached }, signal),
    });
  }

  seal(task: CopyTask, instruction: Instructed<"seal">, signal: AbortSignal): Promise<void> {
    return this.#withSet(task, signal, async (set) => {
      throwIfRefused(admitSeal(set, instruction));
      this.#requireAlone(task);
      const { key, state, hasLiveFiles } = set!;
      if (state.role === "writer") await this.#sets.takeSnapshot(key, { isIdle: true });
      if (state.role !== "sealed") await this.#sets.update(key, { role: "sealed", followers: undefined, handedOver: undefined });
      if (hasLiveFiles) await this.#sets.store.deleteLiveFiles(key);
      task.report("never", { snapshot: historyOf(this.#sets.get(key)).at(-1) });
    });
  }

  /** Returns the directories of the task's snapshot. */
  read(task: CopyTask, instruction: Instructed<"read">): Promise<readonly string[]> {
    const { ownershipOf, clock } = this.#options;
    const { store } = this.#sets;
    return this.#sets.exclusively(task.key, async (set) => {
      const ownership = set && ownershipOf(set.key);
      if (set === undefined || ownership === undefined || !mayRead(task.task.accepted, ownership, instruction.reservedFor)) {
        await this.#sets.requireSupport();
        throw new CopyError(outdated("this host has no such volumes with snapshots").problem);
      }
      const { key, state } = set;
      throwIfRefused(requireWriter(state, instruction) ?? requireReached(set, instruction.reached));
      await this.#sets.makeRoom(key);
      if (isShort(await store.space(key))) throw new CopyError(SHORT_OF_SPACE);
      // The record comes first, so that a crash leaves no snapshot without an owner.
      const snapshot = state.readers?.[task.runId] ?? nextSnapshotId(set, clock.wall(), Object.values(state.readers ?? {}));
      await this.#sets.update(key, { readers: { ...state.readers, [task.runId]: snapshot }, lastRead: latestOf([state.lastRead, snapshot]) });
      this.#sets.watch(key);
      if (!set.snapshots.includes(snapshot)) await store.takeSnapshot(key, snapshot);
      task.report("never", { snapshot });
      return store.directoriesOf(key, snapshot);
    });
  }

  /** Refuses a task whose volumes are not all in one set, or all in none. */
  #withSet<T>(task: CopyTask, signal: AbortSignal, work: (set: VolumeSet | undefined) => Promise<T>): Promise<T> {
    const { store } = this.#sets;
    const { volumes, ownerships, instruction } = task;
    return this.#sets.exclusively(task.key, (set) => {
      signal.throwIfAborted();
      if (!ownerships.every((each) => isSameOwnership(each, ownerships[0]!))) throw new MesarchError("refused", "the volumes have different owners");
      const keys = volumes.map((volume) => store.find(volume)?.key);
      const mayAdd = instruction.action === "write" && instruction.dissolve === true;
      if (!keys.every((key) => (key === undefined ? set === undefined || mayAdd : set !== undefined && nameOf(key) === nameOf(set.key)))) {
        throw new MesarchError("refused", "the volumes are not those with which the snapshots began", {
          remedy: "Switch copies and backups off, and then on again.",
        });
      }
      return work(set);
    });
  }

  async #create(task: CopyTask, state: SetRecord, signal: AbortSignal): Promise<void> {
    await this.#sets.requireSupport();
    this.#requireAlone(task);
    await task.withProgress((onProgress) => this.#sets.store.create(task.volumes, state, signal, onProgress));
  }

  async #dissolve(task: CopyTask, key: SetKey, signal: AbortSignal): Promise<void> {
    this.#requireAlone(task);
    if (this.#sets.isBusy(key)) throw new MesarchError("conflict", "a snapshot is being read, so the volumes keep theirs until the next start");
    await this.#sets.store.dissolve(key, signal);
  }

  /** A writer first becomes a copy whose newest snapshot has its live files. After a crash, nothing can start on half of the change. */
  async #restore(set: VolumeSet, snapshot: SnapshotId, writer: SetRecord): Promise<void> {
    const { key, state } = set;
    const newest = state.role === "writer" ? await this.#sets.takeSnapshot(key, { isIdle: true }) : historyOf(set).at(-1)!;
    const replaced = newest === snapshot ? state.replaced : withReplaced(state.replaced, newest);
    const ancestry = ancestryAfter(state, writer.generation, snapshot);
    if (state.role === "writer") await this.#sets.update(key, { role: "copy", replaced });
    await this.#sets.store.restore(key, snapshot);
    await this.#sets.store.saveState(key, { ...writer, replaced, readers: state.readers, began: snapshot, ancestry });
  }

  async #seed(task: CopyTask, seed: NonNullable<Instructed<"write">["seed"]>, writer: SetRecord, signal: AbortSignal): Promise<void> {
    const { store } = this.#sets;
    const { key } = this.#sets.get(task.key);
    const began = await this.#options.fetcher.fetch(task, { ...seed, purpose: "seed", generation: 0 }, signal);
    await this.#sets.exclusively(key, async () => {
      await store.restore(key, began);
      // Their ids belong to another lineage, and could be mistaken for newer ones.
      for (const id of [...this.#sets.get(key).snapshots]) await store.deleteSnapshot(key, id);
      await store.saveState(key, { ...writer, began });
    });
  }

  /** For changes without which the application can still run. */
  async #orReport(task: CopyTask, signal: AbortSignal, change: () => Promise<void>): Promise<void> {
    try {
      await change();
    } catch (error) {
      signal.throwIfAborted();
      task.report("never", { problem: problemOf(error) });
    }
  }

  #requireAlone(task: CopyTask): void {
    if (this.#options.isSharing(task)) throw new MesarchError("conflict", "another task uses the volumes");
  }
}
