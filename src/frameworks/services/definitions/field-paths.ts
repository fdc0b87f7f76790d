/** Reads and replaces nested fields of a document by paths such as `container.docker.network`. Other fields keep their positions. */
import type { DocumentNode } from "../../common/documents/document.ts";
import { Field } from "../../common/documents/field.ts";

/** Warnings about the result are discarded, because the field is read again later. */
export function fieldAt(root: Field, path: string): Field | undefined {
  let field = root;
  for (const name of path.split(".")) {
    if (field.node.kind !== "object" || !field.has(name)) return undefined;
    field = new Field(field.node.entries.get(name)!.value, field.path === "" ? name : `${field.path}.${name}`);
  }
  return field;
}

/** Returns a copy in which the field has this value, or is removed. Nothing changes if its parent is not an object. */
export function withField(root: Field, path: string, value: DocumentNode | undefined): Field {
  return new Field(replace(root.node, path.split("."), value)!, root.path, root.warnings);
}

function replace(node: DocumentNode | undefined, [name, ...rest]: readonly string[], value: DocumentNode | undefined): DocumentNode | undefined {
  if (name === undefined) return value;
  if (node?.kind !== "object") return node;
  const entries = new Map(node.entries);
  const child = replace(entries.get(name)?.value, rest, value);
  if (child === undefined) entries.delete(name);
  else entries.set(name, { keyPosition: entries.get(name)?.keyPosition, value: child });
  return { ...node, entries };
}
