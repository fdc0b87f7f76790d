/** Reads the files that users name. Such a path may lead to a disk image or to an endless device. */
import { closeSync, createReadStream, openSync, readSync } from "node:fs";
import { formatBytes } from "../base/units.ts";

/** Enough for the ACLs or passwords of 10,000 teams, or a schedule for 50,000 hosts. A system's bundle of certificates has 0.2 MiB. */
const MAX_SETTINGS_BYTES = 8 * 1024 * 1024;
const CHUNK_BYTES = 64 * 1024;

/** Also reads a pipe. Rejects with an error for `fileTrouble` as soon as the content exceeds `maxBytes`. */
export async function readBounded(path: string, maxBytes: number = MAX_SETTINGS_BYTES): Promise<Buffer> {
  // The end is inclusive, so a longer file gives one byte too many.
  const bytes = Buffer.concat(await Array.fromAsync<Buffer>(createReadStream(path, { end: maxBytes })));
  if (bytes.length > maxBytes) throw tooLarge(maxBytes);
  return bytes;
}

export function readBoundedSync(path: string, maxBytes: number = MAX_SETTINGS_BYTES): Buffer {
  const file = openSync(path, "r");
  try {
    const chunks: Buffer[] = [];
    const buffer = Buffer.allocUnsafe(CHUNK_BYTES);
    for (let total = 0; total <= maxBytes;) {
      const length = readSync(file, buffer);
      if (length === 0) return Buffer.concat(chunks);
      chunks.push(Buffer.copyBytesFrom(buffer, 0, length));
      total += length;
    }
    throw tooLarge(maxBytes);
  } finally {
    closeSync(file);
  }
}

function tooLarge(maxBytes: number): Error {
  return new Error(`it is larger than ${formatBytes(maxBytes)}`);
}
