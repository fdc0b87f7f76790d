/**
 * Reads the bytes of one log by position, and knows which of them are lost. The task can create, resize and delete every file in its
 * sandbox, so positions and losses come from the agent's own record of its rotations:
 *
 *     record     parts: [ 0..10 ][ 10..21 ][ 21..33 ]   begin: 33
 *     sandbox              gone   stdout.2  stdout.1    stdout
 *
 * | the sandbox has                                           | then                                                    |
 * | --------------------------------------------------------- | ------------------------------------------------------- |
 * | no file of a part's size                                  | the part is lost, and its written bytes are counted     |
 * | a file or a `.stdout.begin` that no rotation has made     | it is ignored                                           |
 * | a hole                                                    | it is skipped, and is no loss                           |
 * | at the agent's start, rotations that the record lacks     | their files are read, and a gap before them is no loss  |
 *
 * The record lacks rotations after a crash, and if the export was off.
 */
import type { FileHandle } from "node:fs/promises";
import { MesarchError } from "../../../util/base/errors.ts";
import { findHoles, SECTOR_BYTES, writtenBytes } from "../../util/file-holes.ts";
import { inTurn, type LogPart, movedParts } from "../../util/log-parts.ts";
import { openLog } from "../sandbox-logs.ts";

export interface RotatedPart extends Pick<LogPart, "begin" | "size"> {
  /** Its size without holes. */
  readonly writtenBytes: number;
}

export interface Rotations {
  /** The position at which the current file begins. */
  begin: number;
  /** The parts that have not been exported yet, oldest first. */
  parts: RotatedPart[];
}

export interface Chunk {
  /** It is empty at the end of the log, and after a hole. */
  readonly data: Buffer;
  /** The position of `data`. It differs from the requested one after a loss or a hole, and if the task has emptied its log. */
  readonly offset: number;
  /** The position at which the log ends. */
  readonly end: number;
  /** The number of written bytes that were skipped because they have been deleted. */
  readonly lostBytes: number;
}

const CHUNK_BYTES = 64 * 1024;
/** One more than `--task-log-files` may keep. */
const MAX_PARTS = 101;
const ZERO_SECTOR = Buffer.alloc(SECTOR_BYTES);

export class LogFiles {
  readonly rotations: Rotations;
  readonly #path: string;
  readonly #hasRecord: boolean;
  #isComplete: boolean;

  /** `isComplete`: the log has had no other rotations than these. */
  constructor(path: string, rotations: Rotations | undefined, isComplete: boolean) {
    this.#path = path;
    this.rotations = rotations ?? { begin: 0, parts: [] };
    this.#hasRecord = rotations !== undefined;
    this.#isComplete = isComplete;
  }

