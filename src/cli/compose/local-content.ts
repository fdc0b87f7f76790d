/** Decides which files the volume for a writable local path gets, and how large it is. The agent applies later edits to it (24.9). */
import { createHash } from "node:crypto";
import { basename, join, resolve } from "node:path";
import { DEFAULT_VOLUME_MIB } from "../../core/model/volumes/default-volumes.ts";
import { MAX_UPDATED_ENTRIES } from "../../core/model/containers/local-mounts.ts";
import type { StoredVolume } from "../../frameworks/services/definitions/default-sizes.ts";
import { listTree, type TreeEntry } from "./links.ts";
import { type Access, accessOf, warnOfSetIdBits } from "./local-access.ts";
import { addLocalImage, type DirectoryImage } from "./local-images.ts";
import { Report } from "./report.ts";
import { attemptRead } from "./sources.ts";
import { describeKey, isInside, overlaps } from "./stores.ts";
import type { VolumeUse } from "./volume-uses.ts";

/** The fingerprint has the content of small files up to this total, and only the size of the others. */
const MAX_HASHED_BYTES = 8 * 1024 * 1024;
const MAX_HASHED_FILE_BYTES = 256 * 1024;
/** A larger path is probably data, and is uploaded again only on request. */
const MAX_RESENT_MIB = 512;

export interface Fill {
  /** The reference of the image. */
  readonly from: string;
  /** That of the directory itself. */
  readonly access?: Access | undefined;
  /** Set if the directory follows the image. These paths in it do not. */
  readonly except?: readonly string[] | undefined;
  /** See `FillUpdates`. */
  readonly overwriteAtMs?: number | undefined;
}

export interface LocalContent extends StoredVolume {
  readonly fill?: Fill | undefined;
}

export interface StoreContent {
  /** The volumes that the store has already. */
  readonly listed: ReadonlyMap<string, StoredVolume>;
  /** All mounts of the store. */
  readonly uses: readonly VolumeUse[];
  /** The settings of a deployed mount of this volume. */
  readonly deployed: Fill | undefined;
}

export function contentOf(use: VolumeUse, store: StoreContent): LocalContent {
  const stored = store.listed.get(use.key);
  if (stored !== undefined) return editedContentOf(use, stored, store);
  const { draft, mount, kind, key } = use;
  const name = describeKey(key);
  const outer = store.listed.keys().find((other) => isInside(key, other));
  if (outer !== undefined) {
    draft.notes.push(`${name} is part of the deployed volume ${describeKey(outer)}, and gets its files from that`);
    return { size: 0 };
  }
  const entries = listTree(draft.project.local, mount.field, mount.path!, hiddenPaths(use, store));
  const mebibytes = mebibytesOf(entries);
  const size = DEFAULT_VOLUME_MIB * (1 + Math.round((2 * mebibytes) / DEFAULT_VOLUME_MIB));
  if (use.size !== undefined && use.size < mebibytes) mount.field.refuse(`${name} has ${Math.ceil(mebibytes)} MiB`, "Raise x-mesarch.size.");
  const isEmpty = entries.length <= (kind === "file" ? 0 : 1);
  const start = isEmpty ? `empty${kind === "file" ? ", as a file" : ""}` : "with a copy of its content";
  draft.notes.push(`${name} becomes a volume of ${use.size ?? size} MiB in the cluster, which starts ${start}; nothing is written back`);
  if (entries.length === 0 && kind === "directory") return { size };
  const fill = entries.length === 0 ? { from: addImage(use, { path: "/dev/null" }) } : fillOf(use, entries, store);
  return { size, content: fingerprintOf(use, entries), fill, ...(size > DEFAULT_VOLUME_MIB && { isEstimated: true }) };
}

/** The path may be missing, as in another checkout, or unreadable, like a database's directory after a run with Docker. */
function editedContentOf(use: VolumeUse, stored: StoredVolume, store: StoreContent): LocalContent {
  const { draft, mount, kind, key } = use;
  const { local, report, writablePaths } = draft.project;
  const unchanged = { ...stored, fill: store.deployed };
  if (stored.size === 0) return unchanged;
  const name = describeKey(key);
  const problems = new Report();
  const [entries, content] = problems.attempt(() => readableTree(use, hiddenPaths(use, store))) ?? [];
  if (entries === undefined) {
    const readError = problems.errors[0]!.message;
    draft.notes.push(`edits to ${name} are not sent: ${readError}`);
    writablePaths.push({ name, mounts: [], readError });
  }
  if (entries?.[0]?.kind !== kind) return unchanged;
  const overwrites = isOverwritten(use);
  const isLarge = mebibytesOf(entries) > MAX_RESENT_MIB;
  // Until it is edited, a directory without updates keeps its owners and modes, unless it has been opened to all users.
  const isOpen = kind === "directory" && (entries[0].mode & 0o002) !== 0;
  const isKept = isLarge || entries.length > MAX_UPDATED_ENTRIES || (store.deployed?.except === undefined && !isOpen);
  const isUnedited = (): boolean =>
    stored.content === content ||
    stored.content === (problems.attempt(() => fingerprintOf(use, listTree(local, mount.field, mount.path!), true)) ?? "");
  if (isKept && !overwrites && isUnedited()) {
    draft.notes.push(
      `${name} seems unchanged, but its modes and its large or private files were not compared. mesarch service cp sends single files`,
    );
    return unchanged;
  }
  if (entries.length > MAX_UPDATED_ENTRIES) {
    const remedy = "Send single files with mesarch service cp. If no service writes there, add :ro to its mounts.";
    report.warn(mount.field, `${name} has changed here, but a volume with more than ${MAX_UPDATED_ENTRIES} files is not updated`, remedy);
    writablePaths.push({ name, mounts: [], isTooLarge: true });
    return unchanged;
  }
  if (isLarge && !overwrites) {
    writablePaths.push({ name, mounts: [], unsentReason: `it has more than ${MAX_RESENT_MIB} MiB`, hasNoList: store.deployed?.except === undefined });
    return unchanged;
  }
  return { ...stored, ...(isLarge && { content }), fill: fillOf(use, entries, store) };
}

