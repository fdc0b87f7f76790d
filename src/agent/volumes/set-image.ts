/**
 * The Btrfs image of one volume set. It is `set-<name>.btrfs` in `.state`, and is mounted on `set-<name>` beside it.
 *
 *     live                    a subvolume; absent if the set has no live files
 *     ├── <index>             the files of a volume, bind-mounted on the volume's directory
 *     └── <index>.json        its users, which a snapshot carries to other hosts together with the files
 *     snapshots/<id>/files    a read-only subvolume. It appears here in one step, and only when it is complete
 *     previous                `live` during a restore. It is put back if a crash leaves no `live`
 *     work/<random>/files     a subvolume that is being received, restored or removed. It never counts
 */
import { randomUUID } from "node:crypto";
import { constants, existsSync } from "node:fs";
import { access, chmod, mkdir, readdir, readFile, rename, rmdir, statfs } from "node:fs/promises";
import { dirname, join } from "node:path";
import { pipeline } from "node:stream/promises";
import type { Space } from "../../core/interfaces/snapshot-store.ts";
import type { SnapshotId } from "../../core/model/volumes/copy-tasks.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { makeDirectory } from "../../util/files/make-directory.ts";
import { replaceFile, syncDirectory } from "../../util/files/replace-file.ts";
import { checkFreeSpace } from "../util/free-space.ts";
import type { Access } from "./access.ts";
import * as btrfs from "./btrfs.ts";
import type { ImageLimits } from "./image-size.ts";
import { ImageSpace } from "./image-space.ts";

export type Users = Omit<Access, "holder">;

interface Transfer {
  readonly snapshots: readonly (SnapshotId | undefined)[];
  readonly controller: AbortController;
  readonly ended: Promise<unknown>;
}

const FILES = "files";
const SNAPSHOT_ID = /^\d{1,20}-\d{1,20}$/;
/** The host's disk is checked for this much room at a time while a snapshot is received. */
const ROOM_STEP_BYTES = 32 * 1024 * 1024;

/** The caller makes one call at a time, except that the streams of `send` and `receive`, and `freeSpace`, run beside other calls. */
export class SetImage {
  readonly file: string;
  readonly space: ImageSpace;
  /** Undefined until the image has been mounted. */
  contents: { readonly snapshots: readonly SnapshotId[]; readonly hasLiveFiles: boolean } | undefined;
  readonly #root: string;
  readonly #live: string;
  readonly #transfers = new Set<Transfer>();
  readonly #onProblem: (problem: unknown) => void;
  #hasUnfreedSpace = false;
  /** The last wait for the kernel ended before that had freed the space. */
  #isFreeing = false;

  constructor(root: string, limits: () => ImageLimits, onProblem: (problem: unknown) => void) {
    this.file = `${root}.btrfs`;
    this.space = new ImageSpace({ file: this.file, root, limits, onProblem });
    this.#root = root;
    this.#live = join(root, "live");
    this.#onProblem = onProblem;
  }

