/** Identifies the sources that a build is made from. */
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";

const DIGITS = 8;
/** npm may rewrite the lock file while it installs from a git URL. The search writes its table between its builds. */
const REWRITTEN = ["package-lock.json", "scripts/release/searched.tsv"];

/** Returns the abbreviated commit, with `.dirty` if tracked files differ from it, or undefined if the sources do not record one. */
export function commitOf(root: string): string | undefined {
  // `git archive` writes the commit into this file. npm downloads such an archive for some git URLs.
  const archived = /^[0-9a-f]{40,}/.exec(readFileSync(join(root, "scripts/build/archived-commit.txt"), "utf8"));
  if (archived !== null) return archived[0].slice(0, DIGITS);
  // Without this check, git would report the commit of an enclosing repository.
  if (!existsSync(join(root, ".git"))) return undefined;
  const git = (...args: string[]): string => execFileSync("git", args, { cwd: root, encoding: "utf8", stdio: ["ignore", "pipe", "ignore"] });
  try {
    const changes = git("--no-optional-locks", "status", "--porcelain", "--untracked-files=no", "--", ...REWRITTEN.map((file) => `:!${file}`));
    return git("rev-parse", "HEAD").slice(0, DIGITS) + (changes === "" ? "" : ".dirty");
  } catch {
    return undefined;
  }
}
