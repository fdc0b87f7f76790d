/** Turns the files of a Compose project into one document: it interpolates each, resolves `include` and `extends`, and merges them. */
import { dirname, join } from "node:path";
import { DocumentError, documentOf, type DocumentNode, type Entry, type Position } from "../../frameworks/common/documents/document.ts";
import { Field } from "../../frameworks/common/documents/field.ts";
import { parseDocument } from "../../frameworks/common/documents/parse.ts";
import { fieldAt } from "../../frameworks/services/definitions/field-paths.ts";
import { readEnvFiles } from "./env-file.ts";
import { interpolate, type Variables } from "./interpolate.ts";
import { requireFile } from "./links.ts";
import { merge, MERGE_TAGS } from "./merge.ts";
import { entriesOf, entryOf, type Report } from "./report.ts";
import { attemptRead, type LocalFiles, localPath, type SourceFile, type SourcePosition } from "./sources.ts";

/** It also ends cycles. */
const MAX_REFERENCE_DEPTH = 10;
const MAX_REFERENCED_FILES = 1_000;
const VALUE_COST = 32;

interface Scope {
  readonly directory: string;
  readonly variables: Variables;
  /** The number of `include` and `extends` that led here. */
  readonly depth: number;
}

export class Loader {
  readonly #local: LocalFiles;
  readonly #report: Report;
  /** By their paths. */
  readonly #parsed = new Map<string, DocumentNode>();
  readonly #baseDocuments = new Map<Variables, Map<string, Field | undefined>>();
  #referencedFiles = 0;

  constructor(local: LocalFiles, report: Report) {
    this.#local = local;
    this.#report = report;
  }

