/** Reads what becomes the `files` of a definition: mounts of local paths, `configs` and `secrets`. */
import { isUtf8 } from "node:buffer";
import { hash } from "node:crypto";
import { basename, join, posix, relative } from "node:path";
import type { FileAccess } from "../../core/model/containers/docker-annotations.ts";
import { annotationValues, MOUNT_ACCESS_ANNOTATION, mountAccessAnnotation } from "../../core/model/containers/local-mounts.ts";
import type { Field } from "../../frameworks/common/documents/field.ts";
import type { MountedFile } from "../../frameworks/services/definitions/app.ts";
import { limits } from "../../frameworks/services/definitions/limits.ts";
import { ACCOUNT_ID, readFileMode } from "../../frameworks/services/definitions/read-files.ts";
import type { Draft, Project } from "./draft.ts";
import { listTree, requireFile, type TreeEntry } from "./links.ts";
import { type Access, accessOf, isPrivate, warnOfSetIdBits } from "./local-access.ts";
import { addLocalImage, type DirectoryImage } from "./local-images.ts";
import type { Mount } from "./mount.ts";
import { targetsOf } from "./nested-mounts.ts";
import type { Keys } from "./report.ts";
import { attemptRead } from "./sources.ts";
import { readText } from "./values.ts";

/** Leaves room for the rest of the definition. */
const MAX_FILES_BYTES = limits.definitionBytes - 8 * 1024;
const MAX_COPIED_TEXT_BYTES = 1024 * 1024;
/** Database images only read this directory, and few files mark it as read-only. */
export const INIT_DIRECTORY = "/docker-entrypoint-initdb.d";
const MAX_SECRET_BYTES = 64 * 1024;
/** For the annotations of a service's copied directories, which are part of the rest of its definition. */
const MAX_DIRECTORIES_BYTES = 1_024;
const FILE_NAME = /(?:\.(?:json|ya?ml|toml|ini|conf|cfg|cnf|xml|env|txt|log|pem|crt|key|db|sqlite3?|sql|sh|py|js|php)|\/Caddyfile)$/;

type Section = "configs" | "secrets";

interface LocalSource {
  readonly path: string;
  readonly access: Access;
  readonly isPrivate: boolean;
}

/** For a path that does not exist. Docker would create a directory, which the program could not use. */
export function looksLikeFile({ source, target }: Mount): boolean {
  return FILE_NAME.test(source) && FILE_NAME.test(target);
}

/** A small text file is almost always configuration, whose changes must reach the service, even if its mount lacks `:ro`. */
export function isCopiedFile({ local }: Project, { field, path }: Mount): boolean {
  const size = attemptRead(field, path!, local.stat)?.size ?? 0;
  const file = size > 0 && size <= MAX_COPIED_TEXT_BYTES ? attemptRead(field, path!, local.read) : undefined;
  return file?.kind === "file" && isText(file.content);
}

/** Gives the service a read-only copy of a local path. */
export function addLocalFiles(draft: Draft, mount: Mount): void {
  const { field, source, target, isReadOnly } = mount;
  const { local, report } = draft.project;
  const root = mount.path!;
  const inner = targetsOf(draft)
    .filter((other) => other.startsWith(`${target}/`))
    .map((other) => other.slice(target.length + 1))
    .sort();
  const entries = listTree(local, field, root, inner);
  const [top] = entries;
  if (top === undefined && looksLikeFile(mount)) field.refuse(`${root} does not exist`, "Create it, or correct the path.");
  if (top === undefined) report.warn(field, `${root} does not exist, so the service gets an empty directory`, "Create it, or correct the path.");
  if (top?.kind === "file" && !isReadOnly && !target.startsWith(INIT_DIRECTORY)) {
    report.warn(field, `the service gets a read-only copy of ${source}`, "Add :ro, or mount its directory if the service writes there.");
  }
  warnOfSetIdBits(draft, mount, entries);
  // Each copy is a mount, which would cover the one that the file lists at its path.
  const shown = entries.filter(({ name }) => !inner.includes(name));
  const isCopied = tryToCopy(draft, mount, shown);
  if (!isCopied)
    addImageVolume(draft, target, {
      kind: "directory",
      path: root,
      ...(top?.kind === "file" && { isFile: true }),
      ...(inner.length > 0 && { hidden: inner }),
    });
  // As a bind mount would, this hides the image's own files in the directory.
  else if (top?.kind !== "file") draft.addParameter(field, "tmpfs", `${target}:size=64k,mode=755`);
  for (const entry of isCopied ? shown.filter(({ kind }) => kind === "directory") : [top!]) {
    draft.addParameter(field, "annotation", mountAccessAnnotation({ ...accessOf(entry), path: posix.join(target, entry.name) }));
  }
}

