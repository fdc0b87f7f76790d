/** Asks git which files have changed recently. */
import { spawnSync } from "node:child_process";
import type { RecentChanges } from "./selection.ts";

/** It counts back from the time of the latest commit, so a commit selects the same files on any day. */
const RECENT_SECONDS = 6 * 3_600;

/** Includes uncommitted changes. Outside a repository, nothing has changed. */
export function recentChanges(checkout: string): RecentChanges {
  const git = (...args: readonly string[]): string[] => {
    const { status, stdout } = spawnSync("git", args, { cwd: checkout, encoding: "utf8", maxBuffer: 64 * 1024 * 1024 });
    return status === 0 ? stdout.split("\n").filter(Boolean) : [];
  };
  const [commit, time] = git("log", "-1", "--format=%H%n%ct");
  if (commit === undefined) return { commit: "", paths: [] };
  const committed = git("log", `--max-age=${Number(time) - RECENT_SECONDS}`, "--name-only", "--format=");
  return { commit, paths: [...new Set([...committed, ...git("diff", "--name-only", "HEAD")])] };
}
