/** Resources as Mesos messages: both reservation formats in, either out. */
import type { Resource } from "../../../wire/gen/mesos/v1/mesos.ts";
import { Resource_ReservationInfo_Type, Value_Type } from "../../../wire/gen/mesos/v1/mesos.ts";
import { type Checked, accept, refuse } from "../checked.ts";
import { rangesFromMesos, rangesToMesos } from "./mesos-values.ts";
import { itemSetOf } from "./item-sets.ts";
import { limits } from "../bounds/limits.ts";
import { type ReservationFormat, qualifiersFromMesos, writeTraits } from "./mesos-traits.ts";
import { type ResourceEntry, UNRESERVED, entryError, interned, nameError, withValue } from "./resource-entries.ts";
import { thousandthsOf, unitsOf } from "./scalars.ts";

/** Entries of one message: far more than any agent has names and roles, and each sum goes through them. */
export const MAX_ENTRIES = 256;

/** How `Resources` are written as Mesos messages. */
export interface MesosForm {
  /** Role they are allocated to, written as `allocation_info`; absent: not written. */
  readonly allocationRole?: string | undefined;
  /** `role` (default), the `reservations` that frameworks with RESERVATION_REFINEMENT get, or what operators get: both. */
  readonly reservations?: ReservationFormat | undefined;
}

/** Whether a stranger's resources have more ranges and items than are read in one step. Stored ones are read whatever they are. */
export function hasTooManyValues(resources: readonly Resource[]): boolean {
  let values = 0;
  for (const { ranges, set } of resources) values += (ranges?.range.length ?? 0) + (set?.item.length ?? 0);
  return values > limits.resourceValues;
}

/** Reads resources one by one, zero amounts left in; the error names the resource. `allocation_info` is not looked at. */
export function entriesFromMesos(resources: readonly Resource[]): Checked<ResourceEntry[]> {
  if (resources.length > MAX_ENTRIES) return refuse(`there are more than ${MAX_ENTRIES} resources`);
  const entries: ResourceEntry[] = [];
  const kinds = new Map<string, ResourceEntry["kind"]>();
  for (const resource of resources) {
    const entry = entryFromMesos(resource);
    if (!entry.ok) return refuse(`resource '${resource.name ?? ""}': ${entry.error}`);
    const { name, kind } = entry.value;
    if ((kinds.get(name) ?? kind) !== kind) return refuse(`resource '${name}': is given with two types`);
    kinds.set(name, kind);
    entries.push(entry.value);
  }
  return accept(entries);
}

export function entryToMesos(entry: ResourceEntry, { allocationRole, reservations = "role" }: MesosForm): Resource {
  const out: Resource = { ...valueToMesos(entry), reservations: [] };
  if (entry.traits === undefined) {
    if (reservations !== "refined") out.role = entry.role;
    if (reservations !== "role" && entry.role !== UNRESERVED) out.reservations = [{ type: Resource_ReservationInfo_Type.STATIC, role: entry.role }];
  } else {
    writeTraits(out, entry.traits, reservations);
  }
  if (allocationRole !== undefined) out.allocationInfo = { role: allocationRole };
  return out;
}

/** The role that they are allocated to, as far as they say so: undefined when none does, an error when they name several. */
export function allocationRoleOf(resources: readonly Resource[]): Checked<string | undefined> {
  const roles = new Set(resources.flatMap((resource) => resource.allocationInfo?.role ?? []));
  if (roles.size > 1) return refuse("resources are allocated to more than one role");
  return accept([...roles][0]);
}

function entryFromMesos(resource: Resource): Checked<ResourceEntry> {
  const name = interned(resource.name ?? "");
  const error = nameError(name);
  if (error !== undefined) return refuse(error);
  const qualifiers = qualifiersFromMesos(resource);
  if (!qualifiers.ok) return qualifiers;
  const { role, traits } = qualifiers.value;
  const plain = valueFromMesos(name, role, resource);
  if (!plain.ok) return plain;
  const entry = traits === undefined ? plain.value : withValue({ ...plain.value, traits }, plain.value.value);
  const problem = entryError(entry);
  return problem === undefined ? accept(entry) : refuse(problem);
}

function valueFromMesos(name: string, role: string, resource: Resource): Checked<ResourceEntry> {
  const { type, scalar, ranges, set } = resource;
  const given = [scalar, ranges, set].filter((value) => value !== undefined).length;
  if (type === undefined) return refuse("type is missing");
  if (type === Value_Type.SCALAR && scalar !== undefined && given === 1) {
    if (scalar.value === undefined) return refuse("scalar has no value");
    const value = thousandthsOf(scalar.value);
    return value.ok ? accept({ kind: "scalar", name, role, value: value.value }) : value;
  }
  if (type === Value_Type.RANGES && ranges !== undefined && given === 1) {
    const value = rangesFromMesos(ranges);
    return value.ok ? accept({ kind: "ranges", name, role, value: value.value }) : value;
  }
  if (type === Value_Type.SET && set !== undefined && given === 1) {
    const value = itemSetOf(set.item);
    return value.ok ? accept({ kind: "set", name, role, value: value.value }) : value;
  }
  return refuse("type and value do not match");
}

function valueToMesos(entry: ResourceEntry): Omit<Resource, "reservations"> {
  const { name } = entry;
  switch (entry.kind) {
    case "scalar":
      return { name, type: Value_Type.SCALAR, scalar: { value: unitsOf(entry.value) } };
    case "ranges":
      return { name, type: Value_Type.RANGES, ranges: rangesToMesos(entry.value) };
    case "set":
      return { name, type: Value_Type.SET, set: { item: [...entry.value] } };
  }
}
