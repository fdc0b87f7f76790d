/**
 * Persistent volumes on the disks of this host; layout.ts shows where. A record is written before its volume, marked complete
 * afterwards, and removed after the data. So a crash leaves a state from which the same call continues. A complete record without data
 * is an error, and so is data without a record.
 */
import { existsSync } from "node:fs";
import { rmdir } from "node:fs/promises";
import { join } from "node:path";
import type { Volumes } from "../../core/interfaces/volumes.ts";
import { volumeKey, type VolumeSpec } from "../../core/model/volumes/volume-spec.ts";
import { KeyedQueue } from "../../util/async/keyed-queue.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { makeDirectory } from "../../util/files/make-directory.ts";
import type { DiskLimitsChoice } from "../containers/disk/open-disk-limits.ts";
import { type AccessRequest, grantAccess, revokeAccess } from "./access.ts";
import { failure, occupied } from "./failures.ts";
import { HostSnapshots } from "./host-snapshots.ts";
import { createImage, imageOf, mountImage, removeImage, resizeImage } from "./images.ts";
import { makeVolumeDirectory, moveNamedVolumeAside, type VolumePaths, volumePaths } from "./layout.ts";
import { type QuotaOptions, VolumeQuotas } from "./quotas.ts";
import { type VolumeRecord, VolumeRecords } from "./records.ts";
import { emptyDirectory, emptyTrash, isEmpty, moveToTrash } from "./removal.ts";
import type { VolumeSet } from "./volume-set.ts";

export interface HostVolumesOptions {
  readonly workDirectory: string;
  /** Returns a string that identifies the agent's journal for as long as that exists. */
  readonly journal: () => string;
  /** How the size of new volumes is enforced. A volume keeps the mechanism that it has. */
  readonly limits: DiskLimitsChoice;
  /** Bytes that a volume may take beyond its size. */
  readonly spareBytes: number;
  /** Receives the failures that no call reports. */
  readonly onProblem: (problem: unknown) => void;
  /** For tests. */
  readonly quotaTools?: Omit<QuotaOptions, "onProblem">;
}

const RECOVERY_CONCURRENCY = 8;

export class HostVolumes implements Volumes {
  readonly snapshots: HostSnapshots;
  readonly #options: HostVolumesOptions;
  readonly #records: VolumeRecords;
  readonly #quotas: VolumeQuotas;
  readonly #queue = new KeyedQueue();
  /** The keys of the volumes that were complete when they were last checked. */
  readonly #usable = new Set<string>();

  private constructor(options: HostVolumesOptions) {
    this.#options = options;
    this.#records = new VolumeRecords(options.workDirectory);
    this.#quotas = new VolumeQuotas({ ...options.quotaTools, onProblem: options.limits === "auto" ? options.onProblem : () => {} });
    this.snapshots = new HostSnapshots({
      ...options,
      records: this.#records,
      quotas: this.#quotas,
      withVolumes: (volumes, work) => {
        const pathsOf = (volume: VolumeSpec): VolumePaths => volumePaths(options.workDirectory, volume);
        const names = volumes.map((volume) => pathsOf(volume).name);
        return this.#withAll(names.toSorted(), () => work((volume) => this.#provideWithSize(volume, pathsOf(volume), undefined)));
      },
    });
  }

  /** Creates nothing until the first volume. Rejects with a system error. */
  static async open(options: HostVolumesOptions): Promise<HostVolumes> {
    await moveNamedVolumeAside(options.workDirectory);
    const volumes = new HostVolumes(options);
    await volumes.snapshots.load();
    return volumes;
  }

  async recover(volumes: readonly VolumeSpec[]): Promise<void> {
    const left = volumes.values();
    const worker = async (): Promise<void> => {
      for (const volume of left)
        await this.#inTurn(volume, "recovered", (paths, set) => this.#provide(volume, paths, set)).catch(this.#options.onProblem);
    };
    await Promise.all(Array.from({ length: RECOVERY_CONCURRENCY }, worker));
  }

