/** The volume sets of this host, in Btrfs images. It finds the set of each call, and orders the calls of a set. */
import { randomUUID } from "node:crypto";
import { existsSync } from "node:fs";
import type { SetKey, SnapshotStore, Space, StoredSet } from "../../core/interfaces/snapshot-store.ts";
import type { SetState, SnapshotId } from "../../core/model/volumes/copy-tasks.ts";
import { volumeKey, type VolumeSpec } from "../../core/model/volumes/volume-spec.ts";
import { KeyedQueue } from "../../util/async/keyed-queue.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { findObstacle } from "./btrfs.ts";
import { failure } from "./failures.ts";
import { volumePaths } from "./layout.ts";
import { isEmpty } from "./removal.ts";
import { VolumeSet, type VolumeSetOptions } from "./volume-set.ts";

export interface HostSnapshotsOptions extends VolumeSetOptions {
  readonly journal: () => string;
  /** Runs `work` while no other call changes these volumes. `provide` makes a plain one usable. */
  readonly withVolumes: (volumes: readonly VolumeSpec[], work: (provide: (volume: VolumeSpec) => Promise<unknown>) => Promise<void>) => Promise<void>;
}

export class HostSnapshots implements SnapshotStore {
  hasUnreadableRecord = false;
  readonly #options: HostSnapshotsOptions;
  readonly #queue = new KeyedQueue<VolumeSet>();
  /** Includes the sets of lost journals, whose data is neither shown nor removed. */
  #sets: VolumeSet[] = [];
  #isSupported = false;

  constructor(options: HostSnapshotsOptions) {
    this.#options = options;
  }

  /** Reads the records, and changes nothing. */
  async load(): Promise<void> {
    const { records, onProblem } = this.#options;
    for (const name of await records.setNames()) {
      try {
        this.#sets.push(await VolumeSet.load(this.#options, (await records.readSet(name))!));
      } catch (cause) {
        this.hasUnreadableRecord = true;
        onProblem(new MesarchError("unavailable", `the record of the volume set ${name} cannot be read`, { cause }));
      }
    }
  }

  /** The set that has this volume, even if it is still being created. */
  setOf({ role, id }: SetKey): VolumeSet | undefined {
    return this.#ownSets().find(({ volumes }) => volumes.some((volume) => volume.role === role && volume.id === id));
  }

  /** The image of a set of any journal, if it exists. */
  imageNamed(name: string | undefined): string | undefined {
    return this.#sets.find(({ record, image }) => record.name === name && existsSync(image.file))?.image.file;
  }