function readableTree(use: VolumeUse, hidden: readonly string[]): [TreeEntry[], fingerprint: string | undefined] {
  const { field, path } = use.mount;
  const entries = listTree(use.draft.project.local, field, path!, hidden);
  const bad = entries.find(({ name, isLink, isReadable }) => (isReadable === false && !isLink) || basename(name).startsWith(".wh."));
  if (bad !== undefined) field.refuse(`${join(path!, bad.name)} cannot be ${bad.isReadable === false ? "read" : "uploaded"}`, "");
  return [entries, fingerprintOf(use, entries)];
}

function fillOf(use: VolumeUse, entries: readonly TreeEntry[], store: StoreContent): Fill {
  const { draft, mount, kind, key } = use;
  warnOfSetIdBits(draft, mount, entries);
  const hidden = hiddenPaths(use, store);
  const isDeployed = store.listed.has(key);
  const overwrites = isOverwritten(use) && isDeployed;
  const from = addImage(use, { path: mount.path!, ...(hidden.length > 0 && { hidden }), ...(overwrites && { overwrites }) });
  const mounts = store.uses.filter((each) => each.key === key).map((each) => ({ service: each.draft.id, target: filledTarget(each) }));
  draft.project.writablePaths.push({ name: describeKey(key), mounts, ...(isDeployed && { images: { next: from, deployed: store.deployed?.from } }) });
  // What a service writes to an inner directory does not hold back the edits around it. One of size 0 has no image of its own.
  const inner = store.uses.filter((each) => each.key !== key && isInside(each.key, key) && !each.mount.isReadOnly);
  const separate = inner
    .filter((each) => (store.listed.get(each.key)?.size ?? Number(!isDeployed)) > 0)
    .map((each) => each.key.slice(key.length + 1));
  const access = { ...accessOf(entries[0]!), ...(kind === "file" && { mode: "755" }) };
  // The last value may come from a machine whose clock is ahead.
  const lastMs = store.deployed?.overwriteAtMs;
  const overwriteAtMs = overwrites ? Math.max(Date.now(), (lastMs ?? 0) + 1) : lastMs;
  return { from, access, except: [...new Set([...hidden, ...separate])].sort(), overwriteAtMs };
}

/** Only a directory can be filled, so the directory of a writable file is mounted too. */
export function filledTarget({ kind, mount }: VolumeUse): string {
  return kind === "file" ? `/.mesarch/files${mount.target}` : mount.target;
}

function addImage({ draft: { project }, kind, key }: VolumeUse, image: Omit<DirectoryImage, "kind">): string {
  // It must not take the name of a built image.
  const name = `initial-${project.name}-${describeKey(key)}`;
  return addLocalImage(project.localImages, name, { kind: "directory", ...image, ...(kind === "file" && { isFile: true }) });
}

function isOverwritten(use: VolumeUse): boolean {
  return use.draft.project.overwrite?.some((given) => namesPath(given, use)) === true;
}

/** `given` is a value of `--overwrite`: the path as `apply` prints it, or one from the working directory. */
export function namesPath(given: string, { key, mount }: VolumeUse): boolean {
  return mount.path !== undefined && (given === describeKey(key) || resolve(given) === resolve(mount.path));
}

/** The subdirectories that a volume hides in every mount of this directory, such as `node_modules`. Their files are not uploaded. */
function hiddenPaths({ key, kind }: VolumeUse, { uses }: StoreContent): string[] {
  const [first = [], ...others] = uses
    .filter((use) => use.key === key && kind === "directory")
    .map(({ draft, mount: { target } }) =>
      draft.mounts
        .filter((inner) => inner.type !== "bind" && inner.target.startsWith(`${target}/`))
        .map((inner) => inner.target.slice(target.length + 1)),
    );
  const isShown = (path: string): boolean => uses.some((use) => use.key !== key && overlaps(use.key, `${key}/${path}`));
  return first.filter((path) => others.every((paths) => paths.includes(path)) && !isShown(path)).sort();
}

function mebibytesOf(entries: readonly TreeEntry[]): number {
  return entries.reduce((sum, { size }) => sum + Math.ceil(size / 4_096) * 4_096, 0) / 2 ** 20;
}

/**
 * Returns undefined if there are no files. It is short, and leaves out the content of private files, because everyone who may view the
 * service sees it. That of release 0.4.0 includes them.
 */
function fingerprintOf({ draft, mount }: VolumeUse, entries: readonly TreeEntry[], includesPrivate: boolean = false): string | undefined {
  const files = entries.filter(({ kind, name }) => kind === "file" && !isInside(name, ".git"));
  const hash = createHash("sha256");
  let left = MAX_HASHED_BYTES;
  for (const { name, size, isSecret } of files) {
    hash.update(`${name}\0${size}\0`);
    if (size > Math.min(left, MAX_HASHED_FILE_BYTES) || (isSecret && !includesPrivate)) continue;
    left -= size;
    const file = attemptRead(mount.field, join(mount.path!, name), draft.project.local.read);
    if (file?.kind === "file") hash.update(file.content);
  }
  return files.length === 0 ? undefined : hash.digest("hex").slice(0, 4);
}