  async make(bytes: number, hasLiveFiles: boolean): Promise<void> {
    await btrfs.makeFileSystem(this.file, bytes);
    await this.#mount();
    await btrfs.reserveMetadata(this.#root);
    await chmod(this.#root, 0o700);
    for (const name of ["snapshots", "work"]) await mkdir(join(this.#root, name));
    if (hasLiveFiles) await btrfs.createSubvolume(this.#live);
    await btrfs.syncFileSystem(this.#root);
    await this.#readContents();
  }

  /** Mounts the image if necessary, and removes what a crash left in it. */
  async open(): Promise<void> {
    if (!(await btrfs.isMountPoint(this.#root))) await this.#mount();
    else if (this.contents !== undefined && !existsSync(join(this.#root, "previous"))) return;
    await this.#endRestore();
    await this.#removeLeftovers().catch(this.#onProblem);
    await this.#readContents();
  }

  /** Btrfs turns read-only after a failed write, as when the host's disk was full. Only a new mount ends that. */
  hasFailed(): Promise<boolean> {
    return access(this.#root, constants.W_OK).then(
      () => false,
      (error: NodeJS.ErrnoException) => error.code === "EROFS",
    );
  }

  async close(): Promise<void> {
    await this.#endTransfers(() => true, "its image was unmounted");
    await btrfs.unmount(this.#root);
  }

  /** A task that reads a snapshot does not delay this. The disk space returns when that task ends. */
  async remove(): Promise<void> {
    await this.close();
    await btrfs.removeFileSystem(this.file);
    if (existsSync(dirname(this.file))) await syncDirectory(dirname(this.file));
  }

  liveDirectory(index: number): string {
    return join(this.#live, String(index));
  }

  snapshotDirectory(id: SnapshotId, index: number): string {
    return join(this.#snapshot(id), String(index));
  }

  async readUsers(index: number): Promise<Users | undefined> {
    const path = `${this.liveDirectory(index)}.json`;
    return existsSync(path) ? (JSON.parse(await readFile(path, "utf8")) as Users) : undefined;
  }

  /** Writes only a change, so that a task can start on a full set. */
  async writeUsers(index: number, { uid, guests }: Users): Promise<void> {
    const text = JSON.stringify({ uid, guests });
    if (text === JSON.stringify(await this.readUsers(index))) return;
    // The new owners of the files must be durable first.
    await btrfs.syncFileSystem(this.#root);
    await replaceFile(`${this.liveDirectory(index)}.json`, text, { mode: 0o600, isDurable: true });
  }

  async takeSnapshot(id: SnapshotId): Promise<void> {
    const snapshot = this.#snapshot(id);
    if (existsSync(snapshot)) return this.#readContents();
    this.requireLiveFiles();
    await this.#refuseNestedSubvolumes();
    try {
      await makeDirectory(dirname(snapshot), 0o700);
      await btrfs.snapshotSubvolume(this.#live, snapshot, "read-only");
      await this.#refuseNestedSubvolumes();
    } catch (error) {
      await this.#discard(dirname(snapshot)).catch(this.#onProblem);
      throw error;
    }
    await this.#readContents();
  }

  async deleteSnapshot(id: SnapshotId): Promise<void> {
    // The kernel refuses to delete a subvolume while it is sent, and a stalled receiver must not keep a full set from making room.
    await this.#endTransfers(({ snapshots }) => snapshots.includes(id), `the snapshot ${id} was deleted`);
    await this.#discard(dirname(this.#snapshot(id))).finally(() => this.#readContents());
  }

  requireLiveFiles(): void {
    if (this.contents?.hasLiveFiles === true) return;
    throw new MesarchError("conflict", "this host has only snapshots of it, and no live files", {
      remedy: "Move the instance to this host, or recover it from this copy.",
    });
  }

  requireSnapshot(id: SnapshotId): string {
    if (!existsSync(this.#snapshot(id))) throw new MesarchError("not_found", `it has no snapshot ${id}`);
    return this.#snapshot(id);
  }

  async restore(id: SnapshotId): Promise<void> {
    const [snapshot, work] = [this.requireSnapshot(id), await this.#makeWorkDirectory()];
    try {
      await btrfs.snapshotSubvolume(snapshot, join(work, FILES), "writable");
      if (existsSync(this.#live)) await rename(this.#live, join(this.#root, "previous"));
      await rename(join(work, FILES), this.#live);
      await btrfs.syncFileSystem(this.#root);
    } finally {
      await this.#endRestore();
      await this.#discard(work).catch(this.#onProblem);
      await this.#readContents();
    }
  }

  async deleteLiveFiles(): Promise<void> {
    this.#hasUnfreedSpace = true;
    await btrfs.removeSubvolumes(this.#live).finally(() => this.#readContents());
  }

  async *send(id: SnapshotId, parent: SnapshotId | undefined, signal: AbortSignal): AsyncGenerator<Uint8Array> {
    const args = ["send", ...(parent === undefined ? [] : ["-p", this.requireSnapshot(parent)]), this.requireSnapshot(id)];
    await using transfer = this.#startTransfer(args, [id, parent], signal);
    try {
      yield* transfer.stdout;
      const failure = await transfer.ended;
      if (failure !== undefined) throw failure;
    } finally {
      transfer.signal.throwIfAborted();
    }
  }

  /** `inTurn` runs the last step while no other call changes the image. */
  async receive(
    id: SnapshotId,
    stream: AsyncIterable<Uint8Array>,
    signal: AbortSignal,
    inTurn: (step: () => Promise<void>) => Promise<void>,
  ): Promise<void> {
    const [snapshot, work] = [this.#snapshot(id), await this.#makeWorkDirectory()];
    try {
      await this.#receiveInto(work, stream, signal);
      await checkReceived(work);
      await btrfs.syncFileSystem(work);
      await inTurn(async () => {
        if (!existsSync(snapshot)) await rename(work, dirname(snapshot));
        await btrfs.syncFileSystem(this.#root);
        await this.#readContents();
      });
    } finally {
      await this.#discard(work).catch(this.#onProblem);
    }
  }

  /** Waits for the space of deleted snapshots if that matters: when half of the image, or of `budgetBytes`, is taken. */
  async freeSpace(budgetBytes: number): Promise<Space> {
    if (this.#isFreeing && !(await btrfs.hasDeletedSubvolumes(this.#root))) [this.#isFreeing, this.#hasUnfreedSpace] = [false, true];
    const before = await this.space.measure();
    // Waiting commits transactions, which slows the application, so a set with plenty of room does not wait.
    if (this.#hasUnfreedSpace && before.totalBytes - before.freeBytes > Math.min(before.totalBytes, budgetBytes) / 2) {
      this.#hasUnfreedSpace = false;
      this.#isFreeing = !(await btrfs.awaitFreedSpace(this.#root));
      if (before.isLimitedByHost && !(await this.space.isAllocated())) await this.deallocate();
    }
    const { freeBytes, totalBytes } = await this.space.measure();
    return { freeBytes, totalBytes, budgetBytes, isFreeing: this.#isFreeing };
  }

  /** Older kernels move no data while a snapshot is sent. */
  adjust(): Promise<void> {
    return this.space.adjust({ mayMoveData: this.#transfers.size === 0 });
  }

  deallocate(): Promise<void> {
    return btrfs.returnFreedSpace(this.#root);
  }

  async usedBytes(): Promise<number> {
    const { blocks, bfree, bsize } = await statfs(this.#root);
    return (blocks - bfree) * bsize;
  }

  async #mount(): Promise<void> {
    if (!existsSync(this.file)) {
      throw new MesarchError("unavailable", `its file system ${this.file} is missing`, { remedy: "Restore it, or destroy the volume." });
    }
    await makeDirectory(this.#root, 0o700);
    await btrfs.mountFileSystem(this.file, this.#root, await this.space.isAllocated());
  }

  async #readContents(): Promise<void> {
    const names = await readdir(join(this.#root, "snapshots"));
    const ids = names.filter((name) => SNAPSHOT_ID.test(name));
    const found = await Promise.allSettled(ids.map((id) => access(this.#snapshot(id))));
    const snapshots = ids.filter((_, index) => found[index]!.status === "fulfilled");
    this.contents = { snapshots, hasLiveFiles: existsSync(this.#live) };
  }

  async #endRestore(): Promise<void> {
    const previous = join(this.#root, "previous");
    if (!existsSync(previous)) return;
    this.#hasUnfreedSpace = true;
    await (existsSync(this.#live) ? btrfs.removeSubvolumes(previous) : rename(previous, this.#live));
  }

  async #removeLeftovers(): Promise<void> {
    const [work, snapshots] = [join(this.#root, "work"), join(this.#root, "snapshots")];
    for (const name of await readdir(work)) await this.#discard(join(work, name));
    for (const name of await readdir(snapshots)) if (!existsSync(join(snapshots, name, FILES))) await rmdir(join(snapshots, name));
  }

  async #makeWorkDirectory(): Promise<string> {
    const work = join(this.#root, "work", randomUUID());
    await mkdir(work);
    return work;
  }

  async #discard(directory: string): Promise<void> {
    if (!existsSync(directory)) return;
    this.#hasUnfreedSpace = true;
    await btrfs.removeSubvolumes(join(directory, FILES));
    await rmdir(directory).catch(() => btrfs.removeSubvolumes(directory));
  }

  #snapshot(id: SnapshotId): string {
    if (!SNAPSHOT_ID.test(id)) throw new MesarchError("invalid", `${JSON.stringify(id.slice(0, 64))} is not the id of a snapshot`);
    return join(this.#root, "snapshots", id, FILES);
  }

  async #refuseNestedSubvolumes(): Promise<void> {
    if (!(await btrfs.hasNestedSubvolume(this.#live))) return;
    throw new MesarchError("refused", "a task has created a Btrfs subvolume inside it, whose files a snapshot would omit", {
      remedy: "Replace the subvolume with a directory. 'find DIRECTORY -type d -inum 256' finds it.",
    });
  }

  async #receiveInto(work: string, stream: AsyncIterable<Uint8Array>, signal: AbortSignal): Promise<void> {
    await using transfer = this.#startTransfer(["receive", "--chroot", work], [], signal);
    transfer.stdout.resume();
    // A source that stalls must not delay an abort, or the report of a failure.
    const sourceFailure = Promise.withResolvers<never>();
    const written = pipeline(this.#whileRoom(stream, sourceFailure.reject), transfer.stdin).catch(() => {});
    const failure = await Promise.race([sourceFailure.promise, transfer.ended]);
    transfer.signal.throwIfAborted();
    if (failure !== undefined) throw failure;
    await written;
  }

  /** A write that the host's disk cannot take would make the image read-only, so a copy stops before that. */
  async *#whileRoom(stream: AsyncIterable<Uint8Array>, onFailure: (error: unknown) => void): AsyncGenerator<Uint8Array> {
    let roomBytes = 0;
    try {
      for await (const chunk of stream) {
        if (roomBytes < chunk.length) {
          const { freeBytes, isLimitedByHost } = await this.space.measure();
          if (isLimitedByHost && freeBytes < ROOM_STEP_BYTES) await checkFreeSpace(dirname(this.file), ROOM_STEP_BYTES);
          roomBytes = ROOM_STEP_BYTES;
        }
        roomBytes -= chunk.length;
        yield chunk;
      }
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EPIPE") onFailure(error);
    }
  }

  #startTransfer(
    args: readonly string[],
    snapshots: Transfer["snapshots"],
    given: AbortSignal,
  ): btrfs.BtrfsProcess & AsyncDisposable & { signal: AbortSignal } {
    const controller = new AbortController();
    const signal = AbortSignal.any([given, controller.signal]);
    const child = btrfs.startBtrfs(args, signal);
    const transfer = { snapshots, controller, ended: child.ended };
    this.#transfers.add(transfer);
    void child.ended.then(() => this.#transfers.delete(transfer));
    return { ...child, signal, [Symbol.asyncDispose]: () => this.#endTransfers((each) => each === transfer, "the transfer has ended") };
  }

  async #endTransfers(isAffected: (transfer: Transfer) => boolean, reason: string): Promise<void> {
    const affected = [...this.#transfers].filter(isAffected);
    for (const { controller } of affected) controller.abort(new MesarchError("unavailable", reason));
    await Promise.all(affected.map(({ ended }) => ended));
  }
}

/** Root will mount and read these entries, so none may be a link that leads out of the image. */
async function checkReceived(work: string): Promise<void> {
  const [subvolume, ...others] = await readdir(work, { withFileTypes: true });
  if (subvolume?.name === FILES && subvolume.isDirectory() && others.length === 0) {
    const entries = await readdir(join(work, FILES), { withFileTypes: true });
    if (entries.every((entry) => (entry.name.includes(".") ? entry.isFile() : entry.isDirectory()))) return;
  }
  throw new MesarchError("invalid", "the stream is not the snapshot of a volume set");
}
