/** The processor architectures of the packages, and the Node that a package of each contains. */
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { run } from "./tree.ts";

/** Debian and OCI use the same names. */
export type Architecture = "amd64" | "arm64";

const NODE_NAMES: Readonly<Record<Architecture, string>> = { amd64: "x64", arm64: "arm64" };

export function parseArchitecture(name: string): Architecture {
  if (!Object.hasOwn(NODE_NAMES, name)) throw new Error(`there is no package for the architecture ${name}. Choose amd64 or arm64`);
  return name as Architecture;
}

export function hostArchitecture(): Architecture {
  if (process.platform !== "linux") throw new Error("packages can be built only on Linux");
  return parseArchitecture(process.arch === NODE_NAMES.amd64 ? "amd64" : process.arch);
}

/** Returns a directory with `bin/node` and `LICENSE`, of the version that runs this program. */
export function nodeRelease(root: string, architecture: Architecture): string {
  const own = join(dirname(process.execPath), "..");
  // The Node of a distribution is linked against its libraries, and has no licence file in this place.
  const isRelease = existsSync(join(own, "LICENSE"));
  return isRelease && architecture === hostArchitecture() ? own : downloadedNode(root, architecture);
}

/** It is the npm package from which `scripts/setup` takes a checkout's own Node. It stays in `.tools` for the next build. */
function downloadedNode(root: string, architecture: Architecture): string {
  const name = `node-linux-${NODE_NAMES[architecture]}@${process.versions.node}`;
  const release = join(root, ".tools", name);
  if (existsSync(release)) return release;
  mkdirSync(dirname(release), { recursive: true });
  const cwd = mkdtempSync(`${release}.part-`);
  try {
    run("tar", ["--no-same-owner", "-xzf", run("npm", ["pack", "--loglevel=error", "--no-update-notifier", name], { cwd })], { cwd });
    renameSync(join(cwd, "package"), release);
    return release;
  } finally {
    rmSync(cwd, { recursive: true });
  }
}
