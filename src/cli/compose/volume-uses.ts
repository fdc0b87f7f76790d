/** Finds the mounts whose data must be kept: named volumes, and local paths that a service writes. */
import { join, relative } from "node:path";
import type { Field } from "../../frameworks/common/documents/field.ts";
import type { App } from "../../frameworks/services/definitions/app.ts";
import { fieldAt } from "../../frameworks/services/definitions/field-paths.ts";
import type { Draft } from "./draft.ts";
import { INIT_DIRECTORY, isCopiedFile, looksLikeFile } from "./files.ts";
import { checkPath, isWithin } from "./links.ts";
import { type Mount, readMount } from "./mount.ts";
import type { Keys, Report } from "./report.ts";
import { attemptRead, localPath } from "./sources.ts";
import { isInside, keysIn, overlaps } from "./stores.ts";
import { readMebibytes } from "./values.ts";
import { mountTmpfsVolumes, readTmpfsOptions, type TmpfsOptions } from "./tmpfs-volumes.ts";

/** `volumes_from` repeats mounts. Each adds about this much text to the definitions. */
const MOUNT_COST = 200;

interface VolumeSettings {
  readonly size?: number | undefined;
  /** The volume is a directory of this agent, which all instances of all its services share. */
  readonly host?: string | undefined;
  readonly perInstance?: boolean | undefined;
  readonly tmpfs?: TmpfsOptions | undefined;
  /** The key `external`, if it says that the volume exists already. */
  readonly external?: Field | undefined;
  /** The key `name`, under which Docker stores the volume. */
  readonly name?: Field | undefined;
}

export interface VolumeUse extends VolumeSettings {
  readonly draft: Draft;
  readonly mount: Mount;
  readonly kind: "named" | "directory" | "file" | "anonymous";
  /** Its path in a store; see stores.ts. */
  readonly key: string;
}

/** Sets the `mounts` of each draft. */
export function readMounts(drafts: readonly Draft[]): void {
  const own = new Map(drafts.map((draft) => [draft, draft.check(() => draft.keys.list("volumes", (entry) => readOwnMount(draft, entry))) ?? []]));
  const done = new Set<Draft>();
  const complete = (draft: Draft): readonly Mount[] => {
    if (done.has(draft)) return draft.mounts;
    done.add(draft);
    const inherited = draft.check(() => draft.keys.list("volumes_from", (entry) => inherit(entry))) ?? [];
    const lastByTarget = new Map([...inherited.flat(), ...own.get(draft)!].map((mount) => [mount.target, mount]));
    // The order of a service's persistent volumes cannot change, so it must not depend on their order in the file.
    draft.mounts = [...lastByTarget.values()].sort((a, b) => Number(a.source > b.source) - Number(a.source < b.source));
    return draft.mounts;
  };
  const inherit = (entry: Field): Mount[] => {
    const [name = "", mode] = entry.string().split(":");
    if (name === "container") entry.refuse("names a container of Docker", "Name a service of this project.");
    if (mode !== undefined && mode !== "ro" && mode !== "rw") entry.refuse("is not valid", "Write SERVICE or SERVICE:ro.");
    const other = drafts.find((draft) => draft.name === name);
    if (other === undefined) return entry.refuse(`there is no active service ${name}`, "Correct the name, or enable its profile with --profile.");
    const mounts = complete(other).filter(({ type }) => type !== "tmpfs");
    other.project.report.spend(entry, mounts.length * MOUNT_COST);
    const remedy = `List each VOLUME of its image that you need in the volumes of ${name}.`;
    if (mounts.length === 0) entry.refuse(`${name} lists no volumes`, remedy);
    other.project.report.warn(entry, `gives only the volumes that the file lists for ${name}`, remedy);
    return mounts.map((mount) => ({ ...mount, isReadOnly: mount.isReadOnly || mode === "ro" }));
  };
  for (const draft of drafts) complete(draft);
}

