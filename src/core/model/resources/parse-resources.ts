/** The text syntax of resources, as on command lines and in configuration (Mesos: `--resources`). */
import { type Checked, accept, refuse } from "../checked.ts";
import { parseItemSet } from "./item-sets.ts";
import { parseRanges } from "./ranges.ts";
import { type ResourceEntry, UNRESERVED, entryError, identityText, interned, nameError, valueText, withTraits } from "./resource-entries.ts";
import { pathError } from "./resource-traits.ts";
import { roleError } from "../offers/roles.ts";
import { parseScalar } from "./scalars.ts";

/** Reads entries separated by `;`. Empty text, and empty parts, are no entries. */
export function parseEntries(text: string): Checked<ResourceEntry[]> {
  const entries: ResourceEntry[] = [];
  const kinds = new Map<string, ResourceEntry["kind"]>();
  for (const part of text.split(";")) {
    if (part.trim() === "") continue;
    const entry = parseEntry(part.trim());
    if (!entry.ok) return refuse(`resource '${part.trim()}': ${entry.error}`);
    const { name, kind } = entry.value;
    if ((kinds.get(name) ?? kind) !== kind) return refuse(`resource '${part.trim()}': '${name}' is given with two types`);
    kinds.set(name, kind);
    entries.push(entry.value);
  }
  return accept(entries);
}

export function entryText(entry: ResourceEntry): string {
  return `${identityText(entry)}:${valueText(entry)}`;
}

/** Why resources cannot be reserved to a role, if so: beside the rules for roles, it must survive the text syntax. */
export function reservationRoleError(role: string): string | undefined {
  return roleError(role) ?? (/[();:]/.test(role) ? `role '${role}' contains one of ( ) ; :` : undefined);
}

function parseEntry(part: string): Checked<ResourceEntry> {
  const match = /^([^:()[]*)(?:\(([^()]*)\)\s*)?(?:\[([^\]]*)\]\s*)?:(.*)$/s.exec(part);
  if (match === null) return refuse("is not of the form name:value or name(role):value");
  const [name, role, text] = [interned(match[1]!.trim()), interned(match[2]?.trim() ?? UNRESERVED), match[4]!.trim()];
  const error = nameError(name) ?? reservationRoleError(role);
  if (error !== undefined) return refuse(error);
  const plain = parseValue(name, role, text);
  const entry = plain.ok && match[3] !== undefined ? onDisk(plain.value, match[3].trim()) : plain;
  if (!entry.ok) return entry;
  const problem = entryError(entry.value);
  return problem === undefined ? entry : refuse(problem);
}

/** Reads the source in `disk[mount /mnt/a]:1024` or `disk(db)[path "/data"]:1024`. */
function onDisk(entry: ResourceEntry, text: string): Checked<ResourceEntry> {
  const type = (["path", "mount"] as const).find((each) => text.startsWith(`${each} `));
  if (type === undefined || entry.name !== "disk")
    return refuse("only disk has a source in brackets: disk[path /data]:1024 or disk[mount /mnt/a]:1024");
  const written = text.slice(type.length).trim();
  const root = written.startsWith('"') && written.endsWith('"') ? written.slice(1, -1) : written;
  const error = pathError(root) ?? (/["\\:]/.test(root) ? "must not contain a quote, a backslash or a colon" : undefined);
  return error === undefined ? accept(withTraits(entry, { source: { type, root } })) : refuse(`the root of a ${type} disk ${error}`);
}

function parseValue(name: string, role: string, text: string): Checked<ResourceEntry> {
  if (text.startsWith("[")) {
    const ranges = parseRanges(text);
    return ranges.ok ? accept({ kind: "ranges", name, role, value: ranges.value }) : ranges;
  }
  if (text.startsWith("{")) {
    const set = parseItemSet(text);
    return set.ok ? accept({ kind: "set", name, role, value: set.value }) : set;
  }
  const scalar = parseScalar(text);
  return scalar.ok ? accept({ kind: "scalar", name, role, value: scalar.value }) : scalar;
}
