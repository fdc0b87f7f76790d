/** Saves a snapshot of etcd, or the cluster's own keys if etcd refuses that. The file gets its name only after it is verified and durable. */
import { type FileHandle, link, lstat, open, rename, rm } from "node:fs/promises";
import { dirname } from "node:path";
import { MesarchError } from "../../util/base/errors.ts";
import { fileTrouble } from "../../util/base/file-errors.ts";
import { syncDirectory } from "../../util/files/replace-file.ts";
import { EtcdAdmin } from "../../master/etcd/admin.ts";
import { isDenied, keysDenied, storeError } from "../../master/etcd/faults.ts";
import { DEFAULT_PREFIX, KeySpace } from "../../master/etcd/keys.ts";
import type { EtcdOptions } from "../../master/etcd/options.ts";
import { StoreCompacted } from "../../core/interfaces/store-errors.ts";
import { RESTORING_FORMAT } from "../../core/registry/formats.ts";
import { writeKeysFile } from "./keys-file.ts";
import { type Progress, readSnapshot, type Snapshot } from "./snapshot-file.ts";

/** Another application may compact the revision that is being read. */
const MAX_KEY_READS = 3;

export interface SaveOptions {
  /** Accepts a member without a quorum, whose data may be outdated. */
  readonly isStale?: boolean;
  readonly mayOverwrite?: boolean;
  readonly progress: Progress;
  readonly signal: AbortSignal;
}

export async function saveSnapshot(etcd: EtcdOptions, path: string, options: SaveOptions): Promise<Snapshot> {
  const { isStale = false, mayOverwrite = false, progress, signal } = options;
  const existing = await lstat(path).catch(() => undefined);
  if (existing !== undefined && !(mayOverwrite && existing.isFile())) {
    throw new MesarchError("conflict", `${path} already exists`, { remedy: `Choose another name${existing.isFile() ? ", or add --force" : ""}.` });
  }
  using admin = await EtcdAdmin.connect(etcd, isStale);
  const partial = `${path}.${process.pid}.partial`;
  const prefix = etcd.prefix ?? DEFAULT_PREFIX;
  try {
    await download(admin, prefix, partial, options);
    const snapshot = await readSnapshot(partial, prefix, progress, `the snapshot from ${admin.endpoint}`);
    if (snapshot.meta.format === RESTORING_FORMAT) {
      throw new MesarchError("conflict", "the restore of a snapshot into etcd has not finished, so there is no complete state to save", {
        remedy: "If mesarch snapshot restore was interrupted, run it again.",
      });
    }
    if (existing !== undefined) await refuseOtherCluster(path, prefix, snapshot.meta.clusterId, progress);
    await (mayOverwrite ? rename(partial, path) : renameExclusively(partial, path));
    await syncDirectory(dirname(path));
    return snapshot;
  } catch (error) {
    signal.throwIfAborted();
    if (error instanceof MesarchError) throw error;
    if ("syscall" in (error as Error)) throw new MesarchError("invalid", `${path} cannot be written: ${fileTrouble(error)}`);
    if (isDenied(error)) throw keysDenied(prefix);
    throw new MesarchError("unavailable", `${admin.endpoint} did not send a complete snapshot`, { cause: error, remedy: "Run the command again." });
  } finally {
    await rm(partial, { force: true }).catch(() => {});
  }
}

/** Masters create a new cluster in an etcd that has lost its data. A scheduled save must not replace the backup that is then needed. */
async function refuseOtherCluster(path: string, prefix: string, clusterId: string, progress: Progress): Promise<void> {
  const previous = (await readSnapshot(path, prefix, progress).catch(() => undefined))?.meta.clusterId;
  if (previous === undefined || previous === clusterId) return;
  throw new MesarchError("conflict", `${path} is a snapshot of cluster ${previous}, but etcd contains cluster ${clusterId}`, {
    remedy: "If etcd has lost its data, restore that file. Otherwise, remove it or choose another name.",
  });
}

async function download(admin: EtcdAdmin, prefix: string, path: string, options: SaveOptions): Promise<void> {
  await using file = await open(path, "ax", 0o600);
  try {
    await downloadDatabase(admin, file, options);
  } catch (error) {
    if (!isDenied(error)) throw error;
    await downloadKeys(admin, prefix, file, options);
  }
  await file.sync();
}

async function downloadKeys(admin: EtcdAdmin, prefix: string, file: FileHandle, { isStale = false, progress, signal }: SaveOptions): Promise<void> {
  for (let reads = 1; ; reads += 1) {
    await file.truncate();
    let done = 0;
    try {
      return await writeKeysFile(file, prefix, (append) => {
        const onPage: typeof append = (rows) => {
          progress("saving", (done += rows.length));
          return append(rows);
        };
        return admin.loadRows(new KeySpace(prefix), onPage, isStale, signal);
      });
    } catch (error) {
      if (!(storeError("load", admin.endpoint, error) instanceof StoreCompacted)) throw error;
      if (reads < MAX_KEY_READS) continue;
      throw new MesarchError("conflict", `etcd was compacted during each of ${reads} attempts to read the cluster's keys`, {
        remedy: "Ask etcd's operator to keep at least five minutes of history.",
      });
    }
  }
}

async function downloadDatabase(admin: EtcdAdmin, file: FileHandle, { progress, signal }: SaveOptions): Promise<void> {
  let done = 0;
  for await (const { bytes, remaining } of admin.snapshot(signal)) {
    await file.appendFile(bytes);
    progress("saving", (done += bytes.length), done + remaining);
  }
}

/** A hard link fails if the target has appeared meanwhile. Some file systems have no hard links. */
async function renameExclusively(from: string, to: string): Promise<void> {
  await link(from, to).catch((error: NodeJS.ErrnoException) => (error.code === "EEXIST" ? Promise.reject(error) : rename(from, to)));
}
