/** Builds the shell command that mounts a part of a container's root. */
import { dirname } from "node:path";
import type { RootMount } from "../../../core/interfaces/run-container.ts";
import { quote } from "../monitor/launch-script.ts";

const DIRECTORIES = /^(lowerdir|upperdir|workdir)=(.*)$/;

/**
 * The kernel accepts one page of mount options, which the layer paths of a large image exceed, so they are made relative to their common
 * directory. Since version 2.39, mount(8) must also be forced to use mount(2), because the new mount API allows 255 bytes for all layers.
 */
export function mountLine({ type, source, options }: RootMount, directory: string): string {
  const shared = type === "overlay" ? sharedDirectory(options) : undefined;
  const args = [
    "mount",
    "-t",
    type,
    ...(options.length === 0 ? [] : ["-o", options.map((option) => relativeTo(shared, option)).join(",")]),
    source,
    directory,
  ];
  const line = `LIBMOUNT_FORCE_MOUNT2=always ${args.map(quote).join(" ")}`;
  return shared === undefined ? line : `(cd ${quote(shared)} && ${line})`;
}

/** With `metacopy`, an overlay does not copy the data of a file whose owner or mode changes. Linux has that option since 4.19. */
export function mountLineForNewOwners(mount: RootMount, directory: string): string {
  const plain = mountLine(mount, directory);
  if (mount.type !== "overlay") return plain;
  return `{ ${mountLine({ ...mount, options: [...mount.options, "metacopy=on"] }, directory)} 2> /dev/null || ${plain}; }`;
}

/**
 * Binds a directory in which running tasks could plant symbolic links while root writes there. Through the new mount, no link is
 * followed. That needs Linux 5.10 and util-linux 2.38; earlier ones ignore the option.
 */
export function bindWithoutLinks(source: string, directory: string): string {
  return `mount --no-canonicalize --bind ${quote(source)} ${quote(directory)} && { mount -o remount,bind,nosymfollow ${quote(directory)} || :; }`;
}

/** Returns the deepest common ancestor of the overlay's directories, or undefined if that is only "/" or ".". */
function sharedDirectory(options: readonly string[]): string | undefined {
  const paths = options.flatMap((option) => DIRECTORIES.exec(option)?.[2]?.split(":") ?? []);
  if (paths.length === 0) return undefined;
  let shared = dirname(paths[0]!);
  while (!paths.every((path) => path.startsWith(`${shared}/`))) {
    if (shared === "/" || shared === ".") return undefined;
    shared = dirname(shared);
  }
  return shared;
}

function relativeTo(shared: string | undefined, option: string): string {
  const [, name, paths] = DIRECTORIES.exec(option) ?? [];
  if (shared === undefined || paths === undefined) return option;
  return `${name}=${paths
    .split(":")
    .map((path) => path.slice(shared.length + 1))
    .join(":")}`;
}
