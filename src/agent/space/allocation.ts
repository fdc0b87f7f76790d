/** Allocates disk blocks in advance. Node has no fallocate(2), so this runs util-linux's program. */
import { constants } from "node:fs";
import { type FileHandle, open, stat } from "node:fs/promises";
import { join } from "node:path";
import { runProgram, TOOL_TIMEOUT_MS } from "../../util/programs/run-program.ts";

/** How far etcd's database can grow on a full disk. It is renewed when half of it is used. */
export const ETCD_GROWTH_BYTES = 256 * 1024 ** 2;

export const etcdDatabaseIn = (dataDirectory: string): string => join(dataDirectory, "member/snap/db");

/** Returns 0 if the file does not exist. */
export async function sizeOf(path: string): Promise<number> {
  return (await stat(path).catch(ignoreMissing))?.size ?? 0;
}

/** Creates the file if necessary. When this resolves, other files can use the blocks that it has freed. */
export async function resizeAllocated(path: string, bytes: number): Promise<void> {
  await using file = await open(path, constants.O_RDWR | constants.O_CREAT | constants.O_NOFOLLOW, 0o600);
  await (bytes > (await file.stat()).size ? allocate(file, bytes) : file.truncate(bytes));
  await file.sync();
}

/**
 * Gives etcd's database blocks beyond its end, which no other file can take. Its size and content stay as they are, so etcd may be
 * running. A defragmentation replaces the file, and a restart of etcd can truncate it, so call this regularly.
 */
export async function allocateEtcdDatabase(dataDirectory: string, availableBytes: number): Promise<void> {
  const flags = constants.O_RDWR | constants.O_NOFOLLOW | constants.O_NONBLOCK;
  await using file = await open(etcdDatabaseIn(dataDirectory), flags).catch(ignoreMissing);
  if (file === undefined) return;
  const { size, blocks } = await file.stat();
  const missingBytes = size + ETCD_GROWTH_BYTES - blocks * 512;
  if (missingBytes > ETCD_GROWTH_BYTES / 2 && missingBytes <= availableBytes) await allocate(file, size + ETCD_GROWTH_BYTES, "--keep-size");
}

async function allocate({ fd }: FileHandle, bytes: number, ...flags: readonly string[]): Promise<void> {
  await runProgram("fallocate", [...flags, "--length", String(bytes), "/proc/self/fd/3"], { descriptor: fd, timeoutMs: TOOL_TIMEOUT_MS });
}

function ignoreMissing(error: NodeJS.ErrnoException): undefined {
  if (error.code !== "ENOENT") throw error;
  return undefined;
}
