/** A file system of its own for a volume, in an image file that is loop-mounted on the volume's directory. */
import { existsSync } from "node:fs";
import { chmod, open, rename, rm, stat, statfs } from "node:fs/promises";
import { join } from "node:path";
import { MesarchError } from "../../util/base/errors.ts";
import { syncDirectory } from "../../util/files/replace-file.ts";
import { runDiskScript } from "../containers/disk/disk-tools.ts";
import { GROW, isMounted, MAKE, mount, sizeFor } from "../containers/disk/loop-disks.ts";
import { checkFreeSpace } from "../util/free-space.ts";
import type { VolumePaths } from "./layout.ts";
import { emptyTrash, trashPath } from "./removal.ts";

export function imageOf({ state, name }: VolumePaths): string {
  return join(state, `${name}.img`);
}

/** Where the image is while its volume belongs to a set, so that no release mounts it. */
export function hiddenImageOf(paths: VolumePaths): string {
  return `${imageOf(paths)}.hidden`;
}

export async function createImage(paths: VolumePaths, bytes: number): Promise<void> {
  await withNewImage(paths, bytes, async () => {});
}

/** Does nothing if the image is mounted. */
export async function mountImage(paths: VolumePaths): Promise<void> {
  const image = imageOf(paths);
  if (!existsSync(image))
    throw new MesarchError("unavailable", `its file system ${image} is missing`, { remedy: "Restore it, or destroy the volume." });
  await mount(image, paths.directory);
}

/** Only while no task uses the volume. Rejects, and leaves the data as it is, if there is no room or the data does not fit. */
export async function resizeImage(paths: VolumePaths, bytes: number): Promise<void> {
  const [image, size] = [imageOf(paths), sizeFor(bytes)];
  const before = (await stat(image)).size;
  if (size < before) return copyToNewImage(paths, bytes);
  if (size > before) await checkFreeSpace(paths.state, size - before);
  // At equal size, an earlier attempt may have grown only the file. Growing a mounted file system needs CAP_SYS_RESOURCE.
  await runDiskScript(GROW, { image, bytes: String(size) }).catch(() => copyToNewImage(paths, bytes));
}

export async function unmountImage(paths: VolumePaths): Promise<void> {
  const { directory } = paths;
  if (await isMounted(imageOf(paths), directory)) await runDiskScript('umount -l "$directory"', { directory });
}

export async function removeImage(paths: VolumePaths): Promise<void> {
  await unmountImage(paths);
  await rm(imageOf(paths), { force: true });
}

/** resize2fs(8) could change an unmounted file system in place, but a crash meanwhile can destroy it. */
async function copyToNewImage(paths: VolumePaths, bytes: number): Promise<void> {
  const { directory } = paths;
  const { blocks, bfree, bsize } = await statfs(directory);
  if ((blocks - bfree) * bsize > bytes) throw new MesarchError("exhausted", "its files take more than the new size");
  try {
    await withNewImage(paths, bytes, async (copy) => {
      await runDiskScript('cp -a -x "$directory/." "$copy"', { directory, copy });
      // This fails if a process still has a file open, whose later writes would be lost.
      await runDiskScript('umount "$directory"', { directory });
    });
  } finally {
    await mountImage(paths);
  }
}

/** Makes an image, lets `fill` write to its root, and puts it in the place of the volume's image by one rename. */
export async function withNewImage(paths: VolumePaths, bytes: number, fill: (root: string) => Promise<void>, target = imageOf(paths)): Promise<void> {
  const [image, size] = [trashPath(paths), sizeFor(bytes)];
  const root = `${image}.mount`;
  try {
    await emptyTrash(paths);
    await checkFreeSpace(paths.state, size);
    await runDiskScript(MAKE, { image, bytes: String(size) });
    await mount(image, root);
    await chmod(root, 0o700);
    await fill(root);
    // Another mount namespace may have copied the mount, and then unmounting would not flush it.
    await runDiskScript('sync -f "$root"; umount "$root"', { root });
    await using file = await open(image, "r");
    await file.sync();
    await rename(image, target);
    await syncDirectory(paths.state);
  } finally {
    await emptyTrash(paths);
  }
}
