/** Reads a file of an image from its layers, as the container would see it. No symbolic link leads out of the image. */
import { constants, type Stats } from "node:fs";
import { lstat, open, readlink } from "node:fs/promises";
import { resolve } from "node:path";
import { descriptorPath } from "../../../util/files/open-path.ts";
import { walkPath } from "../../util/path-walk.ts";

/** Bounds the work for one path. An image's account files are a few components deep, behind a few links at most. */
const MAX_COMPONENTS = 64;

interface Entry {
  readonly stats: Stats;
  /** Set for a symbolic link. */
  readonly target?: string;
}

/**
 * `layers` are directories, the topmost first. Returns undefined unless `path` leads to a regular file of at most `maxBytes`.
 * A directory that an upper layer deleted and created again (opaque) is merged with the lower ones: Node cannot read that attribute.
 */
export async function readImageFile(layers: readonly string[], path: string, maxBytes: number): Promise<string | undefined> {
  const found = await resolveInImage(layers, path);
  // A deleted file is a character device in the layer that deleted it.
  return found?.stats.isFile() === true ? readBounded(found.layer, found.components, maxBytes).catch(() => undefined) : undefined;
}

/** Returns undefined unless `path` leads to a directory below the image's root. */
export async function statImageDirectory(layers: readonly string[], path: string): Promise<Stats | undefined> {
  const found = await resolveInImage(layers, resolve("/", path));
  return found?.stats.isDirectory() === true ? found.stats : undefined;
}

async function resolveInImage(layers: readonly string[], path: string): Promise<{ stats: Stats; layer: string; components: string[] } | undefined> {
  const remaining = path.split("/");
  /** The directories entered so far, each with the layers that contribute to it. */
  const trail: { readonly name: string; readonly layers: readonly string[] }[] = [];
  for (let count = 0; count < MAX_COMPONENTS && remaining.length > 0; count += 1) {
    const name = remaining.shift()!;
    if (name === "..") trail.pop();
    if (["", ".", ".."].includes(name)) continue;
    const parents = trail.map((directory) => directory.name);
    const { top, directories } = await lookUp(trail.at(-1)?.layers ?? layers, parents, name);
    if (top === undefined) return undefined;
    if (top.target !== undefined) {
      if (top.target.startsWith("/")) trail.length = 0;
      remaining.unshift(...top.target.split("/"));
    } else if (remaining.length === 0) {
      return { stats: top.stats, layer: top.layer, components: [...parents, name] };
    } else if (top.stats.isDirectory()) {
      trail.push({ name, layers: directories });
    } else return undefined;
  }
  return undefined;
}

/** Returns the topmost entry of that name, and the layers in which it is a directory that nothing above hides. */
async function lookUp(
  layers: readonly string[],
  parents: readonly string[],
  name: string,
): Promise<{ readonly top: (Entry & { readonly layer: string }) | undefined; readonly directories: readonly string[] }> {
  const directories: string[] = [];
  let top: (Entry & { readonly layer: string }) | undefined;
  for (const layer of layers) {
    const entry = await entryIn(layer, parents, name).catch(() => undefined);
    if (entry === undefined) continue;
    top ??= { ...entry, layer };
    if (!entry.stats.isDirectory()) break;
    directories.push(layer);
  }
  return { top, directories };
}

async function entryIn(layer: string, parents: readonly string[], name: string): Promise<Entry> {
  await using directory = await walkPath(layer, parents);
  const path = `${descriptorPath(directory, [layer, ...parents].join("/"))}/${name}`;
  const stats = await lstat(path);
  return stats.isSymbolicLink() ? { stats, target: await readlink(path) } : { stats };
}

/** A running container can replace the file in its writable layer, so the type is checked again on the descriptor. */
async function readBounded(layer: string, components: readonly string[], maxBytes: number): Promise<string | undefined> {
  await using pinned = await walkPath(layer, components);
  const found = await pinned.stat();
  if (!found.isFile() || found.size > maxBytes) return undefined;
  await using file = await open(descriptorPath(pinned, [layer, ...components].join("/")), constants.O_RDONLY | constants.O_NONBLOCK);
  const { buffer, bytesRead } = await file.read(Buffer.alloc(found.size), 0, found.size, 0);
  return buffer.toString("utf8", 0, bytesRead);
}
