/**
 * Lets a filled directory follow the changes of its image, except in the files that a task has changed (24.9). Beside its marker, it has:
 *
 *     <name>.files       the list of the image that it got last
 *     <name>.state       the image that each service named last, and the outcome of the last update
 *     <name>.updating    the files that an update is displacing; see file-edits.ts
 *     <name>.displaced   the same, once the update is complete. They are deleted by the next one
 *
 * The files that updates have removed stay in `removed/<time>/<path in the volume>`, until a user deletes them.
 */
import { type FileHandle, rename } from "node:fs/promises";
import { posix } from "node:path";
import { setImmediate } from "node:timers/promises";
import { type FillUpdates, isOverwriting, type LeftOutEdits } from "../../core/model/containers/local-mounts.ts";
import { BULK_TIMEOUT_MS, runProgram } from "../../util/programs/run-program.ts";
import { walkPath } from "../util/path-walk.ts";
import { applyEdits, isEdited, returnDisplaced, type Versions } from "./file-edits.ts";
import {
  DIRECTORY,
  EMPTY_FILE,
  entryOf,
  type FileList,
  type ListedFile,
  listFiles,
  nameOf,
  pathIn,
  readLines,
  readList,
  writeLines,
} from "./file-list.ts";
import { markPrivateFiles } from "./private-files.ts";

/** Every status of the task repeats the names. */
const REPORTED = { names: 10, nameLength: 120 } as const;
/** Bounds each list of the state, so that it fits one line. */
const MAX_REMEMBERED = 128;
const MAX_MOUNT_POINT_LENGTH = 256;
const GIT_PATH = /^\.git(?:\/|$)/;
const ITEMS_PER_STEP = 2_000;

export interface UpdateRequest extends Omit<FillUpdates, "target"> {
  readonly reference: string;
  /** The relative paths at which the task mounts something else. The runtime creates those. */
  readonly mountPoints: readonly string[];
}

export interface FilledDirectory {
  readonly state: FileHandle;
  readonly target: FileHandle;
  /** Its components in the volume. */
  readonly path: readonly string[];
  readonly signal: AbortSignal;
}

export type LeftOut = Omit<LeftOutEdits, "target">;

interface UpdateState {
  /** The reference of the last update, whether or not that was left out. */
  readonly reference: string | undefined;
  readonly leftOut: LeftOut | undefined;
  /** Hashes of a service and the reference that it named last. */
  readonly services: readonly (readonly [service: string, reference: string])[];
  readonly mountPoints: readonly string[];
  /** The highest `overwriteAtMs` so far. It is stored only once its update is complete, so an interrupted one still overwrites. */
  readonly overwriteAtMs?: number | undefined;
}

interface Comparison {
  readonly versions: Versions;
  /** The paths whose content a task has changed, to something other than the next version. */
  readonly written: ReadonlySet<string>;
  readonly hasList: boolean;
}

export class DirectoryUpdate {
  readonly #directory: FilledDirectory;
  readonly #request: UpdateRequest;
  readonly #name: string;
  readonly #stored: UpdateState;
  readonly #overwrites: boolean;

  private constructor(directory: FilledDirectory, request: UpdateRequest, stored: UpdateState, overwrites: boolean) {
    this.#directory = directory;
    this.#request = request;
    this.#name = nameOf(directory.path);
    this.#stored = stored;
    this.#overwrites = overwrites;
  }

  static async open(directory: FilledDirectory, request: UpdateRequest): Promise<DirectoryUpdate> {
    let stored: UpdateState = { reference: undefined, leftOut: undefined, services: [], mountPoints: [] };
    await readLines(directory.state, `${nameOf(directory.path)}.state`, (line) => {
      if (isState(line)) stored = line;
      return false;
    });
    // A restored backup has an earlier state, but its marker is a new file. `--overwrite` does not apply to a directory that came after it.
    const createdAtMs = (await entryOf(directory.state, nameOf(directory.path)))?.birthtimeMs ?? Infinity;
    const isUnused = (request.overwriteAtMs ?? 0) > Math.max(stored.overwriteAtMs ?? 0, createdAtMs);
    return new DirectoryUpdate(directory, request, stored, isUnused && isOverwriting(request.reference));
  }

