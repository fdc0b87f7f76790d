/** The local files of a Compose project, and where in them a value was written. */
import { isAbsolute, join } from "node:path";
import type { Position } from "../../frameworks/common/documents/document.ts";
import type { Field } from "../../frameworks/common/documents/field.ts";
import { fileTrouble } from "../../util/base/file-errors.ts";

export type LocalEntry =
  | { readonly kind: "file"; readonly content: Uint8Array; readonly isExecutable: boolean }
  | { readonly kind: "directory"; readonly names: readonly string[] };

/** Returns undefined if the path does not exist. Throws if it cannot be read. This is the translation's only access to the outside. */
export type ReadLocal = (path: string) => LocalEntry | undefined;

export interface SourceFile {
  readonly path: string;
  readonly content: Uint8Array;
}

/** A value keeps its position when files are merged. */
export interface SourcePosition extends Position {
  readonly file: string;
  /** The base of relative paths. */
  readonly directory: string;
}

export function localPath(field: Field, path: string = field.string()): string {
  return isAbsolute(path) ? path : join((field.node.position as SourcePosition).directory, path);
}

/** Errors are reported at `field`. */
export function findEntry(read: ReadLocal, field: Field, path: string): LocalEntry | undefined {
  try {
    return read(path);
  } catch (error) {
    return field.refuse(`${path} cannot be read: ${fileTrouble(error)}`, "Check the file.");
  }
}

/** Reads the file that `field` names. */
export function requireFile(read: ReadLocal, field: Field): SourceFile {
  const path = localPath(field);
  const entry = findEntry(read, field, path);
  if (entry?.kind === "file") return { path, content: entry.content };
  return field.refuse(`${path} ${entry === undefined ? "does not exist" : "is a directory"}`, "Create the file, or correct the path.");
}