/** Adds nothing if the files cannot be part of the definition. */
function tryToCopy(draft: Draft, { field, path: root, target }: Mount, entries: readonly TreeEntry[]): boolean {
  const { local, secrets } = draft.project;
  const files = entries.filter(({ kind }) => kind === "file");
  const directories = entries
    .filter(({ kind }) => kind === "directory")
    .map(({ name }) => mountAccessAnnotation({ mode: "755", path: posix.join(target, name) }));
  const earlier = annotationValues(draft.parameters, MOUNT_ACCESS_ANNOTATION);
  if (entries.some(({ kind, isLink }) => kind === "other" || isLink) || files.length > limits.files) return false;
  if (directories.length > 1 && JSON.stringify([earlier, directories]).length > MAX_DIRECTORIES_BYTES) return false;
  if (files.some((file) => file.size > (file.isSecret ? MAX_SECRET_BYTES : MAX_FILES_BYTES))) return false;
  const added = new Map<string, Uint8Array>();
  const copies = files.map((file) => {
    const path = join(root!, file.name);
    const entry = attemptRead(field, path, local.read);
    const content = entry?.kind === "file" ? entry.content : field.refuse(`${path} changed while it was read`, "Try again.");
    const secret = file.isSecret && content.length > 0 ? secretNameOf(draft.project, path) : undefined;
    if (secret !== undefined) added.set(secret, content);
    return fileOf({ path: posix.join(target, file.name), ...accessOf(file) }, secret ?? content);
  });
  if (!tryToAdd(draft, copies)) return false;
  for (const [name, content] of added) secrets.set(name, content);
  for (const copy of copies) noteIfPrivate(draft, copy);
  return true;
}

/** The name is the same on every machine. A secret of the Compose file cannot have it, because of the second slash. */
function secretNameOf({ name, local }: Project, path: string): string {
  const own = relative(local.directory, path);
  return `${name}/files/${basename(own)
    .replaceAll(/[^\w.-]/g, "_")
    .slice(-64)}-${hash("sha256", own).slice(0, 8)}`;
}

function noteIfPrivate({ notes }: Draft, { path, mode, uid }: FileAccess): void {
  if (uid === undefined || !isPrivate({ mode: Number.parseInt(mode, 8) })) return;
  notes.push(`${path} has the owner and the mode of its local file, so only ${uid === 0 ? "root" : `root and the user ${uid}`} may read it`);
}

function addImageVolume({ project, volumes }: Draft, containerPath: string, files: DirectoryImage): void {
  const image = addLocalImage(project.localImages, `${project.name}-${relative(project.local.directory, files.path)}`, files);
  volumes.push({ containerPath, image, ...(files.isFile === true && { imagePath: "/file" }) });
}

/** A string is the name of a stored secret. */
function fileOf(access: FileAccess, content: Uint8Array | string): MountedFile {
  if (typeof content === "string") return { ...access, secret: content };
  return isText(content) ? { ...access, text: Buffer.from(content).toString() } : { ...access, base64: Buffer.from(content).toString("base64") };
}

/** Replaces earlier files at the same paths. Adds nothing if the definition has no room for all. */
function tryToAdd(draft: Draft, added: readonly MountedFile[]): boolean {
  const files = [...draft.files.filter(({ path }) => !added.some((file) => file.path === path)), ...added];
  // The owners count as the rest of the definition, so that they cannot make a file exceed the limit.
  if (files.length > limits.files || JSON.stringify(files, ["path", "mode", "text", "base64", "secret"]).length > MAX_FILES_BYTES) return false;
  draft.files = files;
  return true;
}