  /** Finds the rotations that the record lacks. Call it soon after the start, because losses are not counted until then. Never rejects. */
  async catchUp(): Promise<void> {
    if (!this.#isComplete) await inTurn(() => this.#complete()).catch(() => {});
  }

  /** Call it within the rotation's turn. An incomplete record finds this rotation later, with the others. */
  addRotation(size: number, written: number): void {
    if (!this.#isComplete) return;
    const { parts, begin } = this.rotations;
    parts.push({ begin, size, writtenBytes: written });
    this.rotations.begin += size;
    while (parts.length > MAX_PARTS) parts.splice(0, 2, joined(parts[0]!, parts[1]!));
  }

  forgetBefore(position: number): void {
    this.rotations.parts = this.rotations.parts.filter((part) => endOf(part) > position);
  }

  /** Without a log, its parts count as lost, and then the result is undefined. Rejects as `findHoles` does. */
  read(position: number): Promise<Chunk | undefined> {
    return inTurn(async () => {
      await this.#complete();
      await using log = await openOwnLog(this.#path);
      const { begin, parts } = this.rotations;
      if (log === undefined) {
        return position < begin ? { data: Buffer.alloc(0), offset: begin, end: begin, lostBytes: totalAfter(parts, position) } : undefined;
      }
      const end = begin + (await log.stat()).size;
      const paths = position < begin ? pathsOf(parts, (await movedParts(this.#path)).parts) : undefined;
      let lostBytes = 0;
      for (const part of parts.filter((each) => endOf(each) > position)) {
        await using file = await openOwnLog(paths?.get(part));
        if (file !== undefined) return { ...(await readData(file, part.begin, Math.max(position, part.begin), endOf(part))), end, lostBytes };
        lostBytes += bytesAfter(part, position);
      }
      const isEmptied = position > end;
      return { ...(await readData(log, begin, isEmptied ? begin : Math.max(position, begin), end)), end, lostBytes };
    });
  }

  /** Returns the number of written bytes from `position` on. Rejects with a system error. */
  bytesFrom(position: number): Promise<number> {
    return inTurn(async () => {
      await this.#complete();
      await using log = await openOwnLog(this.#path);
      const { begin, parts } = this.rotations;
      const current = log === undefined ? [] : [await partOf(log, begin)];
      return totalAfter([...parts, ...current], position);
    });
  }

  async #complete(): Promise<void> {
    if (this.#isComplete) return;
    const { parts, end } = await movedParts(this.#path);
    for (const { path, begin } of parts) {
      await using file = begin < this.rotations.begin ? undefined : await openOwnLog(path);
      if (file === undefined) continue;
      const part = await partOf(file, begin);
      this.rotations.parts.push(part);
      this.rotations.begin = endOf(part);
    }
    // The rotated files may have been deleted. A position of 0.8.0 and the times of lines still count their bytes.
    if (!this.#hasRecord) this.rotations.begin = Math.max(this.rotations.begin, end);
    this.#isComplete = true;
  }
}

/** Pairs parts with the files of their size, newest first. A failed rotation or the task may have put other files between them. */
function pathsOf(parts: readonly RotatedPart[], files: readonly LogPart[]): Map<RotatedPart, string> {
  const paths = new Map<RotatedPart, string>();
  let older = files;
  for (const part of parts.toReversed()) {
    const index = older.findLastIndex(({ size }) => size === part.size);
    if (index < 0) continue;
    paths.set(part, older[index]!.path);
    older = older.slice(0, index);
  }
  return paths;
}

/** `begin` is the position of the file's first byte. The zeros that pad the blocks beside a hole belong to the hole. */
async function readData(file: FileHandle, begin: number, position: number, end: number): Promise<Pick<Chunk, "data" | "offset">> {
  const readAt = async (offset: number): Promise<Buffer> => {
    const length = Math.max(Math.min(CHUNK_BYTES, end - begin - offset), 0);
    const { bytesRead, buffer } = await file.read(Buffer.allocUnsafe(length), 0, length, offset);
    return buffer.subarray(0, bytesRead);
  };
  const offset = position - begin;
  const data = await readAt(offset);
  const [hole] = data.includes(ZERO_SECTOR) ? await findHoles(file, offset, 1) : [];
  if (hole === undefined || hole.begin > offset + data.length) return { data, offset: position };
  const length = data.subarray(0, hole.begin - offset).findLastIndex(isNotZero) + 1;
  if (length > 0) return { data: data.subarray(0, length), offset: position };
  const padding = Math.max((await readAt(hole.end)).findIndex(isNotZero), 0);
  return { data: Buffer.alloc(0), offset: Math.min(begin + hole.end + padding, end) };
}

/** A log that the task has replaced with a link or a pipe counts as missing. */
async function openOwnLog(path: string | undefined): Promise<FileHandle | undefined> {
  try {
    return path === undefined ? undefined : await openLog(path);
  } catch (error) {
    if (error instanceof MesarchError && error.code === "not_found") return undefined;
    throw error;
  }
}

async function partOf(file: FileHandle, begin: number): Promise<RotatedPart> {
  return { begin, size: (await file.stat()).size, writtenBytes: await writtenBytes(file) };
}

function joined(older: RotatedPart, newer: RotatedPart): RotatedPart {
  return { begin: older.begin, size: endOf(newer) - older.begin, writtenBytes: older.writtenBytes + newer.writtenBytes };
}

function bytesAfter(part: RotatedPart, position: number): number {
  return Math.min(Math.max(endOf(part) - position, 0), part.writtenBytes);
}

function totalAfter(parts: readonly RotatedPart[], position: number): number {
  return parts.reduce((sum, part) => sum + bytesAfter(part, position), 0);
}

function endOf({ begin, size }: RotatedPart): number {
  return begin + size;
}

function isNotZero(byte: number): boolean {
  return byte !== 0;
}