  /** A service that only restarts with an earlier image must not undo the update by another one. */
  get isNeeded(): boolean {
    if (this.#overwrites) return true;
    const [service, reference] = this.#service;
    return this.#stored.reference !== this.#request.reference && !this.#stored.services.some(([a, b]) => a === service && b === reference);
  }

  /** Call it when no update is needed. Returns the outcome of the last one, if that was for the same image. */
  async skip(): Promise<LeftOut | undefined> {
    const { reference, leftOut } = this.#stored;
    const state = this.#stateWith(reference, leftOut);
    if (JSON.stringify(state) !== JSON.stringify(this.#stored)) await writeLines(this.#directory.state, `${this.#name}.state`, [state]);
    if (reference !== this.#request.reference || leftOut === undefined) return undefined;
    return { names: leftOut.names, count: leftOut.count, ...(leftOut.includesWrites === true && { includesWrites: true }) };
  }

  /** Records the files of the first fill, before they are moved into place. Too many of them are not recorded. */
  async recordFill(draft: FileHandle): Promise<void> {
    const { state, path, signal } = this.#directory;
    const list = await listFiles(draft, { signal, includes: () => true }).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== "refused") throw error;
      return undefined;
    });
    await markPrivateFiles(state, path, list);
    await this.#record(list);
  }

  /** Undoes an interrupted step of an update, and returns the displaced files that tasks have written since. */
  async recover(): Promise<void> {
    const { state, target, signal } = this.#directory;
    for (const suffix of ["displaced", "updating"]) {
      if ((await entryOf(state, `${this.#name}.${suffix}`))?.isDirectory() !== true) continue;
      await using displaced = await walkPath(pathIn(state), [`${this.#name}.${suffix}`]);
      await returnDisplaced(displaced, target, suffix === "updating", signal);
      if (suffix === "updating") await this.#retireDisplaced();
    }
  }

  /** `draft` has the files of the new image. With `soleOwner`, they all belong to that user, and no owner is changed. */
  async apply(draft: FileHandle, soleOwner: number | undefined): Promise<LeftOut | undefined> {
    const { state, target, path, signal } = this.#directory;
    const next = await listFiles(draft, { signal, includes: (name) => !this.#isSeparate(name) });
    const mountPoints = new Set(this.#stateWith(undefined, undefined).mountPoints);
    const { versions, written, hasList } = await this.#compare(next, mountPoints);
    const overwrites = this.#overwrites;
    const comparesOwners = soleOwner === undefined;
    if (overwrites) await restoreReplacedDirectories(versions, await editsOf(versions, comparesOwners));
    const wanted = await editsOf(versions, comparesOwners);
    if (wanted.length > 0 && written.size > 0 && !hasList && !overwrites) return this.#record(undefined, wanted, true);
    const conflicts = overwrites ? new Set<string>() : await conflictsOf(versions, wanted, written);
    const edits = wanted.filter((name) => !conflicts.has(name));
    await markPrivateFiles(state, path, await revert(versions, conflicts));
    if (hasList && !overwrites) await inSteps(next.keys(), (name) => markIfArrivedFirst(versions, name));
    if (edits.length === 0) return this.#record(next, [...conflicts]);
    const { uid, gid } = await state.stat();
    const createFor = { uid, gid, groups: [] };
    await using displaced = await walkPath(pathIn(state), [`${this.#name}.updating`], { createFor });
    const removed = ["removed", new Date().toISOString().replaceAll(":", ""), ...path];
    const openRemoved = (inner: string): Promise<FileHandle> => walkPath(pathIn(state), [...removed, ...inner.split("/")], { createFor });
    const leftOut = await applyEdits({ ...versions, target, draft, displaced, openRemoved, mountPoints, soleOwner, overwrites, signal }, edits);
    await this.#retireDisplaced();
    await returnDisplaced(displaced, target, false, signal);
    await runProgram("/bin/sh", ["-c", "sync -f /proc/self/fd/3/."], { timeoutMs: BULK_TIMEOUT_MS, descriptor: state.fd });
    // The edits that were left out stay edits.
    return this.#record(await revert(versions, leftOut), [...conflicts, ...leftOut]);
  }

  /** An entry that has the next version already does not count as written: it may be from an interrupted update, or that of an outer directory. */
  async #compare(next: FileList, mountPoints: ReadonlySet<string>): Promise<Comparison> {
    const { state, target, signal } = this.#directory;
    const recorded = await readList(state, `${this.#name}.files`);
    const includes = (name: string): boolean => !this.#isSeparate(name) && (next.has(name) || recorded?.has(name) === true);
    const current = await listFiles(target, { signal, includes });
    const base: FileList = new Map();
    await inSteps(recorded ?? current, ([name, file]) => {
      if (this.#isSeparate(name)) return;
      base.set(name, recorded === undefined ? assumedBase(file, next.get(name)!, mountPoints.has(name)) : recordedBase(file, next.get(name)));
    });
    const versions = { base, next, current };
    const written = new Set<string>();
    await inSteps(namesOf(versions), (name) => {
      if (![base, next].some((list) => list.get(name)?.content === current.get(name)?.content)) written.add(name);
      // Without a list, a file that the image has added looks the same as one that a task has deleted.
      if (recorded === undefined && !current.has(name) && next.get(name)?.content !== DIRECTORY) written.add(name);
    });
    return { versions, written, hasList: recorded !== undefined };
  }

  #isSeparate(name: string): boolean {
    return this.#request.except.some((other) => name === other || name.startsWith(`${other}/`));
  }

  async #retireDisplaced(): Promise<void> {
    const { state } = this.#directory;
    await removeFromState(state, `${this.#name}.displaced`);
    await rename(pathIn(state, `${this.#name}.updating`), pathIn(state, `${this.#name}.displaced`));
  }

  async #record(list: FileList | undefined, edits: readonly string[] = [], includesWrites: boolean = false): Promise<LeftOut | undefined> {
    const { state } = this.#directory;
    const shown = edits.filter((name) => !GIT_PATH.test(name));
    const names = shown.slice(0, REPORTED.names).map((name) => name.slice(0, REPORTED.nameLength));
    const leftOut = shown.length === 0 ? undefined : { names: names.sort(), count: shown.length, ...(includesWrites && { includesWrites }) };
    if (list !== undefined) await writeLines(state, `${this.#name}.files`, list);
    await writeLines(state, `${this.#name}.state`, [this.#stateWith(this.#request.reference, leftOut)]);
    return leftOut;
  }

  #stateWith(reference: string | undefined, leftOut: LeftOut | undefined): UpdateState {
    const { services, mountPoints } = this.#stored;
    const own = this.#request.mountPoints.filter(({ length }) => length <= MAX_MOUNT_POINT_LENGTH);
    return {
      reference,
      leftOut,
      services: [...new Map([...services, this.#service])].slice(-MAX_REMEMBERED),
      mountPoints: [...new Set([...mountPoints, ...own])].slice(-MAX_REMEMBERED),
      overwriteAtMs: Math.max(this.#stored.overwriteAtMs ?? 0, this.#request.overwriteAtMs ?? 0),
    };
  }

  get #service(): readonly [service: string, reference: string] {
    return [nameOf([this.#request.service]), nameOf([this.#request.reference])];
  }
}

/** Rejects if the program fails. */
export async function removeFromState(state: FileHandle, name: string): Promise<void> {
  await runProgram("/bin/sh", ["-c", 'cd /proc/self/fd/3 && rm -rf "$0"', name], { timeoutMs: BULK_TIMEOUT_MS, descriptor: state.fd });
}

async function editsOf(versions: Versions, comparesOwners: boolean): Promise<string[]> {
  const edits: string[] = [];
  await inSteps(namesOf(versions), (name) => void (isEdited(versions, name, comparesOwners) && edits.push(name)));
  return edits;
}

/** Returns the edits that would replace what a task has written. The files of a Git repository only make sense together. */
async function conflictsOf({ base, next }: Versions, edits: readonly string[], written: ReadonlySet<string>): Promise<Set<string>> {
  const isGitWritten = written.values().some((name) => GIT_PATH.test(name));
  const conflicts = new Set<string>();
  await inSteps(edits, (name) => {
    const replacesWrite = written.has(name) && base.get(name)?.content !== next.get(name)?.content;
    if (replacesWrite || (isGitWritten && GIT_PATH.test(name))) conflicts.add(name);
  });
  return conflicts;
}

/** If a task has put a link or a file in the place of a directory that has edits, that directory becomes an edit too. */
async function restoreReplacedDirectories({ base, next, current }: Versions, edits: readonly string[]): Promise<void> {
  await inSteps(edits, (name) => {
    for (let parent = posix.dirname(name); parent !== "."; parent = posix.dirname(parent)) {
      const isReplaced = current.has(parent) && current.get(parent)!.content !== DIRECTORY;
      if (isReplaced && next.get(parent)?.content === DIRECTORY && base.get(parent)?.content === DIRECTORY) base.delete(parent);
    }
  });
}

/** For a directory without a list. A file that differs from the image may have been written by a task, and each keeps its owner. */
function assumedBase(found: ListedFile, next: ListedFile, isMountPoint: boolean): ListedFile {
  const isKnown = [next.content, DIRECTORY].includes(found.content) || (isMountPoint && found.content === EMPTY_FILE);
  return { ...next, mode: found.mode, content: isKnown ? found.content : "" };
}

/**
 * A file that the directory had before the image did was either sent with `service cp`, or is a task's data that a user has copied back.
 * An image may edit it. But an image that lacks it or has its earlier content may come from an older checkout, so it then counts as written.
 */
function recordedBase(recorded: ListedFile, next: ListedFile | undefined): ListedFile {
  const { earlier, ...file } = recorded;
  return earlier !== undefined && (next === undefined || next.content === earlier) ? { ...file, content: earlier } : recorded;
}

/** Sets `earlier` in `next` if the directory had this version of a file before any image brought it. */
function markIfArrivedFirst({ base, next, current }: Versions, name: string): void {
  const [before, after] = [base.get(name), next.get(name)!];
  if (after.content === DIRECTORY || current.get(name)?.content !== after.content) return;
  const earlier = before?.content === after.content ? before.earlier : (before?.content ?? "");
  if (earlier !== undefined) next.set(name, { ...after, earlier });
}

/** Gives these names their entries of `base` in `next`, and returns that. */
async function revert({ base, next }: Versions, names: Iterable<string>): Promise<FileList> {
  await inSteps(names, (name) => {
    const entry = base.get(name);
    if (entry === undefined) next.delete(name);
    else next.set(name, entry);
  });
  return next;
}

/** Each directory comes before its entries. */
function* namesOf({ base, next }: Versions): Generator<string, void> {
  yield* next.keys();
  yield* base.keys().filter((name) => !next.has(name));
}

async function inSteps<T>(items: Iterable<T>, visit: (item: T) => void): Promise<void> {
  let count = 0;
  for (const item of items) {
    visit(item);
    if ((count += 1) % ITEMS_PER_STEP === 0) await setImmediate();
  }
}

function isState(line: unknown): line is UpdateState {
  const { services, mountPoints, leftOut, overwriteAtMs = 0 } = (line ?? {}) as Partial<UpdateState>;
  const areTexts = (list: unknown, most: number): boolean =>
    Array.isArray(list) && list.length <= most && list.every((text) => typeof text === "string" && text.length <= MAX_MOUNT_POINT_LENGTH);
  if (!Number.isSafeInteger(overwriteAtMs)) return false;
  const isReport = leftOut === undefined || (areTexts(leftOut?.names, REPORTED.names) && Number.isInteger(leftOut.count));
  return isReport && areTexts(mountPoints, MAX_REMEMBERED) && Array.isArray(services) && services.every((pair) => areTexts(pair, 2));
}
