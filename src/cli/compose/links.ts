/** Keeps a symbolic link in a project from sending a file of this machine that the Compose file does not name. */
import { dirname, isAbsolute, join, relative, resolve } from "node:path";
import type { Field } from "../../frameworks/common/documents/field.ts";
import { isPrivate } from "./local-access.ts";
import { attemptRead, type LocalFiles, localPath, type LocalStats, type SourceFile } from "./sources.ts";

const MAX_ENTRIES = 1_000_000;

export interface TreeEntry extends LocalStats {
  /** Relative to the root of the tree. */
  readonly name: string;
  /** Whether only its owner may read it, or a directory of the tree around it. */
  readonly isSecret: boolean;
}

export function isWithin(directory: string, path: string): boolean {
  return !`${relative(directory, path)}/`.startsWith("../");
}

/**
 * Refuses a path that a link leads out of the project's directory. For a path such as `../shared/x`, the limit is the directory to which
 * it climbs.
 */
export function checkPath(local: LocalFiles, field: Field, path: string): void {
  let base = resolve(local.directory);
  while (!isWithin(base, path)) base = dirname(base);
  const [realBase, realPath] = [base, path].map((each) => attemptRead(field, each, local.stat)?.realPath);
  if (realBase === undefined || realPath === undefined || isWithin(realBase, realPath)) return;
  field.refuse(`a symbolic link leads ${path} out of the project, to ${realPath}`, "If you mean to send that, write its own path here.");
}

/** Reads the file that `field` names. Links to Compose files are not checked, because such a file can name any path anyway. */
export function requireFile(local: LocalFiles, field: Field, isComposeFile: boolean = false): SourceFile {
  const path = isComposeFile ? localPath(field) : checkedPath(local, field);
  const entry = attemptRead(field, path, local.read);
  if (entry?.kind === "file") return { path, content: entry.content };
  return field.refuse(`${path} ${entry === undefined ? "does not exist" : "is a directory"}`, "Create the file, or correct the path.");
}

/** An absolute path outside the project is not the project's, so its links are the user's own. */
function checkedPath(local: LocalFiles, field: Field): string {
  const path = localPath(field);
  if (!isAbsolute(field.string()) || isWithin(local.directory, path)) checkPath(local, field, path);
  return path;
}

/** Lists everything below a mounted directory without following links, and refuses a link that leaves it. `hidden` directories are not entered. */
export function listTree(local: LocalFiles, field: Field, root: string, hidden: readonly string[] = []): TreeEntry[] {
  const top = attemptRead(field, root, local.stat);
  const entries: TreeEntry[] = top === undefined ? [] : [{ ...top, isLink: false, name: "", isSecret: isPrivate(top) }];
  for (const { name: parent, kind, isLink, isSecret } of entries) {
    const directory = kind === "directory" && !isLink && !hidden.includes(parent) ? attemptRead(field, join(root, parent), local.read) : undefined;
    for (const child of directory?.kind === "directory" ? directory.names.toSorted() : []) {
      const name = join(parent, child);
      const stats = attemptRead(field, join(root, name), local.stat);
      if (stats?.isLink === true && !isWithin(top!.realPath, stats.realPath)) {
        field.refuse(
          `the symbolic link ${join(root, name)} leaves the mounted directory`,
          "Remove the link, or replace it with a copy of its target.",
        );
      }
      if (stats !== undefined) entries.push({ ...stats, name, isSecret: isSecret || isPrivate(stats) });
    }
    if (entries.length > MAX_ENTRIES) field.refuse(`${root} has more than ${MAX_ENTRIES} files`, "Mount less of it.");
  }
  return entries;
}
