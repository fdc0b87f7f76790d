/**
 * One volume set: its record, its image, and the mounts on its volumes' directories.
 *
 * While files are converted in either direction they exist twice, and the record's phase decides which count. `settle` removes the
 * others, so it completes or undoes whatever a crash interrupted.
 *
 *     create:    plain -> converted -> ready          dissolve:    ready -> converted -> plain
 *
 * A volume's record names the set for as long as the set may count. It also claims an ext4 image, which is absent then, so a release
 * that knows no sets refuses the volume instead of showing its empty directory.
 */
import { existsSync } from "node:fs";
import { mkdir, rename, rm, stat, statfs } from "node:fs/promises";
import { join } from "node:path";
import type { Space } from "../../core/interfaces/snapshot-store.ts";
import type { SetState, SnapshotId } from "../../core/model/volumes/copy-tasks.ts";
import { volumeKey, type VolumeSpec } from "../../core/model/volumes/volume-spec.ts";
import { abortable } from "../../util/async/abort.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { syncDirectory } from "../../util/files/replace-file.ts";
import { runDiskScript } from "../containers/disk/disk-tools.ts";
import type { DiskLimitsChoice } from "../containers/disk/open-disk-limits.ts";
import { checkFreeSpace, usableBytes } from "../util/free-space.ts";
import { type Access, type AccessRequest, grantAccess } from "./access.ts";
import { bindMount, copyFiles, removeSubvolumes, unmount } from "./btrfs.ts";
import { occupied } from "./failures.ts";
import { ceilingFor, type ImageLimits, MEBIBYTE, reservationFor } from "./image-size.ts";
import { hiddenImageOf, imageOf, mountImage, unmountImage, withNewImage } from "./images.ts";
import { makeVolumeDirectory, type VolumePaths, volumePaths } from "./layout.ts";
import type { VolumeQuotas } from "./quotas.ts";
import type { SetRecord, VolumeRecords } from "./records.ts";
import { emptyTrash, isEmpty, moveToTrash, refuseMountsBelow } from "./removal.ts";
import { SetImage } from "./set-image.ts";

export interface VolumeSetOptions {
  readonly workDirectory: string;
  readonly records: VolumeRecords;
  readonly quotas: VolumeQuotas;
  /** How the size of a volume is enforced once it is plain again. */
  readonly limits: DiskLimitsChoice;
  readonly spareBytes: number;
  readonly onProblem: (problem: unknown) => void;
}

interface Member {
  /** Its position among the volumes with which the set was created. */
  readonly index: number;
  readonly paths: VolumePaths;
  volume: VolumeSpec;
  isMounted: boolean;
}

const PROGRESS_INTERVAL_MS = 1_000;
const OPTIONAL_WRITE_TIMEOUT_MS = 5_000;
/** Room on the host for the metadata of a new image. */
const NEW_IMAGE_BYTES = 16 * MEBIBYTE;

/** The caller makes one call at a time, and no other change to the set's volumes meanwhile. */
export class VolumeSet {
  readonly image: SetImage;
  readonly #options: VolumeSetOptions;
  #record: SetRecord;
  #members: Member[];
  /** Whether this host gives plain volumes hard limits. Undefined until the set has been opened. */
  #isEnforced: boolean | undefined;
  /** For a copy of a set that grows: what its source takes. Undefined until that has answered. */
  #sourceBytes: number | undefined;
  /** A write of the record that its caller may have stopped waiting for. Never rejects. */
  #optionalWrite: Promise<void> | undefined;

