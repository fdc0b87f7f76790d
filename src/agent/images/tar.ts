/** Indexes the files in a tar archive. Supports the parts of the ustar, GNU and pax formats that image tools use. */
import { posix } from "node:path";
import { MesarchError } from "../../util/base/errors.ts";

export interface Entry {
  readonly offset: number;
  readonly size: number;
}

const BLOCK = 512;
/** An image has only a few files for each layer. */
const MAX_ENTRIES = 100_000;
const MAX_NAME_BYTES = 64 * 1024;

/** Returns the entries by path, with links resolved to their targets. Rejects with `invalid` if the file is not a tar archive. */
export async function readIndex(readAt: (offset: number, length: number) => Promise<Buffer>): Promise<ReadonlyMap<string, Entry>> {
  const entries = new Map<string, Entry>();
  const links = new Map<string, string>();
  /** Attributes from pax and GNU extended headers, which apply to the next entry. */
  let extended: { path?: string; linkpath?: string; size?: string } = {};
  let count = 0;
  for (let at = 0; ;) {
    const header = await readAt(at, BLOCK);
    if (header.length < BLOCK && at === 0) throw invalidArchive(header);
    if (header.length < BLOCK || header.every((byte) => byte === 0)) break;
    if (!isHeader(header) || (count += 1) > MAX_ENTRIES) throw invalidArchive(header);
    const size = extended.size === undefined ? numberIn(header, 124, 12) : Number(extended.size);
    const offset = at + BLOCK;
    at = offset + Math.ceil(size / BLOCK) * BLOCK;
    if (!Number.isSafeInteger(at) || at < offset) throw invalidArchive(header);
    const type = String.fromCharCode(header[156]!);
    if ("xLK".includes(type)) {
      if (size > MAX_NAME_BYTES) throw invalidArchive(header);
      const text = await readAt(offset, size);
      extended = type === "x" ? { ...extended, ...attributes(text) } : { ...extended, [type === "L" ? "path" : "linkpath"]: textIn(text, 0, size) };
      continue;
    }
    const prefix = textIn(header, 257, 8).startsWith("ustar") && header[263] === 0x30 ? textIn(header, 345, 155) : "";
    const name = posix.normalize(extended.path ?? posix.join(prefix, textIn(header, 0, 100)));
    const target = extended.linkpath ?? textIn(header, 157, 100);
    if (type === "0" || type === "\0") entries.set(name, { offset, size });
    else if (type === "1") links.set(name, posix.normalize(target));
    else if (type === "2") links.set(name, posix.join(posix.dirname(name), target));
    extended = {};
  }
  for (const [name, target] of links) {
    const entry = entries.get(target);
    if (entry !== undefined) entries.set(name, entry);
  }
  return entries;
}

function isHeader(header: Buffer): boolean {
  const sum = header.reduce((total, byte, at) => total + (at >= 148 && at < 156 ? 0x20 : byte), 0);
  return sum === numberIn(header, 148, 8);
}

/** Parses a numeric field, which is octal, or binary if the value is too large for that. */
function numberIn(header: Buffer, start: number, length: number): number {
  if (header[start]! >= 0x80) return Number(header.readBigUInt64BE(start + length - 8));
  return parseInt(textIn(header, start, length).trim() || "0", 8);
}

function textIn(bytes: Buffer, start: number, length: number): string {
  const end = bytes.indexOf(0, start);
  return bytes.toString("utf8", start, end === -1 ? start + length : Math.min(end, start + length));
}

/** Parses pax records of the form `length name=value`. The length is in bytes and covers the whole line. */
function attributes(text: Buffer): Record<string, string> {
  const found: Record<string, string> = {};
  for (let at = 0; at < text.length;) {
    const length = parseInt(text.toString("latin1", at, at + 20), 10);
    if (!(length > 0)) break;
    const [, name, value] = /^\d+ ([^=]+)=(.*)\n$/s.exec(text.toString("utf8", at, at + length)) ?? [];
    if (name !== undefined && value !== undefined) found[name] = value;
    at += length;
  }
  return found;
}

function invalidArchive(header: Buffer): MesarchError {
  const isCompressed = [
    [0x1f, 0x8b],
    [0x28, 0xb5],
    [0xfd, 0x37],
    [0x42, 0x5a],
  ].some(([first, second]) => header[0] === first && header[1] === second);
  if (isCompressed)
    return new MesarchError("invalid", "it is compressed", {
      remedy: "Decompress it first, for example with gunzip: the layers may be compressed, but not the archive itself.",
    });
  return new MesarchError("invalid", "it is not a tar file, or it is damaged");
}
