import { randomBytes } from "node:crypto";
import { open, rm } from "node:fs/promises";

const SIZE = 1024 * 1024;
const CHUNK = 64 * 1024;

/**
 * Room kept back for what must be written when the disk is full. File systems that overwrite in place never need it; those that
 * copy on write, such as btrfs, take new room for each write, and free the old one later.
 */
export class Reserve {
  readonly #path: string;

  constructor(path: string) {
    this.#path = path;
  }

  /** Makes it as large as there is room for, if it is not whole. Never rejects. */
  async keep(): Promise<void> {
    try {
      await using file = await open(this.#path, "a", 0o600);
      // No file system can make random bytes smaller.
      for (let { size } = await file.stat(); size < SIZE; size += CHUNK) await file.writeFile(randomBytes(CHUNK));
      await file.sync();
    } catch {
      // What fitted is kept.
    }
  }

  /** Does it. Where there is no room for that the reserve is given up, and it is done again. Rejects as `write` does. */
  async spend(write: () => Promise<void>): Promise<void> {
    try {
      await write();
    } catch (error) {
      if (!isFull(error)) throw error;
      await rm(this.#path, { force: true });
      await write();
      await this.keep();
    }
  }
}

export function isFull(error: unknown): boolean {
  const { code } = error as NodeJS.ErrnoException;
  return code === "ENOSPC" || code === "EDQUOT";
}