function readOwnMount({ project, id, deployed }: Draft, entry: Field): Mount {
  const mount = { ...readMount(entry, project.report), service: id };
  if (mount.type !== "bind" || mount.source.startsWith("/")) return mount;
  const { source } = mount;
  const home = /^~(?:\/|$)/.test(source) ? (project.variables.get("HOME") ?? entry.refuse("needs the variable HOME", "Set it.")) : undefined;
  const path = localPath(entry, home === undefined ? source : join(home, source.slice(1)));
  // Links in the home directory are the user's own.
  if (home === undefined || isWithin(project.local.directory, path)) checkPath(project.local, entry, path);
  // Another checkout, such as that of CI, lacks the files that are not committed.
  if (hasCopyAt(deployed, mount) && attemptRead(entry, path, project.local.stat) === undefined) {
    entry.refuse(`${path} does not exist here, but the deployed service has a copy of it`, "Create it, correct the path, or remove the mount.");
  }
  return { ...mount, path };
}

function hasCopyAt(app: App | undefined, { target, isReadOnly }: Mount): boolean {
  // A writable directory is never a copy, but may have other mounts inside it.
  const isCopied = (path: string): boolean => (isReadOnly || target.startsWith(INIT_DIRECTORY) ? isInside(path, target) : path === target);
  const hasImage = app?.container?.volumes.some((volume) => "image" in volume && volume.containerPath === target) === true;
  return hasImage || app?.files?.some(({ path }) => isCopied(path)) === true;
}

export function findUses(drafts: readonly Draft[]): VolumeUse[] {
  const candidates = drafts.flatMap((draft) => draft.mounts.flatMap((mount) => draft.check(() => useOf(draft, mount)) ?? []));
  const stored = [...(drafts[0]?.project.deployed.values() ?? [])].flatMap(keysIn);
  const written = candidates.filter((use) => use.mount.path !== undefined && use.draft.check(() => isWritten(use, stored))).map(({ key }) => key);
  // A copy of a read-only path would not show what another mount writes there.
  const isKept = ({ key, mount }: VolumeUse): boolean =>
    mount.path === undefined || (!mount.target.startsWith(INIT_DIRECTORY) && written.some((other) => overlaps(key, other)));
  refuseSharedNames(candidates);
  const uses = mountTmpfsVolumes(candidates.filter(isKept));
  warnOfSeparateParts(uses.filter(({ mount }) => mount.path !== undefined));
  return uses;
}

/** In Docker, volumes with the same `name` are one volume. Here they would have separate data. */
function refuseSharedNames(uses: readonly VolumeUse[]): void {
  const firstByName = new Map<string, VolumeUse>();
  for (const use of uses) {
    const { draft, mount, name } = use;
    if (name === undefined) continue;
    const first = firstByName.getOrInsert(name.string(), use).mount.source;
    if (first === mount.source) continue;
    const remedy = `Mount ${first} in its place. To keep two volumes, remove name.`;
    draft.project.report.refuse(name, `is also the name of ${first}, but the two volumes would not share their data`, remedy);
  }
}

/** A writable file has a volume of its own, and the key of a directory above the project does not contain those of the project. */
function warnOfSeparateParts(uses: readonly VolumeUse[]): void {
  const distinct = [...new Map(uses.map((use) => [use.key, use])).values()];
  for (const { draft, mount, key } of distinct) {
    const outer = distinct.find((other) => !overlaps(key, other.key) && isWithin(other.mount.path!, mount.path!))?.mount.source;
    if (outer === undefined) continue;
    draft.project.report.warn(mount.field, `is a separate volume, so ${outer} does not show its changes`, `If that matters, mount ${outer} here.`);
  }
}

function isWritten({ draft, mount, kind, key }: VolumeUse, stored: readonly string[]): boolean {
  if (mount.isReadOnly || mount.target.startsWith(INIT_DIRECTORY)) return false;
  return kind === "directory" || stored.includes(key) || !isCopiedFile(draft.project, mount);
}

