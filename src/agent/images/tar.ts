/** Indexes the files in a tar archive. Supports the parts of the ustar, GNU and pax formats that image tools use. */
import { posix } from "node:path";
import { Header, type HeaderData, Pax } from "tar";
import { MesarchError } from "../../util/base/errors.ts";

export interface Entry {
  readonly offset: number;
  readonly size: number;
}

type Attributes = Pick<HeaderData, "path" | "linkpath" | "size">;

const EXTENDED_HEADERS: readonly Header["type"][] = ["ExtendedHeader", "NextFileHasLongPath", "NextFileHasLongLinkpath"];
const BLOCK = 512;
/** An image has only a few files for each layer. */
const MAX_ENTRIES = 100_000;
const MAX_NAME_BYTES = 64 * 1024;

/** Returns the entries by path, with links resolved to their targets. Rejects with `invalid` if the file is not a tar archive. */
export async function readIndex(readAt: (offset: number, length: number) => Promise<Buffer>): Promise<ReadonlyMap<string, Entry>> {
  const entries = new Map<string, Entry>();
  const links = new Map<string, string>();
  /** Attributes from pax and GNU extended headers, which apply to the next entry. */
  let extended: Attributes = {};
  let count = 0;
  for (let at = 0; ;) {
    const block = await readAt(at, BLOCK);
    if (block.length < BLOCK && at === 0) throw invalidArchive(block);
    if (block.length < BLOCK || block.every((byte) => byte === 0)) break;
    const { cksumValid, type, size, path = "", linkpath = "" } = parsed(block, () => new Header(block, 0, extended));
    if (!cksumValid || size === undefined || (count += 1) > MAX_ENTRIES) throw invalidArchive(block);
    const offset = at + BLOCK;
    at = offset + Math.ceil(size / BLOCK) * BLOCK;
    if (!Number.isSafeInteger(at)) throw invalidArchive(block);
    if (EXTENDED_HEADERS.includes(type)) {
      if (size > MAX_NAME_BYTES) throw invalidArchive(block);
      const content = await readAt(offset, size);
      extended = parsed(block, () => attributesOf(type, content, extended));
      continue;
    }
    const name = posix.normalize(path);
    const target = extended.linkpath ?? linkpath;
    if (type === "File") entries.set(name, { offset, size });
    else if (type === "Link") links.set(name, posix.normalize(target));
    else if (type === "SymbolicLink") links.set(name, posix.join(posix.dirname(name), target));
    extended = {};
  }
  for (const [name, target] of links) {
    const entry = entries.get(target);
    if (entry !== undefined) entries.set(name, entry);
  }
  return entries;
}

/** Returns the attributes of an extended header that matter for the index. */
function attributesOf(type: Header["type"], content: Buffer, earlier: Attributes): Attributes {
  if (type !== "ExtendedHeader") return { ...earlier, [type === "NextFileHasLongPath" ? "path" : "linkpath"]: content.toString().split("\0", 1)[0] };
  const { path = earlier.path, linkpath = earlier.linkpath, size = earlier.size } = Pax.parseBytes(content);
  return { path, linkpath, size };
}

/** The package throws plain errors for malformed numbers and records. */
function parsed<T>(block: Buffer, parse: () => T): T {
  try {
    return parse();
  } catch {
    throw invalidArchive(block);
  }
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