  async create(volume: VolumeSpec): Promise<void> {
    await this.#inTurn(volume, "created", (paths, set) => this.#provideWithSize(volume, paths, set));
  }

  async resize(volume: VolumeSpec): Promise<void> {
    await this.#inTurn(volume, "resized", (paths, set) => this.#provideWithSize(volume, paths, set));
  }

  /** Completes the volume if necessary, lets the user in, and returns its directory. */
  use(volume: VolumeSpec, request: AccessRequest): Promise<string> {
    return this.#inTurn(volume, "used", async (paths, set) => {
      // A volume of a set has one holder at a time, so no task uses it when the next one comes.
      const isIdle = set !== undefined && (await this.#records.read(paths.name))?.access?.holder !== request.holder;
      const record = await this.#provideWithSize(volume, paths, set, isIdle);
      const access = await (set?.grantAccess(volume, record.access, request) ?? grantAccess(paths.directory, record.access, request));
      if (access !== record.access) await this.#records.write(paths.name, { ...record, access });
      return paths.directory;
    });
  }

  pathOf(volume: VolumeSpec): string {
    return volumePaths(this.#options.workDirectory, volume).directory;
  }

  /** Like `pathOf`, but undefined unless the directory is known to hold this volume. */
  directoryOf(volume: VolumeSpec): string | undefined {
    const isShown = this.#usable.has(volumeKey(volume)) && (this.snapshots.setOf(volume)?.shows(volume) ?? true);
    return isShown ? this.pathOf(volume) : undefined;
  }

  /** Whether a file system or a quota of its own limits the volume's files. */
  isLimited(volume: VolumeSpec): boolean {
    const paths = volumePaths(this.#options.workDirectory, volume);
    const set = this.snapshots.setOf(volume);
    if (set !== undefined) return !set.grows;
    return volume.disk.type === "MOUNT" || existsSync(imageOf(paths)) || this.#quotas.has(paths);
  }

  destroy(volume: VolumeSpec): Promise<void> {
    return this.#inTurn(volume, "destroyed", async (paths, set) => {
      const record = await this.#records.read(paths.name);
      // Without a record, whatever is in the volume's place is other data.
      if (!this.#isRecordOf(volume, record)) return;
      if (volume.disk.type !== "ROOT") await this.#records.checkDisk(paths.base);
      this.#usable.delete(volumeKey(volume));
      if (volume.disk.type === "MOUNT") {
        await revokeAccess(paths.directory, record.access);
        await emptyDirectory(paths.directory);
      } else if (existsSync(paths.state)) {
        await set?.remove(volume);
        await removeImage(paths);
        await moveToTrash(paths);
        await emptyTrash(paths);
        await this.#quotas.release(paths);
      }
      await this.#records.remove(paths.name);
    });
  }

  async #provideWithSize(volume: VolumeSpec, paths: VolumePaths, set: VolumeSet | undefined, isIdle = false): Promise<VolumeRecord> {
    const record = await this.#provide(volume, paths, set, isIdle);
    if (record.bytes === volume.bytes) return record;
    const limited =
      set?.resize(volume) ?? (record.hasImage ? resizeImage(paths, volume.bytes + this.#options.spareBytes) : this.#setQuota(volume, paths));
    // A failed shrink is not tried again, because that is safe only before the next task starts. The new size is still measured.
    await limited.catch((error: unknown) => {
      if (volume.bytes > record.bytes) throw error;
      this.#options.onProblem(failure(volume, "given its smaller hard limit", error));
    });
    if (record.hasImage && set === undefined) await mountImage(paths);
    const resized = { ...record, bytes: volume.bytes };
    await this.#records.write(paths.name, resized);
    return resized;
  }

  /** Makes the volume usable, with whatever size it has. */
  async #provide(volume: VolumeSpec, paths: VolumePaths, set: VolumeSet | undefined, isIdle = false): Promise<VolumeRecord> {
    try {
      await this.#provideDisk(volume, paths.base);
      const found = await this.#records.read(paths.name);
      const begun = this.#isRecordOf(volume, found) ? found : await this.#begin(volume, paths, found);
      const record = begun.isComplete ? begun : await this.#complete(volume, paths, begun);
      if (set !== undefined) {
        await set.settle();
        await set.open(isIdle);
      } else if (record.set !== undefined) {
        throw new MesarchError("unavailable", `the record of its set ${record.set} is missing`, { remedy: "Restore it, or destroy the volume." });
      } else if (!existsSync(paths.directory)) {
        throw new MesarchError("unavailable", `its directory ${paths.directory} is missing`, { remedy: "Restore it, or destroy the volume." });
      } else if (record.hasImage) await mountImage(paths);
      this.#usable.add(volumeKey(volume));
      return record;
    } catch (error) {
      this.#usable.delete(volumeKey(volume));
      throw error;
    }
  }

  async #provideDisk({ disk }: VolumeSpec, root: string): Promise<void> {
    if (disk.type === "ROOT" || (await this.#records.checkDisk(root))) return;
    if (disk.type === "PATH") await makeDirectory(root, 0o755);
    if (!existsSync(root)) throw new MesarchError("unavailable", `the MOUNT disk ${root} does not exist`, { remedy: "Mount it." });
    await this.#records.rememberDisk(root);
  }

  /** Rejects if other data is in the volume's place: it is neither shown nor removed. */
  async #begin({ role, id, bytes, disk }: VolumeSpec, paths: VolumePaths, other: VolumeRecord | undefined): Promise<VolumeRecord> {
    const { directory } = paths;
    const isMount = disk.type === "MOUNT";
    if (isMount) await rmdir(join(directory, "lost+found")).catch(() => {});
    if (!isMount && existsSync(imageOf(paths))) throw occupied(imageOf(paths));
    const setImage = this.snapshots.imageNamed(other?.set);
    if (setImage !== undefined) throw occupied(setImage);
    if (existsSync(directory)) {
      if (!(await isEmpty(directory))) throw occupied(directory);
      await revokeAccess(directory, other?.access);
    }
    const hasImage = !isMount && this.#options.limits === "loop";
    const record = { journal: this.#options.journal(), role, id, directory, bytes, isComplete: false, hasImage };
    await this.#records.write(paths.name, record);
    return record;
  }

  async #complete(volume: VolumeSpec, paths: VolumePaths, begun: VolumeRecord): Promise<VolumeRecord> {
    if (volume.disk.type !== "MOUNT") await makeVolumeDirectory(paths, this.#options.workDirectory);
    await (begun.hasImage ? createImage(paths, volume.bytes + this.#options.spareBytes) : this.#setQuota(volume, paths));
    const record = { ...begun, bytes: volume.bytes, isComplete: true };
    await this.#records.write(paths.name, record);
    return record;
  }

  #isRecordOf({ role, id }: VolumeSpec, record: VolumeRecord | undefined): record is VolumeRecord {
    return record?.role === role && record.id === id && record.journal === this.#options.journal();
  }

  async #setQuota({ disk, bytes }: VolumeSpec, paths: VolumePaths): Promise<void> {
    if (disk.type !== "MOUNT") await this.#quotas.limit(paths, bytes + this.#options.spareBytes, this.#options.limits === "auto");
  }

  #inTurn<T>(volume: VolumeSpec, action: string, work: (paths: VolumePaths, set: VolumeSet | undefined) => Promise<T>): Promise<T> {
    const paths = volumePaths(this.#options.workDirectory, volume);
    return this.#queue
      .run(paths.name, () => this.snapshots.withSetOf(volume, (set) => work(paths, set?.has(volume) ? set : undefined)))
      .catch((error: unknown) => Promise.reject(failure(volume, action, error)));
  }

  #withAll([name, ...others]: readonly string[], work: () => Promise<void>): Promise<void> {
    return name === undefined ? work() : this.#queue.run(name, () => this.#withAll(others, work));
  }
}
