import { LogChunk } from "./gen/mesarch/v1/agent_operator.ts";
import { Writer } from "./protobuf/writer.ts";

/** Field 1, with a length. */
const DATA_TAG = 10;
const NO_DATA = new Uint8Array();

/**
 * Copies the data only once. The generated encoder allocates five times its size, and the full collections that those buffers cause
 * were the largest cost of serving a log.
 */
export function encodeLogChunk(chunk: LogChunk): Buffer {
  const header = new Writer().uint32(DATA_TAG).uint32(chunk.data.length).finish();
  return Buffer.concat([header, chunk.data, LogChunk.encode({ ...chunk, data: NO_DATA }).finish()]);
}
