/** Reads what becomes the `files` of a definition: mounts of local paths, `configs` and `secrets`. */
import { isUtf8 } from "node:buffer";
import { join, posix } from "node:path";
import type { FileAccess } from "../../core/model/docker-annotations.ts";
import type { Field } from "../../frameworks/common/documents/field.ts";
import { limits } from "../../frameworks/services/definitions/limits.ts";
import { ACCOUNT_ID, readFileMode } from "../../frameworks/services/definitions/read-files.ts";
import type { Draft } from "./draft.ts";
import type { Mount } from "./mount.ts";
import type { Keys } from "./report.ts";
import { findEntry, localPath, requireFile } from "./sources.ts";
import { readText } from "./values.ts";

/** Leaves room for the rest of the definition. */
const MAX_FILES_BYTES = limits.definitionBytes - 8 * 1024;
const MAX_SECRET_BYTES = 64 * 1024;
/** Bounds the walk through a tree that has few files, or links to its own directories. */
const MAX_VISITED = 4 * limits.files;
/** Database images only read this directory, and few files mark it as read-only. */
const INIT_DIRECTORY = "/docker-entrypoint-initdb.d";
const BUILD_THEM_IN = "Build large files into the image.";

type Section = "configs" | "secrets";

export function addLocalFiles(draft: Draft, { field, source, target, isReadOnly }: Mount): void {
  const { read, report, variables } = draft.project;
  const root = localPath(field, source.startsWith("~") ? (variables.get("HOME") ?? "~") + source.slice(1) : source);
  const found = findEntry(read, field, root);
  if (!isReadOnly && !target.startsWith(INIT_DIRECTORY)) {
    const remedy = "Use a named volume for data, add :ro to send a copy of small files, or build them into the image.";
    if (found?.kind !== "file" || found.content.length === 0 || !isText(found.content))
      field.refuse(`${source} is a local path, which the cluster cannot write to`, remedy);
    report.warn(field, `the service gets a read-only copy of ${source}`, "Add :ro, or use a named volume if it writes there.");
  }
  // As a bind mount would, this hides the image's own files in the directory.
  if (found?.kind === "directory") draft.addParameter(field, "tmpfs", `${target}:size=64k,mode=755`);
  const paths = [""];
  for (const path of paths) {
    const entry = findEntry(read, field, join(root, path)) ?? field.refuse(`${join(root, path)} does not exist`, "Create it, or correct the path.");
    if (entry.kind === "file") addFile(draft, field, { path: posix.join(target, path), mode: entry.isExecutable ? "555" : "444" }, entry.content);
    else if (paths.length + entry.names.length > MAX_VISITED) field.refuse(`has more than ${limits.files} files`, BUILD_THEM_IN);
    else paths.push(...entry.names.toSorted().map((name) => posix.join(path, name)));
  }
}

/** Replaces an earlier file at the same path. A string is the name of a stored secret. */
function addFile(draft: Draft, field: Field, access: FileAccess, content: Uint8Array | string): void {
  const files = draft.files.filter(({ path }) => path !== access.path);
  if (typeof content === "string") files.push({ ...access, secret: content });
  else if (isText(content)) files.push({ ...access, text: Buffer.from(content).toString() });
  else files.push({ ...access, base64: Buffer.from(content).toString("base64") });
  if (files.length > limits.files || JSON.stringify(files).length > MAX_FILES_BYTES) {
    field.refuse(`exceeds the ${limits.files} files and ${MAX_FILES_BYTES / 1024} KiB that a service can carry`, BUILD_THEM_IN);
  }
  draft.files = files;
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
  if (file !== undefined) return requireFile(project.read, file).content;
  if (content !== undefined) return Buffer.from(readText(content));
  if (variable === undefined) return (legacyName ?? keys.get("name"))?.string() ?? name;
  const value = project.variables.get(variable.string());
  return Buffer.from(value ?? variable.refuse(`the variable ${variable.string()} is not set`, "Set it in the environment or in .env."));
}
