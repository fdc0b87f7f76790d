/** Atomic file replacement: a reader sees either the old content or the new content, never a partial write. */
import { renameSync, rmSync, writeFileSync } from "node:fs";
import { open, readdir, rename, rm, stat, writeFile } from "node:fs/promises";
import { basename, dirname, join } from "node:path";

export interface ReplaceOptions {
  /** The file's permission bits, which it has from the moment it appears. By default the umask decides. */
  readonly mode?: number;
  /** Whether the new content must survive a power loss. Default false. */
  readonly isDurable?: boolean;
}

/** A temporary file older than this is assumed to have lost its writer. */
const ABANDONED_AFTER_MS = 3_600_000;

let temporaryCount = 0;

/** Rejects with a system error. The file is then unchanged, unless only the final directory sync failed. */
export async function replaceFile(
  path: string,
  content: string | Uint8Array | AsyncIterable<string>,
  { mode, isDurable = false }: ReplaceOptions = {},
): Promise<void> {
  const temporary = temporaryPath(path);
  try {
    await write(temporary, content, { mode, isDurable });
    await rename(temporary, path);
  } catch (error) {
    await rm(temporary, { force: true }).catch(() => {});
    throw error;
  }
  if (!isDurable) return;
  await syncDirectory(dirname(path));
  await removeAbandoned(path).catch(() => {});
}

async function write(
  path: string,
  content: string | Uint8Array | AsyncIterable<string>,
  { mode, isDurable }: { readonly mode: number | undefined; readonly isDurable: boolean },
): Promise<void> {
  await using file = await open(path, "w", mode);
  // The umask may have removed bits that another user needs.
  if (mode !== undefined && (mode & 0o077) !== 0) await file.chmod(mode);
  await writeFile(file, content);
  if (isDurable) await file.sync();
}

/** Removes temporary files left by writers that crashed, because they may contain a key. */
async function removeAbandoned(path: string): Promise<void> {
  const directory = dirname(path);
  const start = `${basename(path)}.`;
  for (const name of await readdir(directory)) {
    if (!name.startsWith(start) || !/^\d+\.\d+$/.test(name.slice(start.length))) continue;
    const temporary = join(directory, name);
    if (Date.now() - (await stat(temporary)).mtimeMs > ABANDONED_AFTER_MS) await rm(temporary, { force: true });
  }
}

/** A synchronous `replaceFile`. Throws a system error. */
export function replaceFileSync(path: string, content: string): void {
  const temporary = temporaryPath(path);
  try {
    writeFileSync(temporary, content);
    renameSync(temporary, path);
  } catch (error) {
    try {
      rmSync(temporary, { force: true });
    } catch {
      // The original error is more informative.
    }
    throw error;
  }
}

/** Makes the directory's entries durable. */
export async function syncDirectory(path: string): Promise<void> {
  await using directory = await open(path, "r");
  await directory.sync();
}

/** The name is unique, because this process or another may write the same file concurrently. */
function temporaryPath(path: string): string {
  return `${path}.${process.pid}.${(temporaryCount += 1)}`;
}
