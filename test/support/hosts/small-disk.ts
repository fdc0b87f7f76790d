/** A file system so small that a test can fill it. */
import { spawn, spawnSync, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, open, rm, rmdir } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import "./host-programs.ts";
import { missingUnless } from "../prerequisites.ts";

const BALLAST = "ballast";
const CHUNK = Buffer.alloc(4096, 1);

/** How to mount one of $1 mebibytes at $2. */
const MOUNTS = {
  tmpfs: 'mount -t tmpfs -o size="$1m" tmpfs "$2"',
  ext4: 'image=$(mktemp) && trap "rm $image" EXIT && truncate -s "$1M" $image && mkfs.ext4 -q $image && mount -o loop $image "$2"',
  /** That holds projects to their quotas: many kernels cannot. */
  quotas:
    'command -v setquota > /dev/null && image=$(mktemp) && trap "rm $image" EXIT && truncate -s "$1M" $image && mkfs.ext4 -q -O quota,project $image && mount -o loop,prjquota $image "$2"',
  /** Of no less than 110. */
  btrfs: 'image=$(mktemp) && trap "rm $image" EXIT && truncate -s "$1M" $image && mkfs.btrfs -q $image > /dev/null 2>&1 && mount -o loop $image "$2"',
};
type Type = keyof typeof MOUNTS;

/** Mounts it for itself alone, says so, and keeps it until its input ends. Root needs no namespace of users for that. */
const holder = (type: Type, mebibytes: number, mountPoint: string): string[] => [
  ...(process.getuid?.() === 0 ? ["-m"] : ["-Urm"]),
  ...["sh", "-c", `(${MOUNTS[type]}) && echo mounted && exec cat`, "sh", String(mebibytes), mountPoint],
];

const canMount = (type: Type, mebibytes: number): boolean =>
  spawnSync("unshare", holder(type, mebibytes, import.meta.dirname), { input: "" }).status === 0;

/** Seen by others through /proc, while the process lives in whose namespace it is mounted. */
export class SmallDisk implements AsyncDisposable {
  /** Mounting one takes root, or namespaces for everybody. */
  static readonly missing = missingUnless(canMount("tmpfs", 1), "mount namespaces");

  readonly directory: string;
  readonly #holder: ChildProcess;
  readonly #mountPoint: string;

  private constructor(process: ChildProcess, mountPoint: string) {
    this.directory = `/proc/${process.pid}/root${mountPoint}`;
    this.#holder = process;
    this.#mountPoint = mountPoint;
  }

  static get missingBtrfs(): string | undefined {
    return missingUnless(canMount("btrfs", 128), "root, loop devices and btrfs");
  }

  static get missingExt4(): string | undefined {
    return missingUnless(canMount("ext4", 16), "root, loop devices and ext4");
  }

  static get missingQuotas(): string | undefined {
    return missingUnless(canMount("quotas", 16), "root, setquota and a kernel with project quotas");
  }

  static async mount(mebibytes: number, type: Type = "tmpfs"): Promise<SmallDisk> {
    const mountPoint = await mkdtemp(join(tmpdir(), "mesarch-disk-"));
    const process = spawn("unshare", holder(type, mebibytes, mountPoint), { stdio: ["pipe", "pipe", "inherit"] });
    await once(process.stdout, "data");
    return new SmallDisk(process, mountPoint);
  }

  /** Takes all that is free. */
  async fill(): Promise<void> {
    await using file = await open(join(this.directory, BALLAST), "a");
    try {
      for (;;) await file.writeFile(CHUNK);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOSPC") throw error;
    }
  }

  /** Makes every write wait, until the result is disposed of or this process ends. Only for ext4. */
  async freeze(): Promise<AsyncDisposable> {
    // fsfreeze acts on whichever file system has the path, so the script first makes sure that it is a mount point.
    const script =
      'exec 3<"$1" && [ "$(stat -Lc %d /dev/fd/3)" != "$(stat -c %d "$1/..")" ] && fsfreeze -f /dev/fd/3 && echo && { cat; fsfreeze -u /dev/fd/3; }';
    const freezer = spawn("sh", ["-c", script, "sh", this.directory], { stdio: ["pipe", "pipe", "inherit"], detached: true });
    const exited = once(freezer, "exit");
    const isFrozen = await Promise.race([once(freezer.stdout, "data").then(() => true), exited.then(() => false)]);
    if (!isFrozen) throw new Error(`${this.directory} cannot be frozen`);
    return {
      async [Symbol.asyncDispose]() {
        freezer.stdin.end();
        await exited;
      },
    };
  }

  /** Gives it back. */
  async makeRoom(): Promise<void> {
    await rm(join(this.directory, BALLAST), { force: true });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#holder.stdin!.end();
    await once(this.#holder, "exit");
    await rmdir(this.#mountPoint);
  }
}
