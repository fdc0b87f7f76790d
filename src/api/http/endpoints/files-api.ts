/** The `/files/…` endpoints, which expose selected files of a master or an agent (Mesos 14.1). */
import type { OpenedFile, VirtualFiles } from "../../../core/interfaces/virtual-files.ts";
import type { FileInfo } from "../../../wire/gen/mesos/v1/mesos.ts";
import { double, quote } from "../../../wire/json/index.ts";
import type { Exchange } from "../exchange.ts";
import { sendJson, array, object } from "../legacy/json.ts";
import { HttpError } from "../http-error.ts";

type FileHandler = (exchange: Exchange, files: VirtualFiles) => void | Promise<void>;

export const fileRoutes: readonly { readonly path: string; readonly answer: FileHandler }[] = [
  { path: "/files/browse", answer: browse },
  { path: "/files/read", answer: read },
  { path: "/files/download", answer: download },
  { path: "/files/debug", answer: (exchange, { paths }) => sendJson(exchange, object([...paths].map(([path, real]) => [path, quote(real)]))) },
];

async function browse(exchange: Exchange, files: VirtualFiles): Promise<void> {
  exchange.claimFile();
  sendJson(exchange, array(await files.list(pathIn(exchange)), fileJson));
}

async function read(exchange: Exchange, files: VirtualFiles): Promise<void> {
  const path = pathIn(exchange);
  exchange.claimFile();
  const [offset, length] = [numberIn(exchange, "offset"), numberIn(exchange, "length")];
  // A request without an offset returns only the file size.
  const isSizeQuery = offset === undefined;
  const { size, data } = await files.read(path, offset ?? 0, isSizeQuery ? 0 : length);
  const text = textOf(data, (offset ?? 0) + data.length >= size);
  sendJson(
    exchange,
    object([
      ["data", quote(text)],
      ["offset", String(isSizeQuery ? size : offset)],
    ]),
  );
}

async function download(exchange: Exchange, files: VirtualFiles): Promise<void> {
  const path = pathIn(exchange);
  exchange.claimFile();
  await using file = await files.open(path);
  const headers = {
    "Content-Type": "application/octet-stream",
    "Content-Length": String(file.size),
    "Content-Disposition": `attachment; filename=${fileName(path)}`,
    "X-Content-Type-Options": "nosniff",
  };
  await exchange.parts(headers, exchange.method === "HEAD" ? emptyBody() : contentOf(file));
}

async function* emptyBody(): AsyncGenerator<Uint8Array, void> {}

function contentOf(file: OpenedFile): AsyncIterable<Uint8Array> {
  return file.content();
}

/** Formats the file name for `Content-Disposition`, which cannot contain arbitrary characters. */
function fileName(path: string): string {
  const name = path.split("/").findLast((part) => part !== "") ?? "file";
  return /^[\w.+-]+$/.test(name) ? name : `"${name.replaceAll(/[^\w .+-]/g, "_")}"; filename*=UTF-8''${encodeURIComponent(name.toWellFormed())}`;
}

function pathIn({ target }: Exchange): string {
  const path = target.query.get("path");
  if (!path) throw new HttpError(400, "Expecting 'path=value' in query.\n");
  return path;
}

/** Returns undefined if the parameter is absent or -1. */
function numberIn({ target }: Exchange, name: "offset" | "length"): number | undefined {
  const text = target.query.get(name);
  if (text === null || text === "-1") return undefined;
  if (!/^\d{1,15}$/.test(text)) throw new HttpError(400, `Failed to parse ${name}: expected a number of bytes, or -1.\n`);
  return Number(text);
}

/** Clients advance by the byte length of the returned text, so an incomplete last UTF-8 character is left for the next read. */
function textOf(data: Uint8Array, isEnd: boolean): string {
  const bytes = Buffer.from(data.buffer, data.byteOffset, data.length);
  const completeBytes = completeUtf8Length(bytes);
  return bytes.toString("utf8", 0, completeBytes < bytes.length && (isEnd || completeBytes > 0) ? completeBytes : bytes.length);
}

/** Returns the offset of an incomplete UTF-8 character at the end, or the length if there is none. */
function completeUtf8Length(bytes: Uint8Array): number {
  for (let at = bytes.length - 1; at >= Math.max(0, bytes.length - 3); at -= 1) {
    const byte = bytes[at]!;
    if (byte < 0x80) break;
    if (byte < 0xc0) continue;
    const length = byte < 0xe0 ? 2 : byte < 0xf0 ? 3 : 4;
    return at + length > bytes.length ? at : bytes.length;
  }
  return bytes.length;
}

function fileJson({ path = "", nlink = 0, size = 0n, mtime, mode = 0, uid = "", gid = "" }: FileInfo): string {
  return object([
    ["gid", quote(gid)],
    ["mode", quote(modeText(mode))],
    ["mtime", double(Math.floor(Number(mtime?.nanoseconds ?? 0n) / 1e9))],
    ["nlink", String(nlink)],
    ["path", quote(path)],
    ["size", String(size)],
    ["uid", quote(uid)],
  ]);
}

/** File type letters, indexed by the upper four bits of a mode. */
const KINDS: Readonly<Record<number, string>> = { 1: "p", 2: "c", 4: "d", 6: "b", 8: "-", 10: "l", 12: "s" };

/** Formats a mode like `ls -l`: `-rw-r--r--`. */
function modeText(mode: number): string {
  const rights = Array.from({ length: 9 }, (_, at) => ((mode >> (8 - at)) & 1 ? "rwx"[at % 3] : "-"));
  return `${KINDS[mode >> 12] ?? "-"}${rights.join("")}`;
}