  /** Adds the variables of `envFiles`, or else those of `.env`, to the `outer` ones, which take precedence. */
  variables(directory: string, envFiles: readonly SourceFile[], outer: Variables): Map<string, string> {
    const path = join(directory, ".env");
    const found = envFiles.length > 0 ? undefined : this.#report.attempt(() => attemptRead(new Field(documentOf(null)), path, this.#local.read));
    const files = found?.kind === "file" ? [{ path, content: found.content }] : envFiles;
    return new Map([...readEnvFiles(files, outer, this.#report), ...outer]);
  }

  load(files: readonly SourceFile[], scope: Scope): DocumentNode {
    let project = documentOf({});
    for (const document of files.flatMap((file) => this.documentsOf(file, scope))) {
      const include = fieldAt(document, "include");
      const included = include && this.#report.attempt(() => this.#report.list(include, (entry) => this.#include(entry, scope)));
      for (const node of [...(included ?? []), this.#withExtends(document, scope)]) project = merge(project, node, []) ?? project;
    }
    return project;
  }

  /** Returns the interpolated YAML documents of a file. */
  documentsOf({ path, content, parsed }: SourceFile, { directory, variables }: Scope): Field[] {
    const locate = (position: Position | undefined): SourcePosition => ({ line: 1, column: 1, ...position, file: path, directory });
    const convert = (node: DocumentNode, name: string, keyPosition?: Position): DocumentNode => {
      // A block begins in the line after its key, but people look for the key.
      const position = locate(node.kind === "scalar" ? node.position : (keyPosition ?? node.position));
      if (node.kind === "list") return { ...node, position, items: node.items.map((item, index) => convert(item, `${name}[${index}]`)) };
      if (node.kind === "object") {
        const entries = Array.from(node.entries, ([key, entry]): [string, Entry] => [
          key,
          { keyPosition: locate(entry.keyPosition), value: convert(entry.value, name === "" ? key : `${name}.${key}`, entry.keyPosition) },
        ]);
        return { ...node, position, entries: new Map(entries) };
      }
      const { value } = node;
      const field = new Field({ ...node, position }, name);
      if (typeof value !== "string") return field.node;
      return { ...node, position, value: this.#report.attemptInterpolation(() => interpolate(value, variables, field, this.#report)) ?? value };
    };
    try {
      const root = this.#parsed.getOrInsertComputed(path, () => parsed ?? parseDocument(content, MERGE_TAGS));
      this.#report.spend(new Field({ ...root, position: locate(undefined) }), content.length + sizeOf(root));
      const documents = (root.kind === "list" ? root.items : [root]).map((node) => new Field(convert(node, "")));
      documents.find(({ node }) => node.kind !== "object")?.refuse("this is not a Compose file", "Begin it with services:.");
      return documents;
    } catch (error) {
      if (!(error instanceof DocumentError)) throw error;
      this.#report.addError({ ...error.problem, position: locate(error.problem.position) });
      return [];
    }
  }

  #include(entry: Field, scope: Scope): DocumentNode {
    const filesIn = (field: Field | undefined, isComposeFile: boolean): SourceFile[] => {
      if (field === undefined) return [];
      return (field.node.kind === "list" && !field.isEmpty ? field.list(Infinity) : [field]).map((each) =>
        this.#referencedFile(each, scope, isComposeFile),
      );
    };
    const [paths, base, envFiles] =
      entry.node.kind === "object"
        ? this.#report.object(entry, (keys) => [keys.require("path"), keys.get("project_directory"), keys.get("env_file")])
        : [entry];
    const files = filesIn(paths, true);
    const directory = base === undefined ? dirname(files[0]!.path) : localPath(base);
    return this.load(files, { directory, variables: this.variables(directory, filesIn(envFiles, false), scope.variables), depth: scope.depth + 1 });
  }

  #withExtends(document: Field, scope: Scope): DocumentNode {
    const services = fieldAt(document, "services");
    if (services?.node.kind !== "object") return document.node;
    const resolved = entriesOf(services).map(
      ([name, service]) => [name, this.#report.attempt(() => this.#extended(service, document, scope))] as const,
    );
    for (const [name, value] of resolved) if (value !== undefined) services.node.entries.set(name, { keyPosition: value.position, value });
    return document.node;
  }

  #extended(service: Field, document: Field, scope: Scope): DocumentNode | undefined {
    const reference = fieldAt(service, "extends");
    if (reference === undefined) return service.node;
    checkDepth(reference, scope);
    const [name, path] =
      reference.node.kind === "object" ? this.#report.object(reference, (keys) => [keys.require("service"), keys.get("file")] as const) : [reference];
    const inner = { ...scope, directory: path === undefined ? scope.directory : dirname(localPath(path)), depth: scope.depth + 1 };
    const source = path === undefined ? document : this.#baseDocument(path, scope, inner.directory);
    const services = source && fieldAt(source, "services");
    const base = services && entryOf(services, name.string());
    if (base === undefined) return name.refuse("names no service of that file", "Correct the name.");
    const extended = this.#extended(base, source!, inner);
    this.#report.spend(reference, extended === undefined ? 0 : sizeOf(extended));
    return merge(extended, service.node, ["services", ""]);
  }

  /** Reads the file that `extends` names once for each set of variables, however many services extend it. */
  #baseDocument(path: Field, scope: Scope, directory: string): Field | undefined {
    const read = (): Field | undefined => this.documentsOf(this.#referencedFile(path, scope, true), { ...scope, directory })[0];
    return this.#baseDocuments.getOrInsertComputed(scope.variables, () => new Map()).getOrInsertComputed(localPath(path), read);
  }

  #referencedFile(field: Field, scope: Scope, isComposeFile: boolean): SourceFile {
    checkDepth(field, scope);
    if (++this.#referencedFiles > MAX_REFERENCED_FILES) field.refuse(`exceeds ${MAX_REFERENCED_FILES} references to other files`, "Join some files.");
    return requireFile(this.#local, field, isComposeFile);
  }
}

/** Counts each use of an anchor, and something for each value however short. */
function sizeOf(node: DocumentNode): number {
  if (node.kind === "scalar") return VALUE_COST + String(node.value).length;
  const sizes = node.kind === "list" ? node.items.map(sizeOf) : Array.from(node.entries, ([key, { value }]) => key.length + sizeOf(value));
  return sizes.reduce((sum, size) => sum + size, VALUE_COST);
}

function checkDepth(field: Field, { depth }: Scope): void {
  if (depth >= MAX_REFERENCE_DEPTH) field.refuse(`leads back to itself, or through more than ${MAX_REFERENCE_DEPTH} others`, "Remove the cycle.");
}
