/**
 * Sandboxes with file systems of their own, each in a file named like its run, and mounted by the kernel in place of the
 * sandbox. So they need no process of ours, and after a restart of the host the next agent mounts them again.
 */
import { existsSync } from "node:fs";
import { readdir, readFile, realpath, rm, stat, unlink } from "node:fs/promises";
import { join } from "node:path";
import { MesarchError, toMesarchError } from "../../base/errors.ts";
import { checkRoom } from "../../files/free-room.ts";
import { makeDirectory } from "../../files/make-directory.ts";
import { removeTree } from "../../files/remove-tree.ts";
import { useTools } from "./disk-tools.ts";
import type { DiskLimiter, LimitersOptions } from "./host-disk-limits.ts";

export interface OwnDisksOptions extends LimitersOptions {
  /** New sandboxes will have one, too. */
  readonly isWanted: boolean;
}

/**
 * All of it is taken from the host's disk at once: a write for which that has no room left would be lost without a word to the
 * task. The file is all zeros, so that neither mkfs nor the kernel need write any.
 */
const MAKE = `
rm -f "$image.new"
truncate -s "$bytes" "$image.new"
mkfs.ext4 -q -F -b 4096 -i 16384 -m 0 -J size=4 -E nodiscard,lazy_itable_init=1,lazy_journal_init=1 "$image.new" || exit
fallocate -l "$bytes" "$image.new" || { rm -f "$image.new"; exit 1; }
mv "$image.new" "$image"`;
const MOUNT = `
mount -t ext4 -o loop,noinit_itable,errors=remount-ro "$image" "$sandbox"
rmdir "$sandbox/lost+found" 2> /dev/null || :`;
const GROW = `
fallocate -l "$bytes" "$image"
device=$(losetup -n -O NAME -j "$image")
losetup -c "$device"
resize2fs "$device" > /dev/null`;

const MEBIBYTE = 1024 * 1024;
/** With less there is no journal. */
const LEAST_MEBIBYTES = 12;
/** Mounted at a time, after a restart of the host. */
const MOUNTS = 8;
const TRIAL = "trial";

export class OwnDisks implements DiskLimiter {
  readonly how = "enforced by a file system for each sandbox";
  readonly except = "what containers write to their images";
  /** Each has a thread of the kernel. */
  readonly maxKept = 1_000;
  readonly #options: OwnDisksOptions;

  private constructor(options: OwnDisksOptions) {
    this.#options = options;
  }

  /** Finds those that there are. Rejects with `refused` if more are wanted, and this host cannot make them. */
  static async open(options: OwnDisksOptions): Promise<OwnDisks> {
    const { directory, isWanted } = options;
    const disks = new OwnDisks(options);
    if (isWanted) await makeDirectory(directory, 0o700);
    if (existsSync(directory)) await disks.#findAll();
    if (isWanted) await disks.#try();
    return disks;
  }

  has(runId: string): boolean {
    return existsSync(this.#image(runId));
  }

  async limit(runId: string, bytes: number): Promise<void> {
    const image = this.#image(runId);
    const sandbox = this.#options.sandbox(runId);
    const size = sizeFor(bytes);
    const before = await stat(image).catch(() => undefined);
    const more = size - (before?.size ?? 0);
    if (more > 0) await checkRoom(this.#options.directory, more);
    if (before === undefined) await useTools(MAKE, { image, bytes: String(size) });
    await mount(image, sandbox);
    // It cannot shrink while it is used. An earlier attempt may have got no further than the file.
    if (before !== undefined && before.size <= size) await useTools(GROW, { image, bytes: String(size) });
  }

  async empty(runId: string): Promise<void> {
    const image = this.#image(runId);
    const sandbox = this.#options.sandbox(runId);
    const { size } = await stat(image);
    if (await isMounted(image, sandbox)) await useTools('umount -l "$sandbox"', { sandbox });
    await removeTree(sandbox);
    await unlink(image);
    await useTools(MAKE, { image, bytes: String(size) });
    await mount(image, sandbox);
  }

  async ended(runId: string): Promise<void> {
    const sandbox = this.#options.sandbox(runId);
    if (await isMounted(this.#image(runId), sandbox)) await useTools('fstrim "$sandbox"', { sandbox }).catch(() => {});
  }

  async usedBytes(runId: string): Promise<number> {
    return (await stat(this.#image(runId))).blocks * 512;
  }

  async remove(runId: string): Promise<void> {
    await remove(this.#image(runId), this.#options.sandbox(runId));
  }

  /** Those without a sandbox were never used, or are of one that was removed. */
  async #findAll(): Promise<void> {
    const { directory, sandbox, onProblem } = this.#options;
    await remove(join(directory, TRIAL), join(directory, `${TRIAL}.seen`)).catch(onProblem);
    const names = (await readdir(directory)).values();
    const findOneByOne = async (): Promise<void> => {
      for (const name of names) {
        const image = join(directory, name);
        if (existsSync(sandbox(name))) await mount(image, sandbox(name)).catch(onProblem);
        else await unlink(image).catch(onProblem);
      }
    };
    await Promise.all(Array.from({ length: MOUNTS }, findOneByOne));
  }

  async #try(): Promise<void> {
    const image = join(this.#options.directory, TRIAL);
    const place = `${image}.seen`;
    try {
      await useTools(MAKE, { image, bytes: String(sizeFor(0)) });
      await mount(image, place);
      await remove(image, place);
    } catch (cause) {
      throw new MesarchError("refused", `this host cannot create a file system per sandbox: ${toMesarchError(cause).message}`, {
        remedy:
          "The agent needs root, loop devices, mkfs.ext4 (package e2fsprogs), and a file system that supports preallocation. Otherwise omit --disk-limits=loop.",
        cause,
      });
    }
  }

  #image(runId: string): string {
    return join(this.#options.directory, runId);
  }
}

/** Of the file, for so many bytes of the task: ext4 takes a share for its tables, some to be safe, and 4 MiB for its journal. */
function sizeFor(bytes: number): number {
  const spare = Math.min(bytes / 50, 16 * MEBIBYTE);
  return Math.max(LEAST_MEBIBYTES, Math.ceil((bytes * 1.0225 + spare) / MEBIBYTE + 6)) * MEBIBYTE;
}

/** Unless it is. */
async function mount(image: string, sandbox: string): Promise<void> {
  await makeDirectory(sandbox, 0o755);
  if (!(await isMounted(image, sandbox))) await useTools(MOUNT, { image, sandbox });
}

/** Whether it is this file's, and not what somebody else mounted there. */
async function isMounted(image: string, sandbox: string): Promise<boolean> {
  const { dev } = await stat(sandbox).catch(() => ({ dev: 0 }));
  const minor = (dev % 256) + Math.floor(dev / 2 ** 20) * 256;
  const major = Math.floor(dev / 256) % 4096;
  const file = await readFile(`/sys/dev/block/${major}:${minor}/loop/backing_file`, "utf8").catch(() => "");
  return file !== "" && file.trimEnd() === (await realpath(image).catch(() => undefined));
}

/** Anything else that is mounted there stays, and so does all of this. */
async function remove(image: string, sandbox: string): Promise<void> {
  if (await isMounted(image, sandbox)) await useTools('umount "$sandbox"', { sandbox });
  await removeTree(sandbox);
  await rm(image, { force: true });
}