function addFile(draft: Draft, field: Field, access: FileAccess, content: Uint8Array | string): void {
  if (tryToAdd(draft, [fileOf(access, content)])) return;
  const remedy = "Mount large files in volumes instead, with :ro.";
  field.refuse(`exceeds the ${limits.files} files and ${MAX_FILES_BYTES / 1024} KiB that a service can carry`, remedy);
}

function isText(content: Uint8Array): boolean {
  return isUtf8(content) && !content.includes(0);
}

export function readFileReferences(draft: Draft, section: Section): void {
  const { project } = draft;
  const directory = section === "secrets" ? "/run/secrets" : "/";
  const add = (source: Field, keys?: Keys): void => {
    const name = source.string();
    const given = {
      mode: keys?.read("mode", readFileMode),
      uid: keys?.read("uid", (field) => field.integer(ACCOUNT_ID)),
      gid: keys?.read("gid", (field) => field.integer(ACCOUNT_ID)),
    };
    const declared = draft.declared(section, source);
    const { content, local } = project.report.object(declared, (each) => readContent(draft, each, name));
    // Docker mounts the file itself.
    const inherited = Object.values(given).every((value) => value === undefined) ? local?.access : undefined;
    const access = { path: posix.resolve(directory, keys?.get("target")?.string() ?? name), ...given, mode: given.mode ?? "444", ...inherited };
    if (inherited !== undefined) noteIfPrivate(draft, access);
    if (
      typeof content !== "string" &&
      section === "configs" &&
      local?.isPrivate === true &&
      content.length > 0 &&
      content.length <= MAX_SECRET_BYTES
    ) {
      const secret = secretNameOf(project, local.path);
      project.secrets.set(secret, content);
      return addFile(draft, source, access, secret);
    }
    if (typeof content === "string" || section === "configs") return addFile(draft, source, access, content);
    if (content.length > MAX_SECRET_BYTES) declared.refuse(`is larger than ${MAX_SECRET_BYTES / 1024} KiB`, "Split it.");
    if (!/^\w[\w.-]{0,127}$/.test(name)) declared.refuse("is not a valid name for a secret", "Use letters, digits, dots, dashes and underscores.");
    project.secrets.set(`${project.name}/${name}`, content);
    addFile(draft, source, access, `${project.name}/${name}`);
  };
  draft.keys.list(section, (entry) =>
    entry.node.kind === "object" ? project.report.object(entry, (keys) => add(keys.require("source"), keys)) : add(entry),
  );
}

/** For an external config or secret, the content is the name of the stored secret. `local` is set for a file. */
function readContent(
  { project }: Draft,
  keys: Keys,
  name: string,
): { readonly content: Uint8Array | string; readonly local?: LocalSource | undefined } {
  for (const key of ["driver", "driver_opts", "template_driver"]) keys.unsupported(key, "Use file, environment or external.");
  keys.ignore("labels", "name");
  const [file, variable, content, external] = ["file", "environment", "content", "external"].map((key) => keys.get(key));
  const legacyName = external?.node.kind === "object" ? keys.object("external", (inner) => inner.require("name")) : undefined;
  const isExternal = legacyName !== undefined || external?.boolean();
  if ([file, variable, content, isExternal].filter(Boolean).length !== 1) {
    keys.self.refuse("needs exactly one of file, environment, content and external", "Give it one source.");
  }
  if (file !== undefined) {
    const found = requireFile(project.local, file);
    const stats = attemptRead(file, found.path, project.local.stat);
    return {
      content: found.content,
      local: stats?.kind === "file" ? { path: found.path, access: accessOf(stats), isPrivate: isPrivate(stats) } : undefined,
    };
  }
  if (content !== undefined) return { content: Buffer.from(readText(content)) };
  if (variable === undefined) return { content: (legacyName ?? keys.get("name"))?.string() ?? name };
  const value = project.variables.get(variable.string());
  return { content: Buffer.from(value ?? variable.refuse(`the variable ${variable.string()} is not set`, "Set it in the environment or in .env.")) };
}
