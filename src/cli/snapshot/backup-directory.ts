/**
 * The scheduled backups of one master.
 *
 *     <backup-dir>
 *     ├── auto.<master>.<time>.<cluster>.g<generation>.db    verified and synced before it gets this name
 *     └── .saving.<master>                                   the save in progress; the next one removes what a crash left here
 *
 * Other files are never changed. Expired backups are deleted only after the new one is durable.
 */
import { lstat, readdir, rename, rm, statfs } from "node:fs/promises";
import { join, resolve } from "node:path";
import type { Clock } from "../../util/async/clock.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { makeDirectory } from "../../util/files/make-directory.ts";
import { syncDirectory } from "../../util/files/replace-file.ts";
import { measuredSize } from "../output/render.ts";
import { type BackupFile, backupName, clusterTag, deletionsForSpace, expired, oldestFirst, parseBackupName } from "./retention.ts";

/** The disk is usually etcd's too. The smaller of these amounts stays free, in addition to the space for a defragmentation. */
const RESERVED_BYTES = 512 * 1024 ** 2;
const RESERVED_SHARE = 0.1;

export interface SavedSnapshot {
  readonly clusterId: string;
  readonly generation: number;
  readonly bytes: number;
}

export interface SnapshotSource {
  /** Returns undefined if the size is not known in advance. Rejects with `unavailable` while etcd has no quorum. */
  expectedBytes(): Promise<number | undefined>;
  /** Writes a verified, durable snapshot that only this user can read. */
  save(path: string): Promise<SavedSnapshot>;
}

export class BackupDirectory {
  readonly path: string;
  readonly #master: string;
  readonly #clock: Clock;

  constructor(path: string, master: string, clock: Clock) {
    this.path = resolve(path);
    this.#master = master;
    this.#clock = clock;
  }

  /** Returns this master's backups, beginning with the oldest. */
  async list(): Promise<BackupFile[]> {
    const files: BackupFile[] = [];
    for (const name of await readdir(this.path)) {
      const backup = parseBackupName(name);
      if (backup?.master !== this.#master) continue;
      const stats = await lstat(join(this.path, name)).catch(() => undefined);
      if (stats?.isFile()) files.push({ ...backup, name, bytes: stats.size });
    }
    return oldestFirst(files, this.#clock.wall());
  }

  /** Saves a backup of the cluster, and deletes those that exceed `keep`. */
  async add(source: SnapshotSource, clusterId: string, keep: number): Promise<BackupFile> {
    const staging = join(this.path, `.saving.${this.#master}`);
    await rm(staging, { recursive: true, force: true });
    await makeDirectory(this.path, 0o700);
    const earlier = await this.list();
    this.#refuseOtherCluster(earlier, clusterId);
    await this.#makeSpace(earlier, (await source.expectedBytes()) ?? earlier.at(-1)?.bytes ?? 0);
    await makeDirectory(staging, 0o700);
    try {
      const staged = join(staging, "snapshot");
      const savedAtMs = this.#clock.wall();
      const saved = await source.save(staged);
      // etcd may have been replaced since the master read it.
      this.#refuseOtherCluster(earlier, saved.clusterId);
      const backup = { master: this.#master, savedAtMs, cluster: clusterTag(saved.clusterId), generation: saved.generation };
      const file = { ...backup, name: backupName(backup), bytes: saved.bytes };
      await rename(staged, join(this.path, file.name));
      await syncDirectory(this.path);
      await this.#delete(expired([...earlier.filter(({ name }) => name !== file.name), file], keep));
      return file;
    } finally {
      await rm(staging, { recursive: true, force: true }).catch(() => {});
    }
  }

  /** Masters create a new cluster in an etcd that has lost its data. Its snapshots must not replace the backups, here or in a copy. */
  #refuseOtherCluster(earlier: readonly BackupFile[], clusterId: string): void {
    const newest = earlier.at(-1);
    if (newest === undefined || newest.cluster === clusterTag(clusterId)) return;
    const remedy = `If etcd has lost its data, restore ${join(this.path, newest.name)}. Otherwise move the old backups elsewhere`;
    throw new MesarchError("conflict", `etcd contains cluster ${clusterId}, but the backups are of another cluster. ${remedy}`);
  }

  async #makeSpace(earlier: readonly BackupFile[], snapshotBytes: number): Promise<void> {
    const { bavail, blocks, bsize } = await statfs(this.path);
    // Some network file systems report no size.
    if (blocks === 0) return;
    const needed = 2 * snapshotBytes + Math.min(RESERVED_BYTES, RESERVED_SHARE * blocks * bsize);
    const free = bavail * bsize;
    const deletions = deletionsForSpace(earlier, needed - free);
    if (deletions === undefined) {
      throw new MesarchError("exhausted", `the disk of ${this.path} has ${measuredSize(free)} free, and a backup needs ${measuredSize(needed)}`);
    }
    await this.#delete(deletions);
  }

  async #delete(files: readonly BackupFile[]): Promise<void> {
    for (const { name } of files) await rm(join(this.path, name), { force: true });
  }
}
