/** How much room a disk has left for whom. */
import type { StatsFs } from "node:fs";
import { statfs } from "node:fs/promises";
import { MesarchError } from "../base/errors.ts";

/** While a disk has less room than either of them, nothing is brought to it: the tasks that run need some, too. */
const SPARED_SHARE = 0.01;
const SPARED_BYTES = 1024 ** 3;

export class NoRoomError extends MesarchError {
  /** The request would succeed with so many more free bytes. */
  readonly missingBytes: number;

  constructor(message: string, missingBytes: number) {
    super("exhausted", message, { remedy: "Make room on the agent's host." });
    this.missingBytes = missingBytes;
  }
}

/** Rejects with a `NoRoomError` if the disk of this directory has hardly any room left, or would have once so many bytes are taken. */
export async function checkRoom(directory: string, bytes = 0): Promise<void> {
  const { bavail, blocks, bsize } = await statfs(directory);
  const missingBytes = bytes + Math.min(SPARED_BYTES, SPARED_SHARE * blocks * bsize) - bavail * bsize;
  if (missingBytes <= 0) return;
  const why = bytes === 0 ? "is almost full" : `has no room for ${Math.ceil(bytes / 1024 ** 2)} MiB more`;
  throw new NoRoomError(`the disk of ${directory} ${why}`, missingBytes);
}

/** Share that is free of what there is least of: room, or inodes where their number is fixed. */
export function scarcest({ bavail, blocks, ffree, files }: Pick<StatsFs, "bavail" | "blocks" | "ffree" | "files">): number {
  return Math.min(blocks === 0 ? 1 : bavail / blocks, files === 0 ? 1 : ffree / files);
}
