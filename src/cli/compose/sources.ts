/** The local files of a Compose project, and where in them a value was written. */
import { isAbsolute, join } from "node:path";
import type { DocumentNode, Position } from "../../frameworks/common/documents/document.ts";
import type { Field } from "../../frameworks/common/documents/field.ts";
import { fileTrouble } from "../../util/base/file-errors.ts";

export type LocalEntry = { readonly kind: "file"; readonly content: Uint8Array } | { readonly kind: "directory"; readonly names: readonly string[] };

export interface LocalStats {
  /** For a link, this, the size, the mode and the owner describe its target. A link without a target is `other`. */
  readonly kind: "file" | "directory" | "other";
  readonly size: number;
  /** The permission bits, with the set-ID and sticky bits. */
  readonly mode: number;
  /** Absent where Docker does not show local owners to containers. */
  readonly uid?: number | undefined;
  readonly gid?: number | undefined;
  /** Default: true. */
  readonly isReadable?: boolean | undefined;
  readonly isLink: boolean;
  /** Absolute, and without links. */
  readonly realPath: string;
}

/** The translation's only access to the outside. Each function returns undefined if the path does not exist, and throws if it cannot be read. */
export interface LocalFiles {
  /** The project's directory. */
  readonly directory: string;
  readonly read: (path: string) => LocalEntry | undefined;
  readonly stat: (path: string) => LocalStats | undefined;
}

export interface SourceFile {
  readonly path: string;
  readonly content: Uint8Array;
  /** Set if the content has been parsed already. */
  readonly parsed?: DocumentNode;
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
export function attemptRead<T>(field: Field, path: string, read: (path: string) => T): T {
  try {
    return read(path);
  } catch (error) {
    return field.refuse(`${path} cannot be read: ${fileTrouble(error)}`, "Check the file.");
  }
}
