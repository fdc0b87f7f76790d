/**
 * Finds the holes of a sparse file. A task can give its log any size without writing to it, and reading such a log would never end.
 * Node has no `lseek`, so Perl makes the calls. Every Debian system has it, and it runs only for a file that may be sparse.
 */
import type { FileHandle } from "node:fs/promises";
import { runProgram, TOOL_TIMEOUT_MS } from "../../util/programs/run-program.ts";

export interface Hole {
  readonly begin: number;
  readonly end: number;
}

/** The unit of `st_blocks`. No hole is smaller. */
export const SECTOR_BYTES = 512;

/** Without Perl, a file that lacks at most this much is read whole. It may only be compressed, or have a gap from a power cut. */
const MAX_UNSEEN_HOLE_BYTES = 64 * 1024 * 1024;

/** SEEK_DATA is 3, and SEEK_HOLE is 4. */
const LIST_HOLES = String.raw`
  open(my $file, "<&=3") or die $!;
  my ($end, $count, $size) = (@ARGV, -s $file);
  while ($count-- > 0 and my $begin = sysseek($file, $end, 4)) {
    last if $begin >= $size;
    $end = sysseek($file, $begin, 3) || $size;
    printf "%d %d\n", $begin, $end;
  }`;

/** Returns the first `maxCount` holes from `offset` on. Rejects as `runProgram` does, or with a system error. */
export async function findHoles(file: FileHandle, offset: number, maxCount: number): Promise<Hole[]> {
  const { size, blocks } = await file.stat();
  const missingBytes = size - blocks * SECTOR_BYTES;
  if (missingBytes <= 0) return [];
  const { stdout } = await runProgram("perl", ["-e", LIST_HOLES, String(offset), String(maxCount)], {
    descriptor: file.fd,
    timeoutMs: TOOL_TIMEOUT_MS,
  }).catch((error: unknown) => {
    if (missingBytes > MAX_UNSEEN_HOLE_BYTES) throw error;
    return { stdout: "" };
  });
  return Array.from(stdout.matchAll(/^(\d+) (\d+)$/gm), ([, begin, end]) => ({ begin: Number(begin), end: Number(end) }));
}

/** Returns the size of a file without its holes, exact to a block for each. A compressed file also has fewer blocks than its size needs. */
export async function writtenBytes(file: FileHandle): Promise<number> {
  const { size, blocks } = await file.stat();
  const holes = await findHoles(file, 0, 1).catch(() => undefined);
  return holes?.length === 0 ? size : Math.min(size, blocks * SECTOR_BYTES);
}
