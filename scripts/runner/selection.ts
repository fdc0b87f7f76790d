/** Decides which test files a run with a budget prefers, and which files belong to a shard. */
import { hash } from "node:crypto";
import { basename, dirname } from "node:path";
import { isInGate } from "./tiers.ts";

/** In the order in which their files run. */
export const RANKS = ["gate", "changed", "related", "rest"] as const;
export type Rank = (typeof RANKS)[number];

export interface RecentChanges {
  readonly commit: string;
  readonly paths: readonly string[];
}

export interface Shard {
  /** From 1 to `count`. */
  readonly number: number;
  readonly count: number;
}

/**
 * A file is related to a changed source if their folders mirror each other. The tests of whole clusters mirror no folder, so their names count.
 *
 * Example: `src/agent/copies/lease.ts` has changed. Then `test/agent/copies/btrfs.test.ts` and `test/e2e/data/volume-copies.test.ts` are related.
 */
export function rankBy({ paths }: RecentChanges): (file: string) => Rank {
  const changed = new Set(paths);
  const sourceFolders = paths.filter((path) => !path.startsWith("test/") && !path.endsWith(".md")).map((path) => dirname(path));
  const testFolders = new Set(sourceFolders.map((folder) => `test/${folder.replace(/^src\//, "")}`));
  const subjects = new Set(sourceFolders.map((folder) => basename(folder)));
  return (file) => {
    if (isInGate(file)) return "gate";
    if (changed.has(file)) return "changed";
    if (testFolders.has(dirname(file))) return "related";
    const words = file.startsWith("test/e2e/") ? basename(file, ".test.ts").split("-") : [];
    return words.some((word) => subjects.has(word)) ? "related" : "rest";
  };
}

/** Each commit has another order, and always the same one. */
export function shuffled<T>(items: readonly T[], nameOf: (item: T) => string, commit: string): T[] {
  const keyed = items.map((item) => ({ item, key: hash("sha1", `${commit} ${nameOf(item)}`) }));
  return keyed.sort((a, b) => a.key.localeCompare(b.key)).map(({ item }) => item);
}

/** Gives each file, the costliest first, to the shard that has the least work so far. */
export function filesOfShard(files: readonly string[], secondsOf: (file: string) => number, { number, count }: Shard): string[] {
  const loads = Array.from({ length: count }, () => 0);
  const own: string[] = [];
  for (const file of files.toSorted().sort((a, b) => secondsOf(b) - secondsOf(a))) {
    const lightest = loads.indexOf(Math.min(...loads));
    loads[lightest]! += secondsOf(file);
    if (lightest === number - 1) own.push(file);
  }
  return own.sort();
}
