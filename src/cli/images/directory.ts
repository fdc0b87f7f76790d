/** Packs a local directory or file as an image with one layer. */
import { createHash, scryptSync } from "node:crypto";
import { createReadStream, type Stats } from "node:fs";
import { lstat, readdir, readlink, stat } from "node:fs/promises";
import { join, posix } from "node:path";
import { type Descriptor, digestOf } from "../../agent/images/manifest.ts";
import { ACCOUNT_ID } from "../../frameworks/services/definitions/read-files.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { fileTrouble } from "../../util/base/file-errors.ts";
import { isPrivate } from "../compose/local-access.ts";
import { END_OF_TAR, tarHeader, tarPadding } from "../tar.ts";
import type { ImageFile } from "./image-file.ts";

export interface LocalFile {
  readonly path: string;
  /** Its path in the layer. */
  readonly name: string;
  readonly stats: Stats;
  /** Set for a symbolic link. */
  readonly target?: string | undefined;
}

const MAX_FILES = 1_000_000;

/** On other systems, Docker runs in a virtual machine, and lets the container's user use the files whoever owns them. */
export function ownerOf({ uid, gid }: Stats): { readonly uid: number; readonly gid: number } | undefined {
  return process.platform === "linux" && Math.max(uid, gid) <= ACCOUNT_ID.max ? { uid, gid } : undefined;
}

/** Sockets, pipes, devices and the entries of `hidden` directories are left out. Links below `root` are not followed. */
export async function listFiles(root: string, isFile: boolean, hidden: readonly string[] = []): Promise<LocalFile[]> {
  const files: LocalFile[] = [{ path: root, name: isFile ? "file" : ".", stats: await readable(root, stat(root)) }];
  for (const { path: directory, name: parent, stats } of files) {
    if (!stats.isDirectory() || hidden.includes(parent)) continue;
    for (const entry of (await readable(directory, readdir(directory))).sort()) {
      const path = join(directory, entry);
      // An image uses such names to delete the files of its lower layers.
      if (entry.startsWith(".wh.")) throw new MesarchError("invalid", `${path} cannot be uploaded because of its name`, { remedy: "Rename it." });
      const own = await readable(path, lstat(path));
      const target = own.isSymbolicLink() ? await readlink(path) : undefined;
      if (own.isFile() || own.isDirectory() || target !== undefined) files.push({ path, name: posix.join(parent, entry), stats: own, target });
    }
    if (files.length > MAX_FILES) throw new MesarchError("invalid", `${root} has more than ${MAX_FILES} files`, { remedy: "Mount less of it." });
  }
  return files;
}

/** Identifies the names, owners, modes and contents, so that a fresh checkout of the same files has the same hash. */
export async function contentHash(files: readonly LocalFile[]): Promise<string> {
  const { digest } = await describeLayer(files, new Date(0));
  return (slowHash(files, digest) ?? digest.slice("sha256:".length)).slice(0, 16);
}

/** Everyone who may view a service sees the tags and digests of its images. Guessing a private file from them must be expensive. */
function slowHash(files: readonly LocalFile[], digest: string): string | undefined {
  return files.some(({ stats }) => isPrivate(stats)) ? scryptSync(digest, "mesarch", 16).toString("hex") : undefined;
}

/** All files get the modification time `time`, or keep their own without it. They are read again for the upload. */
export async function packFiles(files: readonly LocalFile[], time: Date | undefined): Promise<ImageFile> {
  const layer = await describeLayer(files, time);
  const configBytes = Buffer.from(
    JSON.stringify({ os: "linux", author: slowHash(files, layer.digest), config: {}, rootfs: { type: "layers", diff_ids: [layer.digest] } }),
  );
  const config = { mediaType: "application/vnd.oci.image.config.v1+json", digest: digestOf(configBytes), size: configBytes.length };
  return {
    manifest: Buffer.from(JSON.stringify({ schemaVersion: 2, config, layers: [layer] })),
    blobs: [config, layer],
    architecture: "",
    read: ({ digest }, offset) => skip(digest === config.digest ? [configBytes] : layerOf(files, time), offset),
    [Symbol.asyncDispose]: async () => {},
  };
}

async function describeLayer(files: readonly LocalFile[], time: Date | undefined): Promise<Descriptor> {
  const hash = createHash("sha256");
  let size = 0;
  for await (const chunk of layerOf(files, time)) {
    hash.update(chunk);
    size += chunk.length;
  }
  return { mediaType: "application/vnd.oci.image.layer.v1.tar", digest: `sha256:${hash.digest("hex")}`, size };
}

async function* layerOf(files: readonly LocalFile[], time: Date | undefined): AsyncGenerator<Uint8Array, void> {
  for (const { path, name, stats, target } of files) {
    const type = stats.isDirectory() || name === "." ? "Directory" : target === undefined ? "File" : "SymbolicLink";
    const size = stats.isFile() ? stats.size : 0;
    // /dev/null stands for an empty file or directory.
    const mode = stats.isCharacterDevice() ? (type === "File" ? 0o644 : 0o755) : stats.mode & (stats.isDirectory() ? 0o3777 : 0o1777);
    yield tarHeader({ path: name, type, size, mode, ...ownerOf(stats), mtime: time ?? stats.mtime, linkpath: target });
    if (size > 0) yield* contentOf(path, size);
    yield tarPadding(size);
  }
  yield END_OF_TAR;
}

async function* contentOf(path: string, size: number): AsyncGenerator<Uint8Array, void> {
  let read = 0;
  try {
    for await (const chunk of createReadStream(path, { highWaterMark: 1024 * 1024 }) as AsyncIterable<Buffer>) {
      read += chunk.length;
      if (read > size) break;
      yield chunk;
    }
  } catch (cause) {
    throw unreadable(path, cause);
  }
  if (read !== size) throw new MesarchError("invalid", `${path} changed while it was read`, { remedy: "Stop the program that writes it." });
}

async function* skip(chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>, offset: number): AsyncGenerator<Uint8Array, void> {
  let remaining = offset;
  for await (const chunk of chunks) {
    if (remaining < chunk.length) yield chunk.subarray(remaining);
    remaining = Math.max(0, remaining - chunk.length);
  }
}

function readable<T>(path: string, result: Promise<T>): Promise<T> {
  return result.catch((cause: unknown) => Promise.reject(unreadable(path, cause)));
}

function unreadable(path: string, cause: unknown): MesarchError {
  return new MesarchError("invalid", `${path} cannot be read: ${fileTrouble(cause)}`, {
    remedy: "Make it readable, or run the command as its owner.",
    cause,
  });
}
