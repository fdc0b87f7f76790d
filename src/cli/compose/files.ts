/** Reads what becomes the `files` of a definition: mounts of local paths, `configs` and `secrets`. */
import { isUtf8 } from "node:buffer";
import { join, posix, relative } from "node:path";
import type { FileAccess } from "../../core/model/docker-annotations.ts";
import type { Field } from "../../frameworks/common/documents/field.ts";
import type { MountedFile } from "../../frameworks/services/definitions/app.ts";
import { limits } from "../../frameworks/services/definitions/limits.ts";
import { ACCOUNT_ID, readFileMode } from "../../frameworks/services/definitions/read-files.ts";
import type { Draft, Project } from "./draft.ts";
import { listTree, requireFile } from "./links.ts";
import { addLocalImage } from "./local-images.ts";
import type { Mount } from "./mount.ts";
import type { Keys } from "./report.ts";
import { attemptRead, type LocalFiles } from "./sources.ts";
import { readText } from "./values.ts";

/** Leaves room for the rest of the definition. */
const MAX_FILES_BYTES = limits.definitionBytes - 8 * 1024;
const MAX_COPIED_TEXT_BYTES = 1024 * 1024;
/** Database images only read this directory, and few files mark it as read-only. */
export const INIT_DIRECTORY = "/docker-entrypoint-initdb.d";
const MAX_SECRET_BYTES = 64 * 1024;
/** Bounds the walk through a tree that has few files, or links to its own directories. */
const MAX_VISITED = 4 * limits.files;
const FILE_NAME = /(?:\.(?:json|ya?ml|toml|ini|conf|cfg|cnf|xml|env|txt|log|pem|crt|key|db|sqlite3?|sql|sh|py|js|php)|\/Caddyfile)$/;

type Section = "configs" | "secrets";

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
  const [top] = listTree(local, field, root);
  if (top === undefined && looksLikeFile(mount)) field.refuse(`${root} does not exist`, "Create it, or correct the path.");
  if (top === undefined) report.warn(field, `${root} does not exist, so the service gets an empty directory`, "Create it, or correct the path.");
  if (top?.kind === "file" && !isReadOnly && !target.startsWith(INIT_DIRECTORY)) {
    report.warn(field, `the service gets a read-only copy of ${source}`, "Add :ro, or mount its directory if the service writes there.");
  }
  const copies = top === undefined ? [] : copiesOf(local, mount);
  if (copies === undefined || !tryToAdd(draft, copies)) return addImageVolume(draft, target, root, top?.kind === "file");
  // As a bind mount would, this hides the image's own files in the directory.
  if (top?.kind !== "file") draft.addParameter(field, "tmpfs", `${target}:size=64k,mode=755`);
}

/** Follows links. Returns undefined if the files cannot be part of a definition. */
function copiesOf(local: LocalFiles, { field, path: root, target }: Mount): MountedFile[] | undefined {
  const files: MountedFile[] = [];
  const paths = [""];
  for (const path of paths) {
    const stats = attemptRead(field, join(root!, path), local.stat);
    if (stats === undefined || stats.kind === "other" || (stats.kind === "file" && stats.size > MAX_FILES_BYTES)) return undefined;
    const entry = attemptRead(field, join(root!, path), local.read)!;
    if (entry.kind === "file") files.push(fileOf({ path: posix.join(target, path), mode: entry.isExecutable ? "555" : "444" }, entry.content));
    else if (paths.length + entry.names.length > MAX_VISITED) return undefined;
    else paths.push(...entry.names.toSorted().map((name) => posix.join(path, name)));
  }
  return files;
}

function addImageVolume({ project, volumes }: Draft, containerPath: string, path: string, isFile: boolean): void {
  const name = `${project.name}-${relative(project.local.directory, path)}`;
  const image = addLocalImage(project.localImages, name, { kind: "directory", path, ...(isFile && { isFile }) });
  volumes.push({ containerPath, image, ...(isFile && { imagePath: "/file" }) });
}

/** A string is the name of a stored secret. */
function fileOf(access: FileAccess, content: Uint8Array | string): MountedFile {
  if (typeof content === "string") return { ...access, secret: content };
  return isText(content) ? { ...access, text: Buffer.from(content).toString() } : { ...access, base64: Buffer.from(content).toString("base64") };
}

/** Replaces earlier files at the same paths. Adds nothing if the definition has no room for all. */
function tryToAdd(draft: Draft, added: readonly MountedFile[]): boolean {
  const files = [...draft.files.filter(({ path }) => !added.some((file) => file.path === path)), ...added];
  if (files.length > limits.files || JSON.stringify(files).length > MAX_FILES_BYTES) return false;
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
    const access = {
      path: posix.resolve(directory, keys?.get("target")?.string() ?? name),
      mode: keys?.read("mode", readFileMode) ?? "444",
      uid: keys?.read("uid", (field) => field.integer(ACCOUNT_ID)),
      gid: keys?.read("gid", (field) => field.integer(ACCOUNT_ID)),
    };
    const declared = draft.declared(section, source);
    const content = project.report.object(declared, (each) => readContent(draft, each, name));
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

/** For an external config or secret, returns the name of the stored secret. */
function readContent({ project }: Draft, keys: Keys, name: string): Uint8Array | string {
  for (const key of ["driver", "driver_opts", "template_driver"]) keys.unsupported(key, "Use file, environment or external.");
  keys.ignore("labels", "name");
  const [file, variable, content, external] = ["file", "environment", "content", "external"].map((key) => keys.get(key));
  const legacyName = external?.node.kind === "object" ? keys.object("external", (inner) => inner.require("name")) : undefined;
  const isExternal = legacyName !== undefined || external?.boolean();
  if ([file, variable, content, isExternal].filter(Boolean).length !== 1) {
    keys.self.refuse("needs exactly one of file, environment, content and external", "Give it one source.");
  }
  if (file !== undefined) return requireFile(project.local, file).content;
  if (content !== undefined) return Buffer.from(readText(content));
  if (variable === undefined) return (legacyName ?? keys.get("name"))?.string() ?? name;
  const value = project.variables.get(variable.string());
  return Buffer.from(value ?? variable.refuse(`the variable ${variable.string()} is not set`, "Set it in the environment or in .env."));
}