  /** Runs `work` while no other call changes the volume's set, if it has one. An unfinished set that does not count is removed first. */
  withSetOf<T>(volume: SetKey, work: (set: VolumeSet | undefined) => Promise<T>): Promise<T> {
    const set = this.setOf(volume);
    if (set === undefined) return work(undefined);
    return this.#queue.run(set, async () => {
      if (set.record.phase === "plain") await set.settle();
      return work(this.setOf(volume) === set ? set : undefined);
    });
  }

  async obstacle(): Promise<string | undefined> {
    const obstacle = this.#isSupported ? undefined : await findObstacle();
    this.#isSupported = obstacle === undefined;
    return obstacle;
  }

  list(): StoredSet<SetState>[] {
    return this.#ownSets().flatMap((set) => this.#describe(set) ?? []);
  }

  find(volume: SetKey): StoredSet<SetState> | undefined {
    const set = this.setOf(volume);
    return set && this.#describe(set);
  }

  async hasFiles(volumes: readonly VolumeSpec[]): Promise<boolean> {
    let isFound = false;
    await this.#options.withVolumes(volumes, async (provide) => {
      if (await this.#exists(volumes)) return;
      for (const volume of volumes) {
        await provide(volume);
        isFound ||= !(await isEmpty(volumePaths(this.#options.workDirectory, volume).directory));
      }
    });
    return isFound;
  }

  async create(volumes: readonly VolumeSpec[], state: SetState, signal: AbortSignal, onProgress: (bytes: number) => void = () => {}): Promise<void> {
    const [first] = volumes;
    if (first === undefined) throw new MesarchError("invalid", "a volume set needs a volume");
    try {
      checkVolumes(volumes);
      const obstacle = await this.obstacle();
      if (obstacle !== undefined) throw new MesarchError("refused", obstacle);
      await this.#options.withVolumes(volumes, async (provide) => {
        if (await this.#exists(volumes)) return this.#withOpenSet(first, async () => {});
        for (const volume of volumes) await provide(volume);
        const set = new VolumeSet(this.#options, { journal: this.#options.journal(), name: randomUUID(), phase: "plain", volumes, state });
        this.#sets = [...this.#sets.filter((each) => each.volumes.length > 0), set];
        await this.#queue.run(set, () => this.#thenSettle(set, set.convert(signal, onProgress)));
      });
    } catch (error) {
      throw failure(first, "prepared for snapshots", error);
    }
  }

  dissolve(key: SetKey, signal: AbortSignal): Promise<void> {
    return explained(key, "made a plain volume again", () =>
      this.withSetOf(key, async (set) => {
        if (set === undefined) return;
        await set.settle();
        await set.open(true);
        await this.#thenSettle(set, set.dissolve(signal));
      }),
    );
  }

  saveState(key: SetKey, state: SetState): Promise<void> {
    return explained(key, "given its new state", () => this.withSetOf(key, async (set) => required(set).saveState(state)));
  }

  saveStateIfPossible(key: SetKey, state: SetState): Promise<void> {
    return this.withSetOf(key, async (set) => required(set).saveStateIfPossible(state));
  }

  takeSnapshot(key: SetKey, id: SnapshotId, isIdle = false): Promise<void> {
    return explained(key, "captured in a snapshot", () => this.#withOpenSet(key, ({ image }) => image.takeSnapshot(id), isIdle));
  }

  deleteSnapshot(key: SetKey, id: SnapshotId): Promise<void> {
    return explained(key, "freed of a snapshot", () => this.#withOpenSet(key, ({ image }) => image.deleteSnapshot(id)));
  }

  restore(key: SetKey, id: SnapshotId): Promise<void> {
    return explained(key, "restored", () => this.#withOpenSet(key, (set) => set.restore(id), true));
  }

  deleteLiveFiles(key: SetKey): Promise<void> {
    return explained(key, "made a copy", () => this.#withOpenSet(key, (set) => set.deleteLiveFiles(), true));
  }

  async *send(key: SetKey, id: SnapshotId, parent: SnapshotId | undefined, signal: AbortSignal): AsyncGenerator<Uint8Array> {
    try {
      yield* await this.#withOpenSet(key, async ({ image }) => image.send(id, parent, signal));
    } catch (error) {
      throw failure(key, "sent", error);
    }
  }

  receive(key: SetKey, id: SnapshotId, stream: AsyncIterable<Uint8Array>, signal: AbortSignal): Promise<void> {
    return explained(key, "received", async () => {
      const set = await this.#withOpenSet(key, async (open) => open);
      await set.image.receive(id, stream, signal, (step) => this.#queue.run(set, step));
    });
  }

  space(key: SetKey): Promise<Space> {
    return explained(key, "measured", async () => (await this.#adjusted(key)).space());
  }

  async allowGrowth(key: SetKey): Promise<void> {
    await this.#setGrowth(key, true, undefined);
  }

  growingBytes(key: SetKey): number | undefined {
    const set = this.setOf(key);
    return set?.grows === true ? set.image.space.usedBytes : undefined;
  }

  async matchSource(key: SetKey, growingBytes: number | undefined): Promise<void> {
    await this.#setGrowth(key, growingBytes !== undefined, growingBytes);
  }

  async needsRemount(key: SetKey): Promise<boolean> {
    return (await this.setOf(key)?.needsRemount()) === true;
  }

  directoriesOf(key: SetKey, id: SnapshotId): readonly string[] {
    return required(this.setOf(key)).directoriesOf(id);
  }

  /** A failure leaves the set as usable as it was. */
  async #setGrowth(key: SetKey, grows: boolean, sourceBytes: number | undefined): Promise<void> {
    try {
      await this.withSetOf(key, (set) => required(set).setGrowth(grows, sourceBytes));
      await this.#adjusted(key);
    } catch (error) {
      this.#options.onProblem(failure(key, "resized", error));
    }
  }

  #adjusted(key: SetKey): Promise<VolumeSet> {
    return this.#withOpenSet(key, (set) => set.image.adjust().then(() => set));
  }

  #ownSets(): VolumeSet[] {
    const journal = this.#options.journal();
    return this.#sets.filter(({ record }) => record.journal === journal);
  }

  #describe({ record, volumes: [first], image }: VolumeSet): StoredSet<SetState> | undefined {
    if (record.phase === "plain" || first === undefined) return undefined;
    // Every call on an image that cannot be mounted fails, so this agent does not act on this guess.
    const contents = image.contents ?? { snapshots: [], hasLiveFiles: record.state.role === "writer", isUnreadable: true };
    return { key: { role: first.role, id: first.id }, state: record.state, ...contents };
  }

  /** Whether exactly these volumes form a set. Rejects if one of them is in another. */
  async #exists(volumes: readonly VolumeSpec[]): Promise<boolean> {
    for (const volume of volumes) {
      const members = await this.withSetOf(volume, async (set) => set?.volumes);
      if (members === undefined) continue;
      if (members.map(volumeKey).join() === volumes.map(volumeKey).join()) return true;
      throw new MesarchError("conflict", `the volume ${JSON.stringify(volume.id)} shares its snapshots with other volumes than these`, {
        remedy: "Turn its copies off before you add or remove a volume.",
      });
    }
    return false;
  }

  #withOpenSet<T>(key: SetKey, work: (set: VolumeSet) => Promise<T>, isIdle = false): Promise<T> {
    return this.withSetOf(key, async (found) => {
      const set = required(found);
      await set.settle();
      await set.open(isIdle);
      return work(set);
    });
  }

  /** If the change fails, its own error is the one to report. Each later call tries to settle the set again. */
  async #thenSettle(set: VolumeSet, change: Promise<void>): Promise<void> {
    const settle = async (): Promise<void> => {
      await set.settle();
      if (set.volumes.length === 0) return;
      await set.open();
      await set.image.adjust();
    };
    await change.then(settle, async (error: unknown) => {
      await settle().catch(this.#options.onProblem);
      throw error;
    });
  }
}

function checkVolumes(volumes: readonly VolumeSpec[]): void {
  if (volumes.some(({ disk, isShared }) => disk.type === "MOUNT" || isShared)) {
    throw new MesarchError("refused", "shared volumes and those of MOUNT disks cannot have snapshots", {
      remedy: "Use volumes of the ROOT disk or a PATH disk that are not shared.",
    });
  }
  if (new Set(volumes.map(({ id }) => id)).size < volumes.length || volumes.some(({ role }) => role !== volumes[0]!.role)) {
    throw new MesarchError("invalid", "the volumes of a set need one role and different ids");
  }
}

function required(set: VolumeSet | undefined): VolumeSet {
  if (set === undefined) throw new MesarchError("not_found", "the volume is in no set that keeps snapshots");
  return set;
}

function explained<T>(key: SetKey, action: string, work: () => Promise<T>): Promise<T> {
  return work().catch((error: unknown) => Promise.reject(failure(key, action, error)));
}
