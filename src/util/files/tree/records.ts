/**
 * The stream in which a file or a directory travels between `mesarch service cp` and a task. A record is a byte for its kind, a
 * 32-bit length, and either a message in JSON or a part of a file's content. A directory with one file is:
 *
 *     directory, file "a.txt", content, content, end, end
 *
 * A name is a single path component, so the stream cannot express a path that leaves the destination. A receiver in a task
 * confirms with one content record, which has the path of the copy.
 */
import { type ErrorCode, errorTable, MesarchError } from "../../base/errors.ts";

export type TreeMessage =
  | { readonly type: "directory"; readonly name: string; readonly mode: number }
  | { readonly type: "file"; readonly name: string; readonly mode: number; readonly modifiedMs: number; readonly size: number }
  | { readonly type: "link"; readonly name: string; readonly target: string }
  /** Ends a file or a directory. */
  | { readonly type: "end" }
  /** An entry that is not sent. It is no error if the entry is of a kind that is never copied. */
  | { readonly type: "omitted"; readonly message: string; readonly isError: boolean }
  | { readonly type: "failed"; readonly code: ErrorCode; readonly message: string };

export type TreeRecord = TreeMessage | { readonly type: "content"; readonly data: Uint8Array };

/** The sender may overwrite the content of a record once the promise has settled. */
export type WriteRecord = (record: TreeRecord) => Promise<void>;
/** The content of a record is valid until the next call. Rejects if the stream ends, is invalid or reports a failure. */
export type ReadRecord = () => Promise<TreeRecord>;

export const MAX_RECORD_BYTES: number = 256 * 1024;
export const MAX_DEPTH = 200;
const HEADER_BYTES = 5;
const [MESSAGE, CONTENT] = [0, 1];

const FIELDS: Readonly<Record<TreeMessage["type"], Readonly<Record<string, "string" | "number" | "boolean">>>> = {
  directory: { name: "string", mode: "number" },
  file: { name: "string", mode: "number", modifiedMs: "number", size: "number" },
  link: { name: "string", target: "string" },
  end: {},
  omitted: { message: "string", isError: "boolean" },
  failed: { code: "string", message: "string" },
};

/** Returns the header and the payload. The content is not copied. */
export function encodeTreeRecord(record: TreeRecord): Uint8Array[] {
  const payload = record.type === "content" ? record.data : Buffer.from(JSON.stringify(record));
  const header = Buffer.alloc(HEADER_BYTES);
  header.writeUInt8(record.type === "content" ? CONTENT : MESSAGE);
  header.writeUInt32BE(payload.length, 1);
  return [header, payload];
}

/** `read` fills the start of its argument and returns the number of bytes, or 0 at the end of the stream. */
export function recordReader(read: (into: Buffer) => Promise<number>): ReadRecord {
  const buffer = Buffer.alloc(MAX_RECORD_BYTES);
  const take = async (length: number): Promise<Buffer> => {
    if (length > buffer.length) throw invalidStream();
    for (let filled = 0; filled < length;) {
      const count = await read(buffer.subarray(filled, length));
      if (count === 0) throw new MesarchError("unavailable", "the copy was interrupted");
      filled += count;
    }
    return buffer.subarray(0, length);
  };
  return async () => {
    const header = await take(HEADER_BYTES);
    const kind = header.readUInt8();
    const data = await take(header.readUInt32BE(1));
    if (kind === CONTENT) return { type: "content", data };
    const message = parseMessage(data.toString());
    if (message === undefined) throw invalidStream();
    if (message.type !== "failed") return message;
    throw new MesarchError(Object.hasOwn(errorTable, message.code) ? message.code : "internal", message.message);
  };
}

/** Like `recordReader`, for a stream of chunks. */
export function recordsIn(chunks: AsyncIterable<Uint8Array>): ReadRecord {
  const iterator = chunks[Symbol.asyncIterator]();
  let rest: Uint8Array = new Uint8Array();
  return recordReader(async (into) => {
    while (rest.length === 0) {
      const next = await iterator.next();
      if (next.done === true) return 0;
      rest = next.value;
    }
    const part = rest.subarray(0, into.length);
    into.set(part);
    rest = rest.subarray(part.length);
    return part.length;
  });
}

export function invalidStream(): MesarchError {
  return new MesarchError("invalid", "the other end of the copy sent invalid data");
}

function parseMessage(text: string): TreeMessage | undefined {
  try {
    const message = JSON.parse(text) as TreeMessage & Readonly<Record<string, unknown>>;
    const isValid = Object.hasOwn(FIELDS, message.type) && Object.entries(FIELDS[message.type]).every(([key, type]) => typeof message[key] === type);
    return isValid ? message : undefined;
  } catch {
    return undefined;
  }
}
