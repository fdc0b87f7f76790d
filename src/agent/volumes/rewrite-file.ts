/** Replaces a small file atomically and durably, and needs no free block for that: the previous version is kept, and overwritten next time. */
import { constants } from "node:fs";
import { link, open, rename, rm } from "node:fs/promises";
import { dirname } from "node:path";
import { syncDirectory } from "../../util/files/replace-file.ts";

/** The file must exist. Rejects with a system error. The file is then unchanged, or has the new content. One call at a time. */
export async function rewriteFile(path: string, text: string): Promise<void> {
  const [spare, previous] = sparesOf(path);
  {
    await using file = await open(spare, constants.O_WRONLY | constants.O_CREAT, 0o600);
    await file.writeFile(text);
    await file.truncate(Buffer.byteLength(text));
    await file.sync();
  }
  await rm(previous, { force: true });
  await link(path, previous);
  await rename(spare, path);
  // Until this is durable, a power loss could bring the previous version back, so it must not be overwritten.
  await syncDirectory(dirname(path));
  await rename(previous, spare);
}

/** The other files that `rewriteFile` may leave. */
export function sparesOf(path: string): [spare: string, previous: string] {
  return [`${path}.spare`, `${path}.previous`];
}
