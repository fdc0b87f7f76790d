/** Replaces the files of an idle volume with those of a directory. It runs in an operator's command, on the volume's host. */
import { chmod, chown, realpath, stat } from "node:fs/promises";
import { join } from "node:path";
import type { VolumeSpec } from "../../core/model/volumes/volume-spec.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { makeDirectory } from "../../util/files/make-directory.ts";
import { mountPoints } from "../../util/files/remove-tree.ts";
import { runDiskScript } from "../containers/disk/disk-tools.ts";
import { volumePaths } from "./layout.ts";
import { VolumeRecords } from "./records.ts";
import { emptyDirectory, isEmpty } from "./removal.ts";

export interface ImportPlan {
  readonly source: string;
  readonly target: string;
  /** The user of the volume's last task, if it has had one. */
  readonly uid: number | undefined;
}

/** Returns undefined if the agent with this work directory does not have the volume. Changes nothing. */
export async function planImport(workDirectory: string, volume: VolumeSpec, given: string): Promise<ImportPlan | undefined> {
  const paths = volumePaths(workDirectory, volume);
  const records = new VolumeRecords(workDirectory);
  const record = await records.read(paths.name);
  if (record?.id !== volume.id || !record.isComplete) return undefined;
  if (volume.disk.type !== "ROOT") await records.checkDisk(paths.base);
  const target = await realpath(paths.directory);
  if (record.hasImage && !(await mountPoints()).includes(target)) {
    const remedy = `Start the agent, which mounts it${record.set === undefined ? "" : " unless this host has only a copy"}.`;
    throw new MesarchError("unavailable", `the image of the volume is not mounted on ${target}`, { remedy });
  }
  const source = await realpath(given).catch(() => undefined);
  if (source === undefined || !(await stat(source)).isDirectory() || (await isEmpty(source))) {
    throw new MesarchError("invalid", `${given} is not a directory with files`, {
      remedy:
        "Name volumes/roles/ROLE/ID of the old disk. If that is empty, mount its image from volumes/.state first. In a .btrfs image, name live/0.",
    });
  }
  if (contains(source, target) || contains(target, source)) {
    throw new MesarchError("invalid", `${given} contains the volume, or is inside it`, { remedy: "Name the directory of the old volume." });
  }
  return { source, target, uid: record.access?.uid };
}

/** The volume's present files are copied into the new directory `saved` first. The source is only read, so a failed import can be repeated. */
export async function importFiles({ source, target, uid }: ImportPlan, saved: string): Promise<void> {
  const isRoot = process.getuid?.() === 0;
  const [before, from] = await Promise.all([stat(target), stat(source)]);
  // The task's user may have had another id on the old host. A task of root chooses the owners of its files itself.
  const owner = uid === undefined || uid === 0 ? from.uid : uid;
  try {
    // Other tasks of the volume's user must not put links in the way of a copy by root.
    if (isRoot) await chown(target, 0, -1);
    await chmod(target, 0o700);
    await makeDirectory(saved, 0o700);
    await runDiskScript('cp -a "$target/." "$saved/"; sync', { target, saved });
    await emptyDirectory(target);
    await runDiskScript('cp -a "$source/." "$target/"', { source, target });
    if (isRoot && owner !== from.uid) {
      await runDiskScript('chown -R -h "--from=+$from" -- "+$owner" "$target/."', { target, from: String(from.uid), owner: String(owner) });
    }
  } catch (error) {
    if (isRoot) await chown(target, before.uid, before.gid);
    throw error;
  } finally {
    // The source may be open to other users.
    await chmod(target, before.mode);
  }
  await runDiskScript("sync", {});
}

function contains(directory: string, path: string): boolean {
  return join(path, "/").startsWith(join(directory, "/"));
}