  constructor(options: VolumeSetOptions, record: SetRecord) {
    this.#options = options;
    this.#record = record;
    this.#members = record.volumes.map((volume, index) => ({ index, volume, paths: volumePaths(options.workDirectory, volume), isMounted: false }));
    this.image = new SetImage(join(this.#members[0]!.paths.state, `set-${record.name}`), () => this.#limits(), options.onProblem);
  }

  /** Leaves out the volumes that were destroyed, whose records no longer name the set. */
  static async load(options: VolumeSetOptions, record: SetRecord): Promise<VolumeSet> {
    const set = new VolumeSet(options, record);
    if (record.phase === "plain") return set;
    for (const member of set.#members) {
      const stored = await options.records.read(member.paths.name);
      if (stored?.set === record.name) member.volume = { ...member.volume, bytes: stored.bytes };
      else set.#members = set.#members.filter((each) => each !== member);
    }
    return set;
  }

  get record(): SetRecord {
    return this.#record;
  }

  /** Empty once the set has ended. */
  get volumes(): VolumeSpec[] {
    return this.#members.map(({ volume }) => volume);
  }

  /** Whether only the host's disk limits its files (21.11). */
  get grows(): boolean {
    return this.#isEnforced === false && this.#record.growsAtBytes === this.#volumeBytes();
  }

  /** A volume with the same id on another disk is another volume. */
  has(volume: VolumeSpec): boolean {
    return this.volumes.some((each) => volumeKey(each) === volumeKey(volume));
  }

  /** Whether the volume's directory holds its live files. */
  shows(volume: VolumeSpec): boolean {
    return this.#memberOf(volume).isMounted;
  }

  directoriesOf(id: SnapshotId): string[] {
    return this.#members.map(({ index }) => this.image.snapshotDirectory(id, index));
  }

  /** Call `settle` afterwards, whether or not this succeeds. */
  async convert(signal: AbortSignal, onProgress: (bytes: number) => void): Promise<void> {
    const { records } = this.#options;
    const isWriter = this.#record.state.role === "writer";
    let filesBytes = 0;
    for (const { paths } of this.#members) {
      await refuseMountsBelow(paths.directory);
      if (!isWriter && !(await isEmpty(paths.directory))) throw occupied(paths.directory);
      filesBytes += await bytesIn(paths.directory);
    }
    const bytes = filesBytes + NEW_IMAGE_BYTES;
    // Nothing has limited files that exceed the size, so a copy must not begin to.
    const isOutgrown = filesBytes > this.#volumeBytes() && !(await this.#findEnforcement());
    const imageBytes = reservationFor(isOutgrown ? filesBytes : this.#volumeBytes());
    if (bytes > imageBytes) {
      throw new MesarchError("exhausted", `the files take ${Math.ceil(bytes / MEBIBYTE)} MiB, far more than the size of the volumes`, {
        remedy: "Grow the volumes, or remove files.",
      });
    }
    await checkFreeSpace(this.#members[0]!.paths.state, bytes);
    await this.#save({ phase: "plain", growsAtBytes: isOutgrown ? this.#volumeBytes() : undefined });
    await this.image.make(imageBytes, isWriter);
    if (isWriter) await this.#copyIn(signal, onProgress);
    signal.throwIfAborted();
    for (const { paths } of this.#members) {
      await records.write(paths.name, { ...(await records.read(paths.name))!, hasImage: true, set: this.#record.name });
      await unmountImage(paths);
      await renameIfPresent(imageOf(paths), hiddenImageOf(paths), paths);
    }
    await this.#save({ phase: "converted" });
  }

  /** Call `settle` afterwards, whether or not this succeeds. */
  async dissolve(signal: AbortSignal): Promise<void> {
    const { workDirectory, records, quotas, limits, spareBytes } = this.#options;
    this.image.requireLiveFiles();
    await this.#unmountVolumes();
    for (const { paths } of this.#members) if (!(await isEmpty(paths.directory))) throw occupied(paths.directory);
    // The plain files need the room.
    await this.image.deallocate();
    await this.#save({ phase: "converted" });
    for (const { index, volume, paths } of this.#members) {
      const source = this.image.liveDirectory(index);
      const fill = (target: string): Promise<void> => copyFiles(source, target, signal);
      await makeVolumeDirectory(paths, workDirectory);
      if (limits === "loop") await withNewImage(paths, volume.bytes + spareBytes, fill, hiddenImageOf(paths));
      else {
        await checkFreeSpace(paths.state, await bytesIn(source));
        await quotas.limit(paths, volume.bytes + spareBytes, limits === "auto");
        await fill(paths.directory);
      }
      const record = (await records.read(paths.name))!;
      await records.write(paths.name, { ...record, access: await this.#accessOf(index, record.access) });
    }
    await this.#save({ phase: "plain" });
  }

  /** Removes the files that do not count. In the phase `plain`, that ends the set. */
  async settle(): Promise<void> {
    if (this.#record.phase === "ready" || this.#members.length === 0) return;
    await this.#checkDisks(this.volumes);
    if (this.#record.phase === "plain") {
      for (const { paths } of this.#members) await this.#makePlain(paths);
      return this.#end();
    }
    await this.image.open();
    for (const { paths } of this.#members) {
      await rm(hiddenImageOf(paths), { force: true });
      await moveToTrash(paths);
      await emptyTrash(paths);
      await this.#options.quotas.release(paths);
      await makeVolumeDirectory(paths, this.#options.workDirectory);
    }
    await this.#save({ phase: "ready" });
  }

  /** Mounts the image, and the live files if there are any. An image that has failed is mounted again, unless a task may be using it. */
  async open(isIdle = false): Promise<void> {
    if (this.image.contents === undefined) await this.#checkDisks(this.volumes);
    await this.#findEnforcement();
    if (await this.image.hasFailed()) {
      if (!isIdle && (this.image.contents?.hasLiveFiles ?? this.#record.state.role === "writer")) {
        throw new MesarchError("unavailable", `its file system ${this.image.file} became read-only after a failed write`, {
          remedy: "Make room on that disk, or repair it. The task is then restarted.",
        });
      }
      await this.#unmountVolumes();
      await this.image.close();
    }
    await this.image.open();
    if (this.image.contents?.hasLiveFiles === true) for (const member of this.#members) await this.#mountVolume(member);
  }

  /** `before` is from the volume's record, which does not know the users of files that were restored. */
  async grantAccess(volume: VolumeSpec, before: Access | undefined, request: AccessRequest): Promise<Access> {
    const { index, paths, isMounted } = this.#memberOf(volume);
    this.image.requireLiveFiles();
    if (!isMounted) {
      throw new MesarchError("unavailable", `its directory ${this.image.liveDirectory(index)} is missing`, { remedy: "Destroy the volume." });
    }
    const access = await grantAccess(paths.directory, await this.#accessOf(index, before), request);
    await this.image.writeUsers(index, access);
    return access;
  }

  async resize(volume: VolumeSpec): Promise<void> {
    const member = this.#memberOf(volume);
    const bytes = this.#volumeBytes() + volume.bytes - member.volume.bytes;
    const isStillOutgrown = this.grows && (await this.image.usedBytes()) > bytes;
    await this.image.space.resize(reservationFor(bytes), volume.bytes < member.volume.bytes && !isStillOutgrown);
    if (isStillOutgrown) await this.#save({ growsAtBytes: bytes });
    member.volume = volume;
    await this.image.adjust();
  }

  /** `sourceBytes` is for a copy. */
  async setGrowth(grows: boolean, sourceBytes?: number): Promise<void> {
    const growsAtBytes = grows ? this.#volumeBytes() : undefined;
    this.#sourceBytes = sourceBytes;
    if (growsAtBytes !== this.#record.growsAtBytes) await this.#save({ growsAtBytes });
  }

  /** A set that grows keeps its history, which may hold deleted files. If its host needs the space, a copy keeps what its source's size allows. */
  space(): Promise<Space> {
    const sourceBytes = this.image.space.isHostTight ? this.#sourceBytes : undefined;
    const bytes = this.grows ? Math.max(this.#volumeBytes(), sourceBytes ?? Infinity) : this.#volumeBytes();
    return this.image.freeSpace(reservationFor(bytes));
  }

  /** Whether the image has turned read-only, and the host's disk has room for it again. */
  async needsRemount(): Promise<boolean> {
    return (await this.image.hasFailed()) && usableBytes(await statfs(this.image.file)) >= NEW_IMAGE_BYTES;
  }

  saveState(state: SetState): Promise<void> {
    return this.#save({ state });
  }

  async saveStateIfPossible(state: SetState): Promise<void> {
    const { records, onProblem } = this.#options;
    this.#record = { ...this.#record, state };
    if (this.#optionalWrite !== undefined) return;
    const write = records.writeSet(this.#record).catch(onProblem);
    this.#optionalWrite = write.finally(() => (this.#optionalWrite = undefined));
    await abortable(this.#optionalWrite, AbortSignal.timeout(OPTIONAL_WRITE_TIMEOUT_MS)).catch(() => {});
  }

  async restore(id: SnapshotId): Promise<void> {
    this.image.requireSnapshot(id);
    if (!this.directoriesOf(id).every((directory) => existsSync(directory))) {
      throw new MesarchError("conflict", `the snapshot ${id} has fewer volumes`, { remedy: "Use a snapshot of the same volumes." });
    }
    await this.#unmountVolumes();
    await this.image.restore(id).finally(() => this.open());
    this.#sourceBytes = undefined;
  }

  async deleteLiveFiles(): Promise<void> {
    await this.#unmountVolumes();
    await this.image.deleteLiveFiles();
  }

  /** Removes the live files of a volume that is being destroyed. The image and its snapshots go with the last volume. */
  async remove(volume: VolumeSpec): Promise<void> {
    const member = this.#memberOf(volume);
    await this.#checkDisks([this.#record.volumes[0]!]);
    await this.#unmountVolume(member);
    await rm(hiddenImageOf(member.paths), { force: true });
    if (this.#members.length === 1) return this.#end();
    // A damaged image must not keep its volumes from being destroyed.
    await this.image
      .open()
      .then(() => removeSubvolumes(this.image.liveDirectory(member.index)))
      .catch(this.#options.onProblem);
    this.#members = this.#members.filter((each) => each !== member);
  }

  async #copyIn(signal: AbortSignal, onProgress: (bytes: number) => void): Promise<void> {
    const emptyBytes = await this.image.usedBytes();
    const report = async (): Promise<void> => onProgress(Math.max(0, (await this.image.usedBytes()) - emptyBytes));
    const timer = setInterval(() => void report().catch(() => {}), PROGRESS_INTERVAL_MS);
    try {
      for (const { index, paths } of this.#members) {
        await mkdir(this.image.liveDirectory(index), 0o700);
        await copyFiles(paths.directory, this.image.liveDirectory(index), signal);
        const access = (await this.#options.records.read(paths.name))?.access;
        if (access !== undefined) await this.image.writeUsers(index, access);
      }
    } finally {
      clearInterval(timer);
    }
    await report();
  }

  async #makePlain(paths: VolumePaths): Promise<void> {
    const { records } = this.#options;
    const record = await records.read(paths.name);
    if (record?.set !== this.#record.name) return;
    await renameIfPresent(hiddenImageOf(paths), imageOf(paths), paths);
    const hasImage = existsSync(imageOf(paths));
    if (hasImage) await mountImage(paths);
    await records.write(paths.name, { ...record, hasImage, set: undefined });
  }

  async #end(): Promise<void> {
    await this.image.remove();
    await this.#optionalWrite;
    await this.#options.records.removeSet(this.#record.name);
    this.#members = [];
  }

  async #mountVolume(member: Member): Promise<void> {
    const [source, { directory }] = [this.image.liveDirectory(member.index), member.paths];
    const [wanted, found] = await Promise.all([source, directory].map((path) => stat(path).catch(() => undefined)));
    // An interrupted destroy has removed the directory.
    if (wanted === undefined) return;
    if (wanted.dev !== found?.dev || wanted.ino !== found.ino) {
      await this.#checkDisks([member.volume]);
      await this.#unmountVolume(member);
      await bindMount(source, directory);
    }
    member.isMounted = true;
  }

  async #unmountVolumes(): Promise<void> {
    for (const member of this.#members) await this.#unmountVolume(member);
  }

  async #unmountVolume(member: Member): Promise<void> {
    if (existsSync(member.paths.directory)) await refuseMountsBelow(member.paths.directory);
    member.isMounted = false;
    await unmount(member.paths.directory);
    await makeVolumeDirectory(member.paths, this.#options.workDirectory);
  }

  async #accessOf(index: number, recorded: Access | undefined): Promise<Access | undefined> {
    const users = await this.image.readUsers(index);
    return users && { holder: recorded?.holder ?? "", uid: users.uid, guests: users.guests };
  }

  async #checkDisks(volumes: readonly VolumeSpec[]): Promise<void> {
    const { records, workDirectory } = this.#options;
    for (const volume of volumes) if (volume.disk.type !== "ROOT") await records.checkDisk(volumePaths(workDirectory, volume).base);
  }

  async #findEnforcement(): Promise<boolean> {
    const { limits, quotas } = this.#options;
    return (this.#isEnforced ??= limits === "loop" || (limits === "auto" && (await quotas.areAvailable(this.#members[0]!.paths))));
  }

  #volumeBytes(): number {
    return this.volumes.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  /** Where limits are hard, a task gets no more than its role's quota has paid for. */
  #limits(): ImageLimits {
    const reservedBytes = reservationFor(this.#volumeBytes());
    const isConfined = this.#isEnforced === true && this.image.contents?.hasLiveFiles === true;
    return { reservedBytes, ceilingBytes: this.grows ? Infinity : isConfined ? reservedBytes : ceilingFor(this.#volumeBytes()) };
  }

  #memberOf({ role, id }: VolumeSpec): Member {
    return this.#members.find(({ volume }) => volume.role === role && volume.id === id)!;
  }

  async #save(changes: Partial<SetRecord>): Promise<void> {
    await this.#optionalWrite;
    const record = { ...this.#record, ...changes };
    try {
      await this.#options.records.writeSet(record);
      this.#record = record;
    } catch (error) {
      // If only the last sync failed, the new phase is stored, and removing files by the old one would lose them.
      this.#record = (await this.#options.records.readSet(record.name)) ?? this.#record;
      throw error;
    }
  }
}

async function renameIfPresent(from: string, to: string, { state }: VolumePaths): Promise<void> {
  if (!existsSync(from)) return;
  await rename(from, to);
  await syncDirectory(state);
}

async function bytesIn(directory: string): Promise<number> {
  return Number.parseInt(await runDiskScript('du -s -B1 "$directory/."', { directory }), 10);
}
