/**
 * The latest agent processes of a work directory, and how many disk checks each has written (8.22). An outdated copy of the directory
 * lacks the end of that history. It is the content of the block that the disk check writes anyway, so it costs no further write.
 */
import { readFile } from "node:fs/promises";
import { crc32 } from "node:zlib";
import { type PastProcess, ProcessHistory } from "../../wire/gen/mesarch/v1/agents.ts";

/** They fit into one block. */
const MAX_PROCESSES = 64;
/** The length and the checksum of the message that follows. */
const HEADER_BYTES = 8;

export function encodeHistory(processes: readonly PastProcess[], blockBytes: number): Buffer {
  const message = ProcessHistory.encode({ processes: processes.slice(-MAX_PROCESSES) }).finish();
  const block = Buffer.alloc(blockBytes);
  block.writeUInt32LE(message.length, 0);
  block.writeUInt32LE(crc32(message), 4);
  block.set(message, HEADER_BYTES);
  return block;
}

/** The history is empty if the file is missing or torn, or if a release up to 0.6.0 has filled it with zeros. */
export async function readHistory(path: string): Promise<PastProcess[]> {
  const block = await readFile(path).catch(() => Buffer.alloc(0));
  if (block.length < HEADER_BYTES) return [];
  const message = block.subarray(HEADER_BYTES, HEADER_BYTES + block.readUInt32LE(0));
  return crc32(message) === block.readUInt32LE(4) ? ProcessHistory.decode(message).processes : [];
}