function useOf(draft: Draft, mount: Mount): VolumeUse | undefined {
  const { field, type, source, target, path, size } = mount;
  if (path !== undefined) {
    const key = localKeyOf(draft, source, path);
    const fileKey = `local/files/${encodeURIComponent(key.toWellFormed())}`;
    return isFile(draft, mount, key, fileKey) ? { draft, mount, kind: "file", key: fileKey, size } : { draft, mount, kind: "directory", key, size };
  }
  if (size !== undefined) field.refuse("only a local path has its size here", "Give a named volume its size in the top-level volumes.");
  if (type !== "volume") return undefined;
  if (source === "") return { draft, mount, kind: "anonymous", key: `anonymous/${mount.service}/${encodeURIComponent(target.toWellFormed())}` };
  if (!/^[\w.-]{1,200}$/.test(source)) field.refuse(`${source} is not a valid volume name`, "Begin a local path with ./.");
  const settings = draft.project.report.object(draft.declared("volumes", field, source), (keys) => readSettings(keys, draft.project.report));
  return { ...settings, draft, mount, kind: "named", key: `volume-${source}/data` };
}

/** The key is the same on every machine, wherever the project is checked out. */
function localKeyOf({ project }: Draft, source: string, path: string): string {
  if (/^~(?:\/|$)/.test(source)) return join("local/home", relative(project.variables.get("HOME")!, path).replaceAll("../", "%2E%2E/"));
  const parts = relative(project.local.directory, path).split("/");
  const ups = parts.filter((part) => part === "..").length;
  return join("local", ups === 0 ? "project" : `up-${ups}`, ...parts.slice(ups));
}

/** A deployed volume stays what it is, whatever this machine has at its path. */
function isFile({ project }: Draft, mount: Mount, key: string, fileKey: string): boolean {
  const stored = [...project.deployed.values()].flatMap(keysIn);
  if (stored.includes(fileKey) || stored.includes(key)) return stored.includes(fileKey);
  const stats = attemptRead(mount.field, mount.path!, project.local.stat);
  if (stats?.kind === "other") mount.field.refuse(`${mount.source} is neither a file nor a directory`, "Remove the mount, or correct the path.");
  return stats === undefined ? looksLikeFile(mount) : stats.kind === "file";
}

function readSettings(keys: Keys, report: Report): VolumeSettings {
  const mountIt = "Mount the storage on the agents, and use its absolute path.";
  keys.read("driver", (field) => field.string() === "local" || field.refuse("only the driver local is supported", mountIt));
  const device = fieldAt(keys.self, "driver_opts.device")?.node;
  const localDevice = device?.kind === "scalar" && String(device.value).startsWith(".") ? String(device.value) : undefined;
  const remedy = localDevice === undefined ? mountIt : `In the services' volumes, write ${localDevice} in place of this name.`;
  const tmpfs = readTmpfsOptions(keys.self, report);
  if (tmpfs === undefined) keys.unsupported("driver_opts", remedy);
  else keys.ignore("driver_opts");
  const external = keys.read("external", (field) => (field.node.kind === "object" || field.boolean() ? field : undefined));
  const name = keys.read("name", (field) => (field.string() === "" ? undefined : field));
  keys.withoutEffect("name", "A volume belongs to its project.");
  keys.ignore("labels");
  const settings = keys.object("x-mesarch", (own) => {
    const host = own.read("host", (field) => (field.isEmpty ? field.refuse("is empty", "Name a host of mesarch agent list.") : field.string()));
    if (host !== undefined) for (const key of ["size", "perInstance"]) own.get(key)?.refuse("cannot be combined with host", "Remove one of them.");
    return { host, size: own.read("size", readMebibytes), perInstance: own.flag("perInstance") };
  });
  return { ...settings, tmpfs, external, name };
}
