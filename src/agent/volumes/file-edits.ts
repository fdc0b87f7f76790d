/**
 * Applies the changes between two versions of an image to a filled directory, in which other tasks may be writing (24.9).
 *
 * No file is deleted or overwritten in place. It is renamed into a directory of displaced files, and its successor is linked to the free
 * name, which fails if a task has taken it. A displaced file that differs from its recorded version has data of a task, and is moved back.
 * A file that the image no longer has, or that did not come from an image, may be the only copy. It also gets a permanent link elsewhere.
 */
import { chmod, chown, type FileHandle, lchown, link, rename, rmdir, unlink } from "node:fs/promises";
import { posix } from "node:path";
import { descriptorPath } from "../../util/files/open-path.ts";
import { walkPath } from "../util/path-walk.ts";
import { describeFile, DIRECTORY, entryOf, type FileList, kindOf, type ListedFile, nameOf, pathIn, readList, writeLines } from "./file-list.ts";

/** Follows the name of a file that a task has written and an update has replaced. */
export const KEPT_INFIX = ".mesarch-kept-";

const DISPLACED_LIST = "list";
/** With these errors, a task has changed the path. */
const CONFLICTS: ReadonlySet<string | undefined> = new Set(["ENOENT", "EEXIST", "ENOTDIR", "ENOTEMPTY", "ELOOP", "EBUSY", "EPERM"]);

export interface Versions {
  /** The image that the directory got last. */
  readonly base: FileList;
  readonly next: FileList;
  /** The directory's files at the paths of those two lists. */
  readonly current: FileList;
}

export interface EditContext extends Versions {
  readonly target: FileHandle;
  /** Has the files of `next`. */
  readonly draft: FileHandle;
  /** An empty directory. */
  readonly displaced: FileHandle;
  /** Opens the permanent place for the removed files of a directory, and creates it if necessary. */
  readonly openRemoved: (directory: string) => Promise<FileHandle>;
  /** Removing one of these directories would unmount a volume of a running task. */
  readonly mountPoints: ReadonlySet<string>;
  /** If set, all files belong to this user, and those of other users are not changed. */
  readonly soleOwner: number | undefined;
  readonly overwrites: boolean;
  readonly signal: AbortSignal;
}

/** Whether the image has changed the entry in a way that the directory does not have yet. */
export function isEdited({ base, next, current }: Versions, name: string, comparesOwners: boolean): boolean {
  const [before, after, found] = [base.get(name), next.get(name), current.get(name)];
  const aspects = comparesOwners ? (["content", "mode", "uid", "gid"] as const) : (["content", "mode"] as const);
  return aspects.some((aspect) => before?.[aspect] !== after?.[aspect] && found?.[aspect] !== after?.[aspect]);
}

/** `edits` has each directory before its entries. Returns those that a task's writes have prevented. */
export async function applyEdits(context: EditContext, edits: readonly string[]): Promise<string[]> {
  const { base, next, current, displaced, signal } = context;
  const isReplaced = (name: string): boolean => ![base, current].some((list) => list.get(name)?.content === next.get(name)?.content);
  const unknown: ListedFile = { content: "", mode: 0, uid: 0, gid: 0 };
  await writeLines(
    displaced,
    DISPLACED_LIST,
    edits.values().map((name) => [name, base.get(name) ?? unknown]),
  );
  const leftOut = new Set<string>();
  const attempt = async (name: string, edit: () => Promise<boolean>): Promise<void> => {
    signal.throwIfAborted();
    if (leftOut.has(name) || (await edit().catch(unlessConflict)) !== true) leftOut.add(name);
  };
  // A file that stays a file is displaced only just before its successor is linked, so that it is missing only for a moment.
  const isRemovedFirst = (name: string): boolean => !next.has(name) || current.get(name)?.content === DIRECTORY;
  for (const name of edits.toReversed()) if (isReplaced(name) && isRemovedFirst(name)) await attempt(name, () => remove(context, name));
  for (const name of edits) {
    if (!next.has(name)) continue;
    await attempt(name, async () => {
      if (isReplaced(name) && !((await remove(context, name)) && (await create(context, name)))) return false;
      return await setAccess(context, name, isReplaced(name));
    });
  }
  return [...leftOut];
}

/**
 * Moves back the displaced files that a task has written. With `isInterrupted`, also those that have no successor yet.
 * The others stay, because a task may still have them open.
 */
