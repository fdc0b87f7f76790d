/** Checks that a call to a Mesos operator API has the fields that its type requires. */
export const INVALID = "Failed to validate";

/** The submessage that a call type requires, and the required fields of that submessage. Types without an entry require none. */
export interface RequiredFields<C> {
  readonly part: Exclude<keyof C, "type" | "_unknownFields"> & string;
  readonly fields: readonly string[];
}

/** Returns the reason if the call is malformed. `types` has all valid call types. */
export function shapeError<C extends { readonly type?: number | undefined }>(
  api: "master" | "agent",
  types: ReadonlySet<number | undefined>,
  needed: ReadonlyMap<number, RequiredFields<C>>,
  call: C,
): string | undefined {
  const expecting = (field: string): string => `${INVALID} ${api}::Call: Expecting '${field}' to be present`;
  if (!types.has(call.type)) return expecting("type");
  const needs = needed.get(call.type!);
  if (needs === undefined) return undefined;
  const given = call[needs.part] as Readonly<Record<string, unknown>> | undefined;
  if (given === undefined) return expecting(protoName(needs.part));
  const missing = needs.fields.find((field) => given[field] === undefined);
  return missing === undefined ? undefined : expecting(`${protoName(needs.part)}.${protoName(missing)}`);
}

/** Converts to snake case, as used in the Mesos protos and their JSON form. */
function protoName(field: string): string {
  return field.replaceAll(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
}
