/** Checks for free disk space. */
import type { StatsFs } from "node:fs";
import { statfs } from "node:fs/promises";
import { MesarchError } from "../../util/base/errors.ts";

/** The smaller of these two amounts is kept free for the tasks that are already running. */
const RESERVED_FRACTION = 0.01;
const RESERVED_BYTES = 1024 ** 3;
/** The agent releases this much of its reserve on a full disk. It is not for images or downloads, except on a very small disk. */
export const WORKING_ROOM_BYTES = 128 * 1024 ** 2;
const SMALL_DISK_BYTES = 3 * 1024 ** 3;

export class NoSpaceError extends MesarchError {
  /** The additional free bytes that the request needs. */
  readonly missingBytes: number;

  constructor(message: string, missingBytes: number) {
    super("exhausted", message, { remedy: "Make room on the agent's host." });
    this.missingBytes = missingBytes;
  }
}

/** Rejects with a `NoSpaceError` if the directory's file system is almost full, or would be after writing `bytes`. */
export async function checkFreeSpace(directory: string, bytes = 0): Promise<void> {
  const missingBytes = bytes - usableBytes(await statfs(directory));
  if (missingBytes <= 0) return;
  const why = bytes === 0 ? "is almost full" : `has no room for ${Math.ceil(bytes / 1024 ** 2)} MiB more`;
  throw new NoSpaceError(`the disk of ${directory} ${why}`, missingBytes);
}

/** Returns the free bytes beyond the reserve, which is negative if the file system is almost full. */
export function usableBytes({ bavail, blocks, bsize }: StatsFs): number {
  const total = blocks * bsize;
  return bavail * bsize - Math.max(total < SMALL_DISK_BYTES ? 0 : WORKING_ROOM_BYTES, Math.min(RESERVED_BYTES, RESERVED_FRACTION * total));
}

/** Returns the free fraction of blocks or of inodes, whichever is lower. Inodes count only where their number is fixed. */
export function freeFraction({ bavail, blocks, ffree, files }: Pick<StatsFs, "bavail" | "blocks" | "ffree" | "files">): number {
  return Math.min(blocks === 0 ? 1 : bavail / blocks, files === 0 ? 1 : ffree / files);
}