export async function returnDisplaced(displaced: FileHandle, target: FileHandle, isInterrupted: boolean, signal: AbortSignal): Promise<void> {
  for (const [name, { content }] of (await readList(displaced, DISPLACED_LIST)) ?? []) {
    signal.throwIfAborted();
    const stored = nameOf([name]);
    const found = await describeFile(displaced, stored);
    if (found === undefined || (found.content === content && !isInterrupted)) continue;
    const { uid, gid } = await target.stat();
    const directories = posix.dirname(name).split("/");
    await using parent = await walkPath(pathIn(target), directories, { createFor: { uid, gid, groups: [] } }).catch(unlessConflict);
    const own = posix.basename(name);
    if (parent !== undefined && (await moveIfFree(displaced, stored, parent, own))) continue;
    // The name must stay within NAME_MAX.
    const kept = `${Buffer.byteLength(own) > 200 ? stored : own}${KEPT_INFIX}${Date.now()}`;
    if (found.content === content || (await moveIfFree(displaced, stored, parent ?? target, kept))) continue;
    throw new Error(`${name} was written during an update, and cannot be moved back`);
  }
}

async function remove(context: EditContext, name: string): Promise<boolean> {
  const { target, displaced, base, next, mountPoints, overwrites, openRemoved } = context;
  await using parent = await openParent(target, name);
  const own = posix.basename(name);
  const stats = await entryOf(parent, own);
  if (stats === undefined) return true;
  if (mountPoints.has(name) && !next.has(name)) return true;
  if (stats.isDirectory()) {
    // A directory that has files of a task stays.
    const isRemoved = await rmdir(pathIn(parent, own)).then(() => true, unlessConflict);
    return isRemoved === true || !next.has(name) || next.get(name)!.content === DIRECTORY;
  }
  if (needsKeeping(context, name)) {
    await using removed = await openRemoved(posix.dirname(name));
    await link(pathIn(parent, own), pathIn(removed, own));
  }
  const stored = nameOf([name]);
  await rename(pathIn(parent, own), pathIn(displaced, stored));
  if (overwrites || (await describeFile(displaced, stored))?.content === base.get(name)?.content) return true;
  await moveIfFree(displaced, stored, parent, own);
  return false;
}

/** A file that a task has written is moved back instead. Git removes its own files whenever it packs them. */
function needsKeeping({ base, next, current }: Versions, name: string): boolean {
  const [before, after] = [base.get(name), next.get(name)];
  if (before === undefined || before.content !== current.get(name)?.content || name.startsWith(".git/")) return false;
  return after === undefined || after.content === DIRECTORY || before.earlier !== undefined;
}

async function create({ target, draft, next }: EditContext, name: string): Promise<boolean> {
  // A task may have removed the directory around it.
  const { uid, gid } = next.get(posix.dirname(name)) ?? next.get(".")!;
  await using parent = await walkPath(pathIn(target), posix.dirname(name).split("/"), { createFor: { uid, gid, groups: [] } });
  const own = posix.basename(name);
  if (next.get(name)!.content === DIRECTORY) {
    await (await walkPath(pathIn(parent), [own], { createFor: { ...next.get(name)!, groups: [] } })).close();
    return true;
  }
  await using source = await openParent(draft, name);
  return await moveIfFree(source, own, parent, own);
}

/** As with an edit in place, the entry keeps a mode or an owner that a task has given it, unless the image has changed that too. */
async function setAccess({ target, base, next, current, soleOwner }: EditContext, name: string, isNew: boolean): Promise<boolean> {
  const [before, after, found] = [base.get(name), next.get(name)!, current.get(name)];
  const isSameKind = found !== undefined && kindOf(found) === kindOf(after);
  const choose = (aspect: "mode" | "uid" | "gid"): number => (isSameKind && before?.[aspect] === after[aspect] ? found! : after)[aspect];
  if (found === undefined && !isNew) return true;
  if (kindOf(after) === "link") {
    await using parent = await openParent(target, name);
    if (soleOwner === undefined) await lchown(pathIn(parent, posix.basename(name)), choose("uid"), choose("gid"));
    return true;
  }
  await using entry = await walkPath(pathIn(target), name.split("/"));
  const stats = await entry.stat();
  if (soleOwner === undefined) await chown(descriptorPath(entry, name), choose("uid"), choose("gid"));
  else if (stats.uid !== soleOwner) return false;
  await chmod(descriptorPath(entry, name), choose("mode") & (stats.isDirectory() ? 0o3777 : 0o777));
  return true;
}

async function moveIfFree(from: FileHandle, name: string, to: FileHandle, newName: string): Promise<boolean> {
  if ((await link(pathIn(from, name), pathIn(to, newName)).then(() => true, unlessConflict)) !== true) return false;
  await unlink(pathIn(from, name));
  return true;
}

function openParent(top: FileHandle, name: string): Promise<FileHandle> {
  return walkPath(pathIn(top), posix.dirname(name).split("/"));
}

function unlessConflict(error: NodeJS.ErrnoException): undefined {
  if (!CONFLICTS.has(error.code)) throw error;
  return undefined;
}
